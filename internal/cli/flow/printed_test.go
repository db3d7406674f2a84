package flow_test

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files")

var reclaim = remedy.Lancemaster("reclaim", "/tables")

type screen struct {
	bytes.Buffer
	columns int
}

func (s *screen) IsTerminal() bool { return s.columns > 0 }

func (s *screen) Width() int { return s.columns }

func noEnv(_, otherwise string) string { return otherwise }

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func endedJob(kind mutation.Kind, table, message string, measured ...job.Measurement) (j api.Job) {
	j.State = job.StateCommitted
	j.Spec.Mutation = kind
	j.Target = job.Target{Name: "local/" + table, Locator: "file:///tables/" + table + ".lance"}
	j.Result = &job.Result{Outcome: job.OutcomeDone, Message: message, Measurements: measured}
	return j
}

func vectorJob(kind mutation.Kind, table, metric string, recall, filtered float64) api.Job {
	return endedJob(kind, table, "as the worker said", job.Measurement{
		Index: "vector_idx", Column: "vector", Type: "IVF_SQ", Set: []string{"metric=" + metric}, Rows: 30_000, Bytes: 1e6,
		Recall: &recall, FilteredRecall: &filtered, DistanceError: new(0.1), DistanceRelativeError: 0.02, ScanMillis: 108, QueryMillis: 4.7,
	})
}

func failedJob(outcome job.WorkerOutcome, message string) api.Job {
	j := endedJob(mutation.Optimize, "items", message)
	j.State = job.StateNotCommitted
	j.Result.Outcome = outcome
	j.Result.Code = outcome.Code()
	j.Why = j.Record.Why()
	return j
}

// printedRun is what a run prints after its rules, on a terminal of 80 columns.
func printedRun(t *testing.T, journal, flags string, result flow.RunResult) string {
	t.Helper()
	out := screen{columns: 80}
	console := output.NewConsole(output.Streams{Out: &out}, noEnv)
	console.Now = func() time.Time { return time.Unix(1e9, 0) }
	console.Format = strings.TrimPrefix(flags, "-o ")
	s := &local.Session{Own: new(app.Single), Data: journal, Folder: "file:///tables", Quiet: flags == "--quiet"}
	s.Catalog.Root = "file:///tables"
	shown := &view.Run{Console: console, Session: s}
	for i := range result.Jobs {
		result.Jobs[i].ID = job.ID(i + 1)
	}
	result.Seconds = 6
	ok(t, shown.Applied(nil, flow.PlanResult{}))
	replayed, err := flow.Replay(&flow.Session{Session: s}, shown, result)
	ok(t, cmp.Or(err, shown.Result(replayed)))
	return out.String()
}

// firstRun is that on a fresh import, which has all that a first run commonly says.
func firstRun() flow.RunResult {
	table := flow.DeadTable{Table: "local/items", Space: liveness.Space{Stored: 30e6, Live: 5e6, Retention: 25e6}, Keeps: new(rule.Rule).Keeps()}
	return flow.RunResult{
		Jobs:  []api.Job{endedJob(mutation.Compact, "items", "rewrote 70 fragments into 1"), vectorJob(mutation.Create, "items", "l2", 0.956, 0.951)},
		Space: flow.NewDeadSpace([]flow.DeadTable{table}, reclaim),
	}
}

func TestAFirstRunFitsInTwelveLines(t *testing.T) {
	const ofTheRule = 2
	if said := printedRun(t, t.TempDir(), "", firstRun()); ofTheRule+strings.Count(said, "\n") > 12 {
		t.Errorf("it says:\n%s", said)
	}
}

func TestARunDoesNotWarnOfAnIndexThatItHasReplaced(t *testing.T) {
	check := vectorJob(mutation.Check, "items", "l2", 0.96, 0.65)
	check.Result.Measurements[0].Warnings = []string{"recall is 0.65 under a filter"}
	for table, warns := range map[string]bool{"items": false, "other": true} {
		rebuild := vectorJob(mutation.Replace, table, "l2", 0.96, 0.98)
		rebuild.ID = check.ID + 1
		rebuild.Target.IndexName = "vector_idx"

		said := printedRun(t, t.TempDir(), "", flow.RunResult{Jobs: []api.Job{check, rebuild}})

		if strings.Contains(said, "recall is 0.65 under a filter") != warns {
			t.Errorf("after a rebuild on %s, it says:\n%s", table, said)
		}
	}
}

func TestCronMailsEachWarningExactlyOnce(t *testing.T) {
	journal := t.TempDir()
	var result flow.RunResult
	var mails string
	var warnings []string
	for year := range 16 {
		warning := fmt.Sprintf("the rule for local/logs-%d applies to no table", 2000+year)
		warnings = append(warnings, warning)
		result.Warn("", reason.Reason{Detail: warning})
		if year%8 == 7 {
			mails += printedRun(t, journal, "--quiet", result)
		}
	}
	for _, warning := range warnings {
		if strings.Count(mails, warning) != 1 {
			t.Errorf("%q is not once in:\n%s", warning, mails)
		}
	}
}

