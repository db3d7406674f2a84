package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

func (a *cli) indexCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "index",
		Short: "Create, replace, check, drop and list the indexes of a table",
		Long: `Create, replace, check, drop and list the indexes of a table. A change is a job: a worker makes it, and
you can follow it to its end.

` + tableHelp + ".",
		Example: `  lancemaster index create lake/items vec --wait
  lancemaster index check lake/items
  lancemaster index list lake/items
  lancemaster index drop lake/items vec_idx`,
	}, a.indexCreateCmd(), a.indexCheckCmd(), a.indexDropCmd(), a.indexListCmd())
}

func (a *cli) indexCreateCmd() *cobra.Command {
	var (
		s       submission
		set     []string
		replace bool
		goal    rule.IndexGoal
	)
	cmd := a.leaf(&cobra.Command{
		Use:        "create TABLE COLUMN",
		SuggestFor: []string{"add", "build"},
		Short:      "Create or replace an index",
		Long: `Create an index on a column. A worker queries it before the commit, and one that gives wrong rows is not committed.

Without --type and --set, the worker chooses by a sample of the column. For vectors it aims at a recall@10 of 0.95 for
a query without options. With them you get exactly what you name, and a warning if its recall is low. Either way, an
index that misses --recall or --max-size is not committed. --dry-run estimates time, memory and size.

Recall is also measured under filters. With --filter, an index that misses the target under them is not committed.

A query that names no metric adopts the index's, and uses l2 without an index. So give --metric only for one that your
queries really send: some libraries have a cosine setting that they never send, and then their scores would change.

--replace rebuilds an existing index. It keeps the type and all parameters of the old one, unless you give others, or
--recall, --filter or --max-size for a vector index. Only the number of partitions follows the size of the table. An
index with a recall target must meet it again, under its filters unless you give --filter ''. One that the worker chose
is chosen again if it has filters, or for another --metric.

` + tableHelp + `.

` + waitHelp + `

` + exitWait,
		Example: `  lancemaster index create lake/items vec --filter tenant --wait
  lancemaster index create lake/items vec --recall 0.99 --max-size 2GiB --replace
  lancemaster index create ./items.lance title --type bitmap --name by_title --wait
  lancemaster index create lake/items vec --type ivf_pq --set num_partitions=64`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) (err error) {
		s.Column = args[1]
		s.Mutation = mutation.Create
		if replace {
			s.Mutation = mutation.Replace
		}
		if replace && s.IfNotExists {
			return usagef("--replace and --if-not-exists exclude each other")
		}
		if s.Properties, err = parsePairs("--set", set); err != nil {
			return err
		}
		if err := s.aim(goal); err != nil {
			return err
		}
		return a.submit(ctx, &s, args[0])
	})
	a.goalFlags(cmd, &goal)
	f := cmd.Flags()
	f.StringVar(&s.IndexName, "name", "", "the index's name; default: COLUMN_idx")
	f.StringVar(&s.IndexType, "type", "", "the index's type, such as btree; default: the worker chooses")
	f.StringArrayVar(&set, "set", nil, "KEY=VALUE, a parameter of the index; may be repeated")
	f.StringVar(&s.Engine, "engine", "", "ray: only on a worker that spreads builds over a Ray cluster; default: any worker")
	a.complete(cmd, "engine", job.EngineRay)
	s.readerFlag(cmd)
	f.BoolVar(&replace, "replace", false, "replace the index if it exists")
	f.BoolVar(&s.IfNotExists, "if-not-exists", false, "do nothing if the index exists")
	a.submissionFlags(cmd, &s)
	f.StringVar(&s.SchemaContract, "schema-contract", "", "the column at that version, as JSON or @FILE")
	return cmd
}

