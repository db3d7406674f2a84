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
		Long: `List, follow, explain, cancel and retry jobs.

A job is PENDING, then RUNNING. It ends COMMITTED if it succeeded, and NOT_COMMITTED if it failed, was cancelled or
had nothing to do. In rare cases it ends UNKNOWN. A build or a drop that ends NOT_COMMITTED has changed no index.
Maintenance jobs commit in steps, and their committed steps stay.`,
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
		Long: `List jobs: first those that need an operator, then the unfinished jobs, then the newest. TOOK is the time that
workers spent on a job. A job that found no work is shown as NOTHING_TO_DO, a finished check as DONE, and a
verification that found damage as DAMAGED. -o wide adds why each job was started.

A job must match all filters that you give. --state failed leaves out cancelled jobs. --since and --until take a
time such as 2026-03-01T12:00:00Z, or an age such as 24h.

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
	f.String("search", "", "only jobs with this text in their table's or index's name, ignoring case")
	f.Bool("open", false, "only jobs that still lock something or occupy a worker; =false: only the others")
	f.Bool("unresolved", false, "only jobs that still lock their index or table; =false: only the others")
	f.String("catalog", "", "only this catalog's jobs")
	f.String("table", "", "only this table's jobs")
	f.String("index", "", "only this index's jobs")
	f.String("backend", "", "only jobs sent to the worker or backend with this id")
	f.String("since", "", "only jobs submitted at or after this time")
	f.String("until", "", "only jobs submitted before this time")
	f.Int("limit", 100, "how many jobs to list, 1 to 1000")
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
		Short:      "Show what a job did, how long it took, and why it was started",
		Long: `Show what a job did, how long it took, and why it was started. -o wide adds the details of the Thrift protocol.

` + readHelp,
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
		Long: `Say what a job waits for or why it ended, and what you can do. -o wide and -o json add a code for each reason. If a
submission was refused, there is no job to explain: repeat that command with --dry-run.`,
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
		Long: `Submit the request of a failed or cancelled job again, as a new job. A retry is refused if it would apply a change
twice, or would drop or replace an index that has changed since the original submission.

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
	cmd.Flags().BoolVar(&wait, "wait", false, "wait for the new job; the exit status gives its outcome")
	cmd.Flags().StringVar(&body.RequestID, "request-id", "", "makes the command idempotent: the same id gives the same new job")
	timeoutFlag(cmd, &timeout)
	return cmd
}
