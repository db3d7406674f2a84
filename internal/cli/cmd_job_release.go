package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/transition"
)

// verb is something that a person does to a job.
type verb struct {
	do   func(*client.Client, context.Context, job.ID, api.Verb) (api.Job, error)
	done func(api.Job) remedy.Step
	// applies and means are set for verbs that need the caller's confirmation. applies says whether there is anything
	// to confirm, means what follows from it.
	applies func(api.Job) bool
	means   []string
}

func (a *cli) jobCancelCmd() *cobra.Command {
	return a.verbCmd(&cobra.Command{
		Use:   "cancel JOB",
		Short: "Cancel a job",
		Long: `Cancel a job. A PENDING job ends NOT_COMMITTED at once. A RUNNING job stops unless it has begun to commit. You
cannot cancel a DROP that was already sent, or a job on a third-party backend.`,
		Example: `  lancemaster job cancel 7 --note "wrong column"`,
	}, verb{do: (*client.Client).Cancel, done: func(j api.Job) remedy.Step {
		if j.Settling != "" {
			return remedy.Run("a worker is checking whether it changed the table; see how it ends", j.ID.Command("wait"))
		}
		if !j.State.Terminal() {
			return remedy.Run("its worker is asked to stop; see how it ends", j.ID.Command("wait"))
		}
		return remedy.Do("cancelled")
	}})
}

func (a *cli) jobReleaseSlotCmd() *cobra.Command {
	return a.verbCmd(&cobra.Command{
		Use:   "release-slot JOB",
		Short: "Release a slot of a third-party backend, once an ended job's process is gone",
		Long: `Free the slot that an ended job occupies on a third-party backend. First make sure that the job's process is gone.
The job's outcome and lock stay as they are.`,
		Example: `  lancemaster job release-slot 7 --note "host 10.0.0.7 was scrapped"`,
	}, verb{
		do:      (*client.Client).ReleaseSlot,
		done:    func(api.Job) remedy.Step { return remedy.Do("holds no slot") },
		applies: func(j api.Job) bool { return j.SlotHeld && j.State.Terminal() },
		means:   []string{"Its backend may then get another job beside a process that still runs; releasing stops no process"},
	})
}

func (a *cli) jobForceReleaseCmd() *cobra.Command {
	return a.verbCmd(&cobra.Command{
		Use:   "force-release JOB",
		Short: "Release the lock of an UNKNOWN job, once you know that its process is gone",
		Long: `Release the lock and the slot of an UNKNOWN job on a third-party backend. The command also ends a RUNNING job whose
backend has restarted, and a job whose table no worker can reach any more.

The command stops no process, and a surviving process could still overwrite, remove or bring back the index. So
first restart the backend, or make sure that its machine is off. "lancemaster job explain" shows what is known. If
the refresh of the catalog's metadata fails, nothing is released.`,
		Example: `  lancemaster job force-release 7 --note "backend 2 was restarted at 10:40"`,
	}, verb{
		do: (*client.Client).ForceRelease,
		done: func(j api.Job) remedy.Step {
			return remedy.Do(fmt.Sprintf("released by %s; warning: %s", j.ForceRelease.Actor, j.ForceRelease.Warning))
		},
		applies: func(j api.Job) bool {
			return j.Orphaned() || j.ForceRelease == nil && transition.Releasable(&j.Record) == nil
		},
		means: []string{
			"Its process may still overwrite, remove or bring back the index; releasing stops no process",
			"Its outcome stays UNKNOWN, and what is released is not taken back",
		},
	})
}

// verbCmd does something to a job. Where the caller has to agree at a terminal, it is done to the job as they saw it.
func (a *cli) verbCmd(cmd *cobra.Command, v verb) *cobra.Command {
	var body api.Verb
	var yes bool
	cmd = a.leaf(cmd, onJob(func(ctx context.Context, _ *cobra.Command, id job.ID, _ []string) error {
		if v.means != nil && body.Note == "" {
			return exit.Usagef("--note is missing: say why the job's process is known to be gone")
		}
		return a.withClient(func(c *client.Client) error {
			if v.means != nil && !yes {
				j, err := c.Job(ctx, id)
				if err != nil {
					return err
				}
				body.Revision = cmp.Or(body.Revision, &j.Revision)
				states := append([]string{fmt.Sprintf("Job %d (%s) is %s", id, text.Change(j), text.Standing(j))}, v.means...)
				if err := a.Confirm(ctx, !v.applies(j), states...); err != nil {
					return err
				}
			}
			j, err := v.do(c, ctx, id, body)
			if err != nil {
				return err
			}
			return a.Done(j, "job %d: %v", id, v.done(j))
		})
	}))
	cmd.Flags().StringVar(&body.Note, "note", "", "the reason, for the history")
	if v.means != nil {
		yesFlag(cmd, &yes)
	}
	return cmd
}