func (a *cli) indexDropCmd() *cobra.Command {
	var s submission
	cmd := a.leaf(&cobra.Command{
		Use:   "drop TABLE NAME",
		Short: "Drop an index",
		Long: `Drop an index, by its name in any spelling.

` + tableHelp + `.

` + waitHelp + `

` + exitWait,
		Example: `  lancemaster index drop lake/items vec_idx
  lancemaster index drop lake/items vec_idx --if-exists --wait`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		s.Mutation, s.IndexName = mutation.Drop, args[1]
		return a.submit(ctx, &s, args[0])
	})
	cmd.Flags().BoolVar(&s.IfExists, "if-exists", false, "do nothing if the index is missing")
	a.submissionFlags(cmd, &s)
	return cmd
}

// submission is what the commands that start a job ask for.
type submission struct {
	job.Submission
	deadline, timeout time.Duration
	wait              bool
}

// jobFlags are those of every command that starts a job.
func (a *cli) jobFlags(cmd *cobra.Command, s *submission) {
	f := cmd.Flags()
	f.BoolVar(&s.wait, "wait", s.wait, "wait for the job, and exit by its outcome")
	timeoutFlag(cmd, &s.timeout)
	f.BoolVar(&s.DryRun, "dry-run", false, "show the job and what stands in its way, but start nothing")
	f.StringVar(&s.RequestID, "request-id", "", "makes it safe to run the command again: the same id gives the same job")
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
	f.StringVar(&s.StoredIndexName, "stored-index-name", "", unread+"the index's name as it is stored, to replace or drop it")
}

// prepare checks the flags, and completes the request but for its table.
func (s *submission) prepare() (err error) {
	if s.SchemaContract, err = textOrFile("--schema-contract", s.SchemaContract); err != nil {
		return err
	}
	if s.wait && s.DryRun {
		return usagef("--dry-run starts nothing to --wait for")
	}
	if err := s.Respell(); err != nil {
		return usagef("--set %v", err)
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
		names := namer(c)
		names.Exact = s.Mutation == mutation.Drop || s.Mutation == mutation.Cleanup
		if s.Table, err = names.Table(ctx, table); err != nil {
			return err
		}
		answer, err := c.Submit(ctx, s.Submission)
		if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeOutcomeUnknown {
			p.Step = remedy.Do("run it again with: --request-id " + s.RequestID)
		}
		if err != nil {
			return err
		}
		for _, warning := range answer.Warnings {
			a.note("warning: %s", warning)
		}
		if answer.Job == nil || !s.wait {
			return a.print(answer, func(out *page) { submitted(out, answer) })
		}
		a.note("job %d: %s", answer.Job.ID, text.Change(*answer.Job))
		if answer.Detail != "" {
			a.note("%s", answer.Detail)
		}
		if answer.Outcome == job.SubmissionExisting {
			a.note("no new job was started: this request id made job %d before, at %s", answer.Job.ID, moment(answer.Job.CreatedAt))
		}
		return a.wait(ctx, c, *answer.Job, s.timeout)
	})
}

func submitted(out *page, s api.Submitted) {
	switch {
	case s.Job == nil:
		fmt.Fprintf(out, "Nothing to do: %s\n", s.Detail)
	case s.Outcome != job.SubmissionDryRun:
		fmt.Fprintf(out, "job %d: %s\n", s.Job.ID, text.Change(*s.Job))
		if s.Outcome == job.SubmissionExisting {
			fmt.Fprintf(out, "No new job was started: this request id made job %d, %s ago. It is %s.\n", s.Job.ID, out.age(s.Job.CreatedAt), text.Standing(*s.Job))
			if s.Job.State.Terminal() {
				fmt.Fprintln(out, "next: to start another one, give another --request-id")
				return
			}
		}
		if s.Detail != "" {
			fmt.Fprintln(out, s.Detail)
		}
		metricNote(out, &s.Job.Spec)
		fmt.Fprintf(out, "next: lancemaster job wait %d\n", s.Job.ID)
	default:
		fmt.Fprintf(out, "%s\n", text.Change(*s.Job))
		metricNote(out, &s.Job.Spec)
		if s.Estimate != nil {
			for line := range strings.Lines(text.Estimate(*s.Estimate, s.Job.Spec.Goal.Choose) + "\n") {
				fmt.Fprint(out, line)
			}
		}
		if s.Removes != nil {
			fmt.Fprintf(out, "It would delete %s.\n", text.Expiry(*s.Removes))
		} else if s.Job.Spec.Mutation == mutation.Cleanup && s.Detail != "" {
			fmt.Fprintf(out, "Nothing was counted: %s\n", clean(s.Detail))
		} else if s.Detail != "" {
			fmt.Fprintln(out, clean(s.Detail))
		}
		for _, x := range s.Advice {
			fmt.Fprintf(out, "It would be refused now: %s: %s\n", x.Code, x.Message)
		}
	}
}

