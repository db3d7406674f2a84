package cli

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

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
func printedRun(t *testing.T, journal, flags string, result runResult) string {
	t.Helper()
	out := screen{columns: 80}
	now := time.Unix(1e9, 0)
	a := &cli{Streams: Streams{Out: &out}, now: func() time.Time { return now }}
	root := a.root()
	a.output = strings.TrimPrefix(flags, "-o ")
	s := &folderSession{cli: a, cmd: root, own: new(app.Single), data: journal, folder: "file:///tables", quiet: flags == "--quiet"}
	s.catalog.Root = "file:///tables"
	r := runner{folderSession: s, result: result, began: now.Add(-6 * time.Second), allTables: "local/**"}
	r.result.Jobs = nil
	r.result.Rules = []rule.Rule{{Tables: "local/**"}}
	r.result.known = map[job.ID]bool{}
	for i := range result.Jobs {
		result.Jobs[i].ID = job.ID(i + 1)
	}
	ok(t, r.take(api.Backlog{Backlog: report.Backlog{Done: true, Tables: max(result.Tables, 1)}, EndedJobs: result.Jobs}))
	r.result.Failed = countFailed(result.Jobs)
	r.result.Gains = r.result.tally.Gains()
	ok(t, r.printResult())
	return out.String()
}

// firstRun is that on a fresh import, which has all that a first run commonly says.
func firstRun() runResult {
	table := deadTable{Table: "local/items", Space: lance.Space{Stored: 30e6, Live: 5e6, Retention: 25e6}, Keeps: new(rule.Rule).Keeps()}
	return runResult{
		Jobs:  []api.Job{endedJob(mutation.Compact, "items", "rewrote 70 fragments into 1"), vectorJob(mutation.Create, "items", "l2", 0.956, 0.951)},
		Space: newDeadSpace([]deadTable{table}, "lancemaster reclaim /tables"),
	}
}

func TestAFirstRunFitsInTwelveLines(t *testing.T) {
	const ofTheRule = 2
	if said := printedRun(t, t.TempDir(), "", firstRun()); ofTheRule+strings.Count(said, "\n") > 12 {
		t.Errorf("it says:\n%s", said)
	}
}

func TestCronMailsEachWarningExactlyOnce(t *testing.T) {
	journal := t.TempDir()
	var result runResult
	var mails string
	for year := range 16 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("the rule for local/logs-%d applies to no table", 2000+year))
		if year%8 == 7 {
			mails += printedRun(t, journal, "--quiet", result)
		}
	}
	for _, warning := range result.Warnings {
		if strings.Count(mails, warning) != 1 {
			t.Errorf("%q is not once in:\n%s", warning, mails)
		}
	}
}

func TestGoldenRuns(t *testing.T) {
	const file = "testdata/runs.golden"
	jobs := func(list ...api.Job) runResult { return runResult{Jobs: list} }
	left := func(r report.Remainder) runResult { return runResult{Remainder: r} }
	poor := func(table, recall string) runResult {
		return left(report.Remainder{Warnings: []string{table + ": index vector_idx has recall " + recall + "; to have it rebuilt, add --recall 0.95"}})
	}
	task := func(refused bool, why reason.Reason) runResult {
		c := planner.Chore{Mutation: mutation.Compact, Text: "compact 101 fragments", Refused: refused, At: times.MillisOf(time.Unix(1e9+7200, 0))}
		c.WaitFor(why)
		r := report.Remainder{Later: []report.PlannedJob{{Table: "local/items", Chore: c}}}
		if refused {
			r.Refused = r.Later
		}
		return left(r)
	}
	small := task(false, reason.TooFewRows.With("the table has 100 rows, too few to gain from an index"))
	small.Later[0].Index = "vector_idx"
	optimized := runResult{Jobs: []api.Job{endedJob(mutation.Optimize, "items", "indexed 300 rows in vector_idx")}, Space: firstRun().Space}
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
	repair := endedJob(mutation.Repair, "items", "repaired")
	repair.Result.Integrity = &integrity.Report{Repaired: true, Plan: &integrity.Plan{Loss: integrity.Loss{UnknownCommits: 1}}}

	var got bytes.Buffer
	var journal string
	for _, run := range []struct {
		story, flags string // without a story, it follows the run before it
		result       runResult
	}{
		{"Advice comes once, and -o wide repeats it.", "", firstRun()},
		{"", "", optimized},
		{"", "-o wide", optimized},
		{"", "", runResult{}},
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
		{"Cron mails damage each time, and what a repair has lost.", "--quiet", damaged},
		{"", "--quiet", damaged},
		{"", "--quiet", jobs(repair)},
		{"Jobs fail.", "", jobs(failedJob(job.OutcomeDenied, "the store answered 403"))},
		{"", "--quiet", jobs(failedJob(job.OutcomeDamaged, "data/1.lance is empty; see what can be done with: lancemaster repair"))},
		{"Work waits, or is refused.", "", task(false, reason.OutsideHours.With("work may begin in the hours 22:00-06:00"))},
		{"", "", task(true, reason.OpenHandles.With("Agno keeps replacing index text_idx, which fails on an old handle"))},
		{"A small table is named once.", "", small},
		{"", "", small},
		{"The disk is full.", "--quiet", runResult{Space: &deadSpace{DiskFull: true, Next: "lancemaster reclaim /tables"}}},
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
		t.Errorf("%s differs; rewrite it with: go test -run TestGolden ./internal/cli -rewrite\n%s", file, firstDifference(string(want), got.String()))
	}
}