func TestGoldenRuns(t *testing.T) {
	const file = "testdata/runs.golden"
	jobs := func(list ...api.Job) flow.RunResult { return flow.RunResult{Jobs: list} }
	left := func(r report.Remainder) flow.RunResult { return flow.RunResult{Remainder: r} }
	poor := func(table, recall string) flow.RunResult {
		return left(report.Remainder{Notices: reason.Uncoded(reason.Warning, []string{table + ": index vector_idx has recall " + recall + "; to have it rebuilt, add --recall 0.95"})})
	}
	task := func(refused bool, why reason.Reason) flow.RunResult {
		c := planner.Task{Mutation: mutation.Compact, Text: "compact 101 fragments", At: times.MillisOf(time.Unix(1e9+7200, 0))}
		c.WaitFor(why)
		if refused {
			c.State = planner.Retrying
		}
		r := report.Remainder{Later: []report.PlannedJob{{Table: "local/items", Task: c}}}
		if refused {
			r.Refused = r.Later
		}
		return left(r)
	}
	small := task(false, reason.TooFewRows.With("the table has 100 rows, too few to gain from an index"))
	small.Later[0].Index = "vector_idx"
	optimized := flow.RunResult{Jobs: []api.Job{endedJob(mutation.Optimize, "items", "indexed 300 rows in vector_idx")}, Space: firstRun().Space}
	checked := jobs(vectorJob(mutation.Check, "items", "l2", 0.767, 0.767))
	damaged := left(report.Remainder{Attention: []report.UnreadTable{
		report.Unread("local/items", "file:///tables/items.lance", reason.TableDamaged.With("a data file is missing")),
	}})
	unindexed := left(report.Remainder{IndexAdvice: report.IndexAdvice{
		Unindexed: []report.UnindexedColumn{{Rule: "local/**", Column: "vector", Tables: []string{"local/items"}, Count: 1, Vectors: 30_000}},
	}})
	recognized := jobs(vectorJob(mutation.Create, "items", "cosine", 0.96, 0.96))
	recognized.Jobs[0].Spec.MetricSource = indextype.MetricOfApplication
	recognized.Applications = report.Applications{{Name: "AnythingLLM", Metric: "cosine", Tables: []string{"local/items"}, Count: 1, FreshHandles: true}}
	several := jobs(vectorJob(mutation.Create, "a", "l2", 0.96, 0.79), vectorJob(mutation.Create, "b", "l2", 1, 1), vectorJob(mutation.Replace, "c", "dot", 0.97, 0.97))
	several.Tables = 3
	large := flow.DeadTable{Table: "local/items", Space: liveness.Space{Stored: 30e9, Live: 5e9, Retention: 25e9}, Keeps: new(rule.Rule).Keeps()}
	bloated := flow.RunResult{Space: flow.NewDeadSpace([]flow.DeadTable{large}, reclaim)}
	lacking := func(column string) flow.RunResult {
		var r report.Remainder
		r.Warn("", reason.Column.Withf("there is no column %q to index in local/t", column).Then(remedy.Step{}))
		return left(r)
	}
	repair := endedJob(mutation.Repair, "items", "repaired")
	repair.Result.Integrity = &integrity.Report{Repaired: true, Plan: &integrity.Plan{Loss: integrity.Loss{UnknownCommits: 1}}}

	var got bytes.Buffer
	var journal string
	for _, run := range []struct {
		story, flags string // without a story, it follows the run before it
		result       flow.RunResult
	}{
		{"Advice comes once, and -o wide repeats it.", "", firstRun()},
		{"", "", optimized},
		{"", "-o wide", optimized},
		{"", "", flow.RunResult{}},
		{"A quiet run saves its advice for a person.", "--quiet", firstRun()},
		{"", "", optimized},
		{"No index was asked for.", "", unindexed},
		{"", "", unindexed},
		{"A known application needs no advice on its metric.", "", recognized},
		{"Builds share their advice.", "", several},
		{"A check gains nothing, and changes nothing for open handles.", "", checked},
		{"", "-o wide", checked},
		{"Cron mails a warning once, and again if it comes back.", "--quiet", poor("local/1", "0.767")},
		{"", "--quiet", poor("local/1", "0.712")},
		{"", "--quiet", poor("local/2", "0.712")},
		{"", "--quiet", poor("local/1", "0.712")},
		{"", "", poor("local/1", "0.712")},
		{"Another column is another warning.", "--quiet", lacking("aaa")},
		{"", "--quiet", lacking("aaa")},
		{"", "--quiet", lacking("bbb")},
		{"Cron mails damage each time, and what a repair has lost.", "--quiet", damaged},
		{"", "--quiet", damaged},
		{"", "--quiet", jobs(repair)},
		{"Jobs fail.", "", jobs(failedJob(job.OutcomeDenied, "the store answered 403"))},
		{"", "--quiet", jobs(failedJob(job.OutcomeDamaged, "data/1.lance is empty"))},
		{"Work waits, or is refused.", "", task(false, reason.OutsideHours.With("work may begin in the hours 22:00-06:00"))},
		{"", "", task(true, reason.OpenHandles.With("Agno keeps replacing index text_idx, which fails on an old handle"))},
		{"A small table is named once.", "", small},
		{"", "", small},
		{"Dead space is named once, and only where it matters.", "", bloated},
		{"", "", bloated},
		{"", "-o wide", bloated},
		{"The disk is full.", "--quiet", flow.RunResult{Space: &flow.DeadSpace{DiskFull: true, Step: remedy.Run("", reclaim)}}},
	} {
		if run.story != "" {
			journal = t.TempDir()
			fmt.Fprintf(&got, "\n# %s\n", run.story)
		}
		fmt.Fprintf(&got, "%s\n%s", strings.TrimSpace("$ lancemaster run /tables "+run.flags), printedRun(t, journal, run.flags, run.result))
	}
	if *rewrite {
		ok(t, os.WriteFile(file, got.Bytes(), 0o600))
	}
	want, err := os.ReadFile(file)
	ok(t, err)
	if !bytes.Equal(want, got.Bytes()) {
		t.Errorf("%s differs; rewrite it with: go test -run TestGolden ./internal/cli/flow -rewrite", file)
	}
}

