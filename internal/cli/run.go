package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// runLimit is how long a run may take, if nothing else is said.
const runLimit = 12 * time.Hour

// runOptions are what the command run is told.
type runOptions struct {
	local          up
	flags          ruleFlags
	edit           rule.Edit // that the flags make
	flagged        bool      // one of them was given
	tables, forget []string
	file           string
	rules          []rule.Rule // of the file
	dryRun         bool
	limit          time.Duration
}

func (a *cli) runCmd() *cobra.Command {
	var o runOptions
	var ruleFlagNames []string
	cmd := a.leaf(&cobra.Command{
		Use:   "run DIR|URI",
		Short: "Do what the tables in a folder need now, say what was gained, and exit",
		Long: `Do what the tables in a folder need now, say what was gained, and exit: for cron, Airflow and CI. It builds the indexes
that you ask for, indexes new rows, compacts, and removes versions older than 7 days, from a day after its first run on.
It names the vector columns that would gain from an index, with the command that builds it.

The flags are those of lancemaster keep. They make or change the rule for all tables in the folder, or for --tables.
Rules stay in the journal, so a later run without flags follows them. Here --never adds to what a rule forbids, and
--never '' ends that. The catalog is called local.

If a master serves the folder, that one does the work: lancemaster up, or the one at --addr. Otherwise a master and a
worker run inside this command. A second run waits for the first.

Exit status: 0 done, 1 failed, 2 wrong usage, 3 a job failed or a table needs attention, 5 timed out.`,
		Example: `  lancemaster run ~/tables --index vector
  lancemaster run ~/tables --dry-run
  lancemaster run s3://lake/db --rules rules.yaml --timeout 50m`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) (err error) {
		o.flagged = slices.ContainsFunc(ruleFlagNames, cmd.Flags().Changed)
		if o.limit <= 0 {
			return usagef("--timeout must be more than 0")
		}
		if _, err := jobMemory(o.local.memory); err != nil {
			return err
		}
		if o.edit, err = o.flags.read(cmd.Flags()); err != nil {
			return err
		}
		if cmd.Flags().Changed("rules") {
			if o.rules, err = a.readRules(o.file); err != nil {
				return err
			}
		}
		at, err := a.folderArg(args[0])
		if err != nil {
			return err
		}
		return (&runner{cli: a, cmd: cmd, runOptions: o, folder: at, began: a.now()}).run(ctx)
	})
	a.addRuleFlags(cmd, &o.flags)
	f := cmd.Flags()
	f.VisitAll(func(flag *pflag.Flag) { ruleFlagNames = append(ruleFlagNames, flag.Name) })
	f.StringArrayVar(&o.tables, "tables", nil, "the tables in the folder that the flags are for, as items or 'logs/*'; may be repeated; default: all")
	f.StringArrayVar(&o.forget, "forget", nil, "remove the rule for these tables, and do nothing else")
	f.StringVarP(&o.file, "rules", "f", "", "a file of rules, as for lancemaster apply")
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be done, but change no table and no rule")
	f.DurationVar(&o.limit, "timeout", runLimit, "the time limit; the next run goes on where this one stopped")
	f.DurationVar(&o.limit, "time-limit", runLimit, "the same as --timeout")
	_ = f.MarkHidden("time-limit") // it is there
	a.localFlags(cmd, &o.local)
	for _, other := range append(ruleFlagNames, "tables", "rules", "dry-run") {
		cmd.MarkFlagsMutuallyExclusive("forget", other)
	}
	return cmd
}

// runner is one run.
type runner struct {
	*cli
	runOptions
	cmd    *cobra.Command
	folder folder
	began  time.Time

	master    *client.Client
	catalog   api.Catalog  // that has the folder
	own       *app.Single  // nil: another process is the master
	log       *slog.Logger // of that master and its worker
	scratch   string       // the journal of a preview, where there is none yet
	stop      context.CancelCauseFunc
	edits     []rule.Edit // that the flags and the file ask for
	allTables string      // the pattern of the folder
	first     bool        // no rule was about the folder before
	result    runResult
}

var (
	errTimeLimit   = errors.New("the time limit has passed")
	errInterrupted = errors.New("the run was interrupted")
)

func (r *runner) run(ctx context.Context) (err error) {
	signals, end := r.stopSignals(r.local)
	defer end()
	ctx, r.stop = context.WithCancelCause(ctx)
	defer r.stop(nil)
	ctx, cancel := context.WithTimeoutCause(ctx, r.limit, errTimeLimit)
	defer cancel()
	go func() {
		select {
		case <-signals:
			r.stop(errInterrupted)
		case <-ctx.Done():
		}
	}()
	defer r.leave()
	if err = r.findMaster(ctx); err == nil {
		err = r.work(ctx)
	}
	if err != nil && ctx.Err() != nil {
		if _, said := errors.AsType[*statusError](err); !said {
			err = r.stopped(context.Cause(ctx))
		}
	}
	r.stop(nil)
	if r.own != nil {
		if failed := (tending{signals: signals, bound: func() time.Duration { return upStop }}).stop(ctx, r.own); err == nil {
			err = failed
		}
	}
	return err
}

func (r *runner) leave() {
	if r.master != nil {
		r.master.Close()
	}
	if r.scratch != "" {
		_ = os.RemoveAll(r.scratch) // it is in the temporary folder
	}
}

// stopped turns why a run has not come to its end into its exit status.
func (r *runner) stopped(cause error) error {
	next := "the next run goes on from here"
	if r.own == nil && r.master != nil {
		next = "the master goes on with the jobs that it has begun; see: lancemaster status"
	}
	if errors.Is(cause, errTimeLimit) {
		return &statusError{status: exitTimedOut, message: fmt.Sprintf("the time limit of %s has passed", times.Duration(r.limit)), next: next}
	}
	return &statusError{status: exitFailed, message: cause.Error(), next: next}
}

func (r *runner) work(ctx context.Context) error {
	if r.own == nil {
		r.note("the master at %s serves these tables, and does the work", r.result.Master)
	}
	if len(r.forget) > 0 {
		return r.removeRules(ctx)
	}
	standing, err := r.chooseEdits(ctx)
	if err != nil {
		return err
	}
	if r.dryRun {
		return r.preview(ctx, standing)
	}
	r.result.Folder = r.folder.String()
	r.result.Jobs = []api.Job{}
	if err := r.applyEdits(ctx, standing); err != nil {
		return err
	}
	return r.end(ctx, r.catchUp(ctx))
}

// tell shows something to people while the run goes on. Beside JSON, it goes to stderr.
func (r *runner) tell(people func(*page)) error {
	p := r.page()
	people(p)
	r.finish(p)
	to := r.Out
	if r.output == "json" {
		to = r.Err
	}
	_, err := to.Write(p.text.Bytes())
	return err
}
