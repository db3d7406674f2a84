package cli

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

func (a *cli) jobCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "job",
		Short: "List, follow, explain, cancel and retry jobs",
		Long: `List, follow, explain, cancel and retry jobs. A job builds, drops or checks an index, or maintains a table.

A job is PENDING, then RUNNING, and ends COMMITTED (it succeeded), NOT_COMMITTED (it failed, was cancelled or had
nothing to do) or, rarely, UNKNOWN. Until then, no other job can change the same index. If a worker is lost, its
job goes to another one.

After NOT_COMMITTED a build or a drop has changed no index. Maintenance commits in steps, and the steps that it had
committed stay.`,
		Example: `  lancemaster job list --state failed
  lancemaster job explain 7
  lancemaster job retry 7 --wait`,
	}, a.jobListCmd(), a.jobShowCmd(), a.jobExplainCmd(), a.jobHistoryCmd(), a.jobWatchCmd(), a.jobWaitCmd(),
		a.jobRetryCmd(), a.jobCancelCmd(), a.jobReleaseSlotCmd(), a.jobForceReleaseCmd())
}

func (a *cli) jobListCmd() *cobra.Command {
	cmd := a.leaf(&cobra.Command{
		Use:   "list [DIR|URI]",
		Short: "List jobs, with how long each took and what happened",
		Long: `List jobs: those that need an operator first, then the unfinished ones, then the newest. TOOK is the time that workers
spent on a job. NOTHING_TO_DO is a NOT_COMMITTED job that found no work, and DONE a COMMITTED check, which changes
nothing. DAMAGED is a COMMITTED verify that found damage. -o wide adds why each job was ordered, and the details of
the protocol.

A job is listed when it meets all the conditions given. --state failed lists the jobs that ended without success and
were not cancelled. --since and --until take a time like 2026-03-01T12:00:00Z, or how long ago, like 24h.

` + readHelp,
		Example: `  lancemaster job list ~/tables
  lancemaster job list --state failed --search items
  lancemaster job list --since 24h -o json`,
	}, func(_ context.Context, cmd *cobra.Command, args []string) error {
		return read(a, cmd, args, func(ctx context.Context, s *flow.Session) (api.Jobs, error) {
			query, err := a.jobQuery(ctx, cmd, s.Master)
			if err != nil {
				return api.Jobs{}, err
			}
			return flow.ListJobs(ctx, s.Master, query)
		}, plain(view.Jobs))
	})
	f := cmd.Flags()
	f.StringSlice("state", nil, "pending, running, committed, not_committed, unknown or failed; or several")
	f.String("search", "", "only those with this text in the name of their table or index, in any case")
	f.Bool("open", false, "only jobs that still lock something or occupy a worker; =false: only the others")
	f.Bool("unresolved", false, "only jobs that still lock their index or table; =false: only the others")
	f.String("catalog", "", "only this catalog's")
	f.String("table", "", "only this table's")
	f.String("index", "", "only those of the index with this name")
	f.String("backend", "", "only those sent to the worker or backend with this id")
	f.String("since", "", "only those submitted at or after this time")
	f.String("until", "", "only those submitted before this time")
	f.Int("limit", 100, "jobs at most, 1 to 1000")
	a.complete(cmd, "state", "PENDING", "RUNNING", "COMMITTED", "NOT_COMMITTED", "UNKNOWN", "failed")
	return a.staleRead(dataFlag(cmd))
}

// jobQuery turns the flags given into the parameters of the API, which have their names.
func (a *cli) jobQuery(ctx context.Context, cmd *cobra.Command, c *client.Client) (url.Values, error) {
	query := url.Values{}
	var err error
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		given := f.Value.String()
		switch {
		case err != nil || !f.Changed && f.Name != "limit" || f.Name == "stale" || f.Name == "data":
			return
		case given == "" || given == "[]": // as by a script's variable that is not set
			err = exit.Usagef("--%s is empty; give it a value or leave it out", f.Name)
		case f.Name == "state":
			given = strings.Trim(given, "[]")
		case f.Name == "table":
			given, err = flow.Namer(c).Table(ctx, given)
		case f.Name == "since", f.Name == "until":
			given, err = a.instant("--"+f.Name, given)
		}
		query.Set(f.Name, given)
	})
	return query, err
}

