package cli

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// aim puts the flags into a request for a build.
func (s *submission) aim(g rule.IndexGoal) error {
	if g.Recall != nil && *g.Recall == 0 || g.HasBound() && g.Bound().IsZero() || g.Metric != nil && *g.Metric == "" {
		return exit.Usagef("--recall, --max-size or --metric is empty; give it a value or leave it out") // as by a script's unset variable
	}
	if g.Filters != nil && len(g.Filters) == 0 && s.Mutation != mutation.Replace {
		return exit.Usagef("--filter is empty; give it a column or leave it out")
	}
	for key := range s.Properties {
		if g.Metric != nil && strings.EqualFold(key, "metric") {
			return exit.Usagef("--metric and --set metric= are the same; give one of them")
		}
	}
	api.SetGoal(&s.Submission, g)
	return nil
}

// submission is what the commands that start a job ask for.
type submission struct {
	intake.Submission
	deadline, timeout time.Duration
	wait              bool
}

// jobFlags are those of every command that starts a job.
func (a *cli) jobFlags(cmd *cobra.Command, s *submission) {
	f := cmd.Flags()
	f.BoolVar(&s.wait, "wait", s.wait, "wait for the job; the exit status gives its outcome")
	timeoutFlag(cmd, &s.timeout)
	f.BoolVar(&s.DryRun, "dry-run", false, "show the job and what would block it, but start nothing")
	f.StringVar(&s.RequestID, "request-id", "", "makes the command idempotent: the same id gives the same job")
	f.DurationVar(&s.deadline, "execute-deadline", 0, "how long the job may run, such as 6h; default: the setting dispatch.execute_deadline")
	catalogFlag(cmd, &s.Catalog)
	f.StringVar(&s.Database, "database", "", "the database's name for the catalog's refresher")
	f.StringVar(&s.Name, "table-name", "", "the table's name for the catalog's refresher")
}

func (a *cli) submissionFlags(cmd *cobra.Command, s *submission) {
	a.jobFlags(cmd, s)
	const unread = "for a table that the master cannot read: "
	f := cmd.Flags()
	f.Int64Var(&s.DatasetVersion, "dataset-version", 0, unread+"its version")
	f.StringVar(&s.StoredIndexName, "stored-index-name", "", unread+"the exact name of the index to replace or drop")
}

// prepare checks the flags, and completes the request but for its table.
func (s *submission) prepare() (err error) {
	if s.SchemaContract, err = textOrFile("--schema-contract", s.SchemaContract); err != nil {
		return err
	}
	if s.wait && s.DryRun {
		return exit.Usagef("--dry-run starts nothing to --wait for")
	}
	if err := s.Respell(); err != nil {
		return exit.Usagef("--set %v", err)
	}
	s.ExecuteDeadline = times.Duration(s.deadline)
	if s.RequestID == "" && !s.DryRun {
		s.RequestID = client.NewRequestID()
	}
	return nil
}

// submit sends a submission, shows what came of it, and waits if asked to.
func (a *cli) submit(ctx context.Context, s *submission, table string) (err error) {
	if err := s.prepare(); err != nil {
		return err
	}
	return a.withClient(func(c *client.Client) error {
		names := flow.Namer(c)
		names.Exact = s.Mutation == mutation.Drop || s.Mutation == mutation.Cleanup
		if s.Table, err = names.Table(ctx, table); err != nil {
			return err
		}
		answer, err := c.Submit(ctx, s.Submission)
		if err != nil {
			return flow.Resumable(err, s.RequestID)
		}
		a.Aside(func(out *output.Page) {
			out.Notices(output.Labelled(answer.Notices.Of(reason.Warning)))
		})
		if answer.Job == nil || !s.wait {
			return a.Print(answer, func(out *output.Page) { view.Submitted(out, answer) })
		}
		a.Note("job %d: %s", answer.Job.ID, text.Change(*answer.Job))
		if answer.Detail != "" {
			a.Note("%s", answer.Detail)
		}
		if answer.Outcome == intake.SubmissionExisting {
			a.Note("no new job was started: this request id made job %d before, at %s", answer.Job.ID, output.Moment(answer.Job.CreatedAt))
		}
		return a.wait(ctx, c, *answer.Job, s.timeout)
	})
}

// submitSome is submit for one table, or for all that fit a pattern.
func (a *cli) submitSome(ctx context.Context, s *submission, arg string) error {
	if !flow.IsPattern(arg) {
		return a.submit(ctx, s, arg)
	}
	if err := s.prepare(); err != nil {
		return err
	}
	return a.withClient(func(c *client.Client) error {
		table, err := api.LocalPath(arg)
		if err != nil {
			return err
		}
		if _, err := c.Inspect(ctx, api.Inspect{Table: table, Catalog: s.Catalog}); err == nil { // its name has a star
			return a.submit(ctx, s, arg)
		}
		if s.Catalog != "" || s.Database != "" || s.Name != "" {
			return exit.Usagef("--catalog, --database and --table-name are for one table, not for a pattern")
		}
		b := &flow.Batch{Waiter: a.waiter(view.EachEnd), Master: c, Request: s.Submission, Wait: s.wait, Timeout: s.timeout}
		result, err := b.Run(ctx, arg)
		if result == nil {
			return err
		}
		return cmp.Or(a.Print(result, func(out *output.Page) { view.Batch(out, result, s.DryRun) }), err)
	})
}

// readerFlag is the value of --oldest-reader. An empty one brings back the default.
type readerFlag struct{ version *readers.LanceVersion }

func (readerFlag) Type() string { return "string" }

func (f readerFlag) String() string {
	if f.version == nil || *f.version == 0 {
		return ""
	}
	return f.version.String()
}

func (f readerFlag) Set(text string) error {
	*f.version = 0
	if text == "" {
		return nil
	}
	return f.version.UnmarshalText([]byte(text))
}

// readerFlag adds --oldest-reader to a command that writes indexes.
func (s *submission) readerFlag(cmd *cobra.Command) {
	cmd.Flags().Var(readerFlag{&s.OldestReader}, "oldest-reader",
		"the oldest library that uses the table, such as lancedb-0.30.0, node-0.26.2 or lance-3.0; default: from the table's writers and its rule")
}