func (a *cli) indexListCmd() *cobra.Command {
	var in api.Inspect
	cmd := a.leaf(&cobra.Command{
		Use:   "list TABLE",
		Short: "List a table's indexes, and which jobs hold which names",
		Long: `List a table's indexes as its newest version has them, and the jobs that lock them. An index that is
locked but not there yet is listed without a type.

RECALL is from the index's build or its last check; "filtered" is that under the worst filter. EARLIER has the
measurements before that, the oldest first.

` + tableHelp + ".",
		Example: `  lancemaster index list lake/items`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		in.Table = args[0]
		return a.inspect(ctx, in, indexTable)
	})
	catalogFlag(cmd, &in.Catalog)
	return a.staleRead(cmd)
}

func catalogFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "catalog", "", "the catalog of an address that is below no catalog's root")
}

func (a *cli) inspect(ctx context.Context, in api.Inspect, people func(*page, api.Table)) (err error) {
	if in.Table, err = a.table(ctx, in.Table); err != nil {
		return err
	}
	return show(a, func(c *client.Client) (api.Table, error) { return c.Inspect(ctx, in) }, people)
}

// indexTable lists indexes and, below them, names that are held without being there.
func indexTable(out *page, table api.Table) {
	held := map[string]job.ID{}
	for _, h := range table.Held {
		held[h.IndexKey] = h.Job
	}
	t := newTable(out, "INDEX", "TYPE", "COLUMNS", "AGE", "HELD-BY", "RECALL", "EARLIER", "PARAMETERS").wide("VERSION", "UUID")
	for i, x := range table.Indexes {
		newer := func(o api.Index) bool { return o.Name == x.Name }
		if !out.wide && slices.ContainsFunc(table.Indexes[i+1:], newer) { // each time that rows are folded in, it gets a further segment
			continue
		}
		key, q := indextype.NormalizeName(x.Name), planner.QualityOf(table.Quality, x.Name)
		t.row(x.Name, x.Type, strings.Join(x.Columns, ","), out.age(x.CreatedAt), holder(held[key]),
			text.IndexRecall(q), text.EarlierRecall(q), parameters(x), x.DatasetVersion, x.UUID)
		delete(held, key)
	}
	for _, h := range table.Held {
		if held[h.IndexKey] != 0 && job.IsIndexKey(h.IndexKey) {
			t.row(h.IndexKey, "", "", "", holder(h.Job), "", "", "", "", "")
		}
	}
	t.end()
	for _, h := range table.Held {
		if !job.IsIndexKey(h.IndexKey) {
			fmt.Fprintf(out, "job %d locks %s\n", h.Job, job.Target{IndexKey: h.IndexKey}.Holds())
		}
	}
	for _, q := range table.Quality {
		if problem := cmp.Or(q.Problem(), q.Poor()); problem != "" {
			fmt.Fprintln(out, clean(problem))
		}
		if q.Ignored != "" {
			fmt.Fprintf(out, "index %s: %s\n", clean(q.Index), clean(q.Ignored))
		}
	}
}

func holder(id job.ID) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("job %d", id)
}

func parameters(x api.Index) string {
	if x.Metric == "" {
		return ""
	}
	text := "metric=" + x.Metric
	if x.NumBits > 0 {
		text += fmt.Sprintf(" num_bits=%d", x.NumBits)
	}
	if x.NumSubVectors > 0 {
		text += fmt.Sprintf(" num_sub_vectors=%d", x.NumSubVectors)
	}
	return text
}