// instant reads an RFC 3339 time, or how long ago it was.
func (a *cli) instant(flag, s string) (string, error) {
	d, err := value.Duration(s)
	if errors.As(err, new(*value.AmbiguousError)) {
		return "", exit.Usagef("%s: %v", flag, err)
	}
	if err == nil && d >= 0 {
		return times.Millis(a.Now().Add(-d).UnixMilli()).String(), nil
	}
	at, err := value.Instant(s)
	if err != nil {
		return "", exit.Usagef("%s %q is neither a time with its offset, like 2026-03-01T12:00:00Z, nor how long ago, like 24h", flag, s)
	}
	return at.Format(time.RFC3339Nano), nil
}

func (a *cli) jobShowCmd() *cobra.Command {
	return a.staleRead(dataFlag(a.leaf(&cobra.Command{
		Use:        "show JOB [DIR|URI]",
		SuggestFor: []string{"get", "describe", "inspect", "status"},
		Short:      "Show a job: what happened, how long it took, and why it was ordered",
		Long:       "Show a job: what happened, how long it took, and why it was ordered. -o wide adds the details of the protocol.\n\n" + readHelp,
		Example: `  lancemaster job show 7
  lancemaster job show 7 -o json`,
	}, onJob(func(_ context.Context, cmd *cobra.Command, id job.ID, rest []string) error {
		return read(a, cmd, rest, func(ctx context.Context, s *flow.Session) (api.Job, error) { return s.Job(ctx, id) }, view.Job)
	}))))
}

func (a *cli) jobExplainCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "explain JOB",
		Short: "Say what a job waits for or why it ended, and what to do",
		Long: `Say what a job waits for or why it ended, as the leader sees it now. "next" says what to do where something can be
done. -o wide and -o json add a code for each reason, and the details of the protocol. A submission that was refused
made no job: see what stands in its way with lancemaster index create --dry-run.`,
		Example: `  lancemaster job explain 7`,
	}, onJob(func(ctx context.Context, _ *cobra.Command, id job.ID, _ []string) error {
		return show(a, func(c *client.Client) (api.Explanation, error) { return c.Explain(ctx, id) }, view.Explanation)
	}))
}

func (a *cli) jobHistoryCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:     "history JOB",
		Short:   "Show each step of a job: when, by whom, what happened",
		Example: `  lancemaster job history 7`,
	}, onJob(func(ctx context.Context, _ *cobra.Command, id job.ID, _ []string) error {
		var j api.Job
		return show(a, func(c *client.Client) (api.History, error) {
			h, err := c.History(ctx, id)
			if err == nil {
				j, err = c.Job(ctx, id)
			}
			return h, err
		}, func(out *output.Page, h api.History) { view.History(out, h, j) })
	})))
}

func (a *cli) jobRetryCmd() *cobra.Command {
	var body api.Retry
	var wait bool
	var timeout time.Duration
	cmd := a.leaf(&cobra.Command{
		Use:        "retry JOB",
		SuggestFor: []string{"rerun", "restart", "resubmit"},
		Short:      "Submit a failed or cancelled job again",
		Long: `Submit a failed or cancelled job again. The new job has the same request, and works on the table as it is now.

A retry never applies a change twice, and never drops or replaces an index that was built or updated after the first
job was submitted. It is refused then, and also while the first job runs or after it succeeded.

` + exitWait,
		Example: `  lancemaster job retry 7 --wait`,
	}, onJob(func(ctx context.Context, _ *cobra.Command, id job.ID, _ []string) error {
		body.RequestID = cmp.Or(body.RequestID, client.NewRequestID())
		return a.withClient(func(c *client.Client) error {
			answer, err := c.Retry(ctx, id, body)
			err = flow.Resumable(err, body.RequestID)
			if err != nil {
				return err
			}
			if answer.Job == nil || !wait {
				return a.Print(answer, func(out *output.Page) { view.Submitted(out, answer) })
			}
			a.Note("job %d retries job %d: %s", answer.Job.ID, id, text.Change(*answer.Job))
			return a.wait(ctx, c, *answer.Job, timeout)
		})
	}))
	cmd.Flags().BoolVar(&wait, "wait", false, "wait for the new job, and exit by its outcome")
	cmd.Flags().StringVar(&body.RequestID, "request-id", "", "makes the command idempotent: the same id gives the same new job")
	timeoutFlag(cmd, &timeout)
	return cmd
}