func TestScanFindsVectorsWithoutAnIndex(t *testing.T) {
	d := &lance.Dataset{Version: 1, Rows: 300_000, Fragments: []lance.Fragment{{Rows: 300_000}}, Fields: []lance.Field{
		{ID: 0, ParentID: -1, Name: "box", LogicalType: "fixed_size_list:float:4"},
		{ID: 1, ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:384"},
	}}
	got := flow.Examine("/t.lance", discover.Found{Dataset: d}, liveness.Kept{}, time.Now())
	if cures := got.Cures(); len(got.Problems) != 1 || got.Problems[0].Text != "column vec has 300000 vectors and no index" ||
		len(cures) != 1 || cures[0].Next != "lancemaster index create /t.lance vec" {
		t.Errorf("got %+v", got)
	}
	for _, c := range []struct {
		rows      int64
		dimension string
		gains     bool
	}{{20_000, "384", true}, {20_000, "32", true}, {20_000, "8", false}, {100_000, "8", true}, {10_000, "1536", true}, {9000, "1536", false}} {
		d.Rows = c.rows
		d.Fields[1].LogicalType = "fixed_size_list:float:" + c.dimension
		s := &flow.Session{Session: &local.Session{Host: new(local.Host), Folder: "file:///lake"}, Waiter: flow.Waiter{Now: time.Now}}
		found := discover.Found{Dataset: d}
		found.Locator = "file:///lake/t.lance"
		result := flow.ScanOf(t.Context(), s, found)
		var out output.Page
		view.Scan(&out, result)
		ailing := result.Ailing > 0
		advised := len(result.Unindexed) == 1 && strings.HasSuffix(result.Next, "--index vec") && strings.Contains(out.String(), result.Next)
		if agrees := strings.Contains(out.String(), "maintenance, but searches would gain"); agrees != (c.gains && !ailing) {
			t.Errorf("%+v: the summary and the advice disagree:\n%s", c, &out)
		}
		if ailing != (c.rows >= 100_000) || advised != c.gains {
			t.Errorf("%+v:\n%s", c, &out)
		}
	}
}

func TestReclaimIgnoresRulesOnlyIfTheyHoldAllTheSpace(t *testing.T) {
	reclaim := remedy.Lancemaster("reclaim", "/tables")
	open := flow.DeadTable{Table: "local/open", Space: liveness.Space{Stored: 30e9, Live: 5e9, Retention: 25e9}}
	kept := flow.DeadTable{Table: "local/kept", Space: open.Space, Protected: true}

	if got := flow.NewDeadSpace([]flow.DeadTable{kept}, reclaim).Next; got != "lancemaster reclaim /tables --ignore-rules" {
		t.Errorf("for a protected table: %s", got)
	}
	if got := flow.NewDeadSpace([]flow.DeadTable{kept, open}, reclaim).Next; got != "lancemaster reclaim /tables" {
		t.Errorf("beside an open table: %s", got)
	}
}
