package upkeep

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// catchUp is a run in a folder. each is called between its questions. It returns the jobs that it was told of, by kind and table.
func (w *world) catchUp(folder string, each func()) (map[string]int, report.Backlog) {
	w.t.Helper()
	w.wait(time.Second)
	ask, jobs := report.CatchUp{Folder: folder}, map[string]int{}
	for range 3600 {
		b, err := w.service.CatchUp(ask)
		if err != nil {
			w.t.Fatal(err)
		}
		ask.Since, ask.Seen = b.Since, nil
		for _, r := range b.Ended {
			ask.Seen = append(ask.Seen, r.ID)
			jobs[strings.ToLower(r.Spec.Mutation.String())+" "+r.Target.Table]++
		}
		if b.Done {
			ask.Last = true
			_, _ = w.service.CatchUp(ask)
			return jobs, b
		}
		if w.wait(time.Second); each != nil {
			each()
		}
	}
	w.t.Fatalf("the catch-up goes on after an hour, with the jobs %v", jobs)
	return nil, report.Backlog{}
}

func (w *world) expectRun(folder string, want map[string]int) report.Backlog {
	w.t.Helper()
	jobs, b := w.catchUp(folder, nil)
	if !maps.Equal(jobs, want) {
		w.t.Errorf("the jobs were %v, and not %v", jobs, want)
	}
	return b
}

func TestACatchUpDoesWhatIsPendingAndNoMore(t *testing.T) {
	for _, onDemand := range []bool{false, true} {
		play(t, func(w *world) {
			w.onDemand = onDemand
			w.restart()
			w.fill(60)
			w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}})
			w.expectRun("s3://lake", map[string]int{"create t": 1, "compact t": 1})
			w.expectRun("s3://lake", map[string]int{})
			for range 2 { // neither the lag nor the pause between two jobs counts
				w.write("t", 1)
				w.expectRun("s3://lake", map[string]int{"optimize t": 1})
			}
			w.write("new", 1000)
			if b := w.expectRun("s3://lake", map[string]int{"create new": 1}); b.Tables != 2 || len(b.Report.Attention) > 0 {
				t.Errorf("got %+v", b)
			}
		})
	}
}

func TestACatchUpKeepsToTheRule(t *testing.T) {
	for says, change := range map[string]func(*rule.Rule){
		"the rule allows a lag of":         func(r *rule.Rule) { r.Lag = times.Duration(day) },
		"never optimize":                   func(r *rule.Rule) { r.Never = append(r.Never, "OPTIMIZE") },
		"work may begin only in the hours": func(r *rule.Rule) { r.Hours = "12:00-13:00" },
	} {
		play(t, func(w *world) {
			rule := indexing("lake/**", "id")
			w.fill(5)
			w.keep(rule)
			w.catchUp("s3://lake", nil)
			change(&rule)
			w.keep(rule)
			w.write("t", 1)
			later := w.expectRun("s3://lake", map[string]int{}).Report.Later
			if len(later) == 0 || !strings.Contains(later[0].Waits+later[0].Reason, says) {
				t.Errorf("%s: put off are %+v", says, later)
			}
		})
	}
}

func TestAMasterOnDemandWorksOnlyInTheFolder(t *testing.T) {
	play(t, func(w *world) {
		w.onDemand = true
		w.restart()
		w.write("in/a", 1000)
		w.write("inner/b", 1000)
		w.keep(indexing("lake/**", "id"))
		w.wait(hour)
		w.expectRun("s3://lake/in", map[string]int{"create a": 1})
		if w.wait(day); len(w.jobs()) != 1 {
			t.Error("jobs were ordered outside of the catch-up")
		}
	})
}

// The workers never come to the end of these tables, and the leader changes on the way.
func TestACatchUpEndsWhileTablesAreWritten(t *testing.T) {
	play(t, func(w *world) {
		w.onDemand, w.took = true, 2*time.Minute
		w.restart()
		write := func() {
			for i := range 20 {
				w.write(fmt.Sprint("t", i), 1000)
			}
		}
		write()
		w.keep(indexing("lake/**", "id"))
		w.catchUp("s3://lake", nil)
		w.jobs()
		write()
		seconds := 0
		w.catchUp("s3://lake", func() {
			if seconds++; seconds%60 == 0 {
				write()
			}
			if seconds == 200 {
				w.restart()
			}
		})
		if jobs := w.jobs(); len(jobs) != 20 || slices.Max(slices.Collect(maps.Values(jobs))) > 2 {
			t.Errorf("the jobs were %v", jobs)
		}
	})
}

func TestACatchUpRetriesAFailureOnceAndThenBacksOff(t *testing.T) {
	play(t, func(w *world) {
		w.onDemand = true
		w.restart()
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeResourceRejected, job.Work{} }
		w.fill(1)
		w.keep(indexing("lake/**", "id"))
		for range 3 {
			w.expectRun("s3://lake", map[string]int{"create t": 1})
		}
		if left := w.expectRun("s3://lake", map[string]int{}).Report.Attention; len(left) != 1 || !strings.Contains(left[0].Error, "failed") {
			t.Errorf("attention is asked for %+v", left)
		}
	})
}

func TestADailyCatchUpCleansUpDaily(t *testing.T) {
	play(t, func(w *world) {
		w.onDemand = true
		w.restart()
		w.fill(2)
		w.keep(rule.Rule{Tables: "lake/**", KeepVersions: times.Duration(day)})
		cleanups := 0
		for range 6 {
			w.wait(day - 10*time.Minute)
			w.write("t", 1)
			jobs, _ := w.catchUp("s3://lake", nil)
			cleanups += jobs["cleanup t"]
		}
		if cleanups != 5 { // no version was old enough at first
			t.Errorf("%d cleanups", cleanups)
		}
	})
}

func TestACatchUpReportsAColumnThatNoTableHas(t *testing.T) {
	play(t, func(w *world) {
		w.write("here/t", 1000)
		w.write("there/t", 1000)
		w.keep(indexing("lake/here/*", "id"))
		w.keep(indexing("lake/there/*", "di"))
		for folder, want := range map[string]int{"here": 0, "there": 1} {
			if _, b := w.catchUp("s3://lake/"+folder, nil); len(b.Report.Attention) != want || len(b.Report.Later) > 0 {
				t.Errorf("%s: got %+v", folder, b.Report)
			}
		}
	})
}

func TestACatchUpWarnsOfAPoorIndexAndOfAMissingColumn(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.foreign(indextype.IVFPQ)
		w.write("other", 1000)
		w.locked(func() { w.tables["s3://lake/other.lance"].Fields[1].Name = "embedding" })
		w.keep(indexing("lake/*", "vec"))
		_, b := w.catchUp("s3://lake", nil)
		said := strings.Join(b.Report.Warnings, "\n")
		if len(b.Report.Attention) > 0 || !strings.Contains(said, "lake/t: index vec_idx has recall 0.700") || !strings.Contains(said, `"vec" to index in lake/other`) {
			t.Errorf("got %+v", b.Report)
		}
		if worst := w.worst(); worst.Name != "lake/t" || worst.Condition != report.Attention {
			t.Errorf("the worst table is %+v", worst)
		}
	})
}

func TestAMasterOnDemandPollsManyTablesNoMoreThanFew(t *testing.T) {
	const tables, span = 500, 10 * time.Minute
	play(t, func(w *world) {
		w.onDemand = true
		w.restart()
		for i := range tables {
			w.write(fmt.Sprint("t", i), 10)
		}
		w.keep(rule.Rule{Tables: "lake/**", Lag: times.Duration(time.Minute)})
		w.expectRun("s3://lake", map[string]int{})
		w.wait(tables * pace.PausePerTable)
		w.locked(func() { w.probes = 0 })
		w.wait(span)
		const requestsPerPoll = 2
		w.locked(func() {
			if most := requestsPerPoll * int(span/pace.PausePerTable+tables); w.probes == 0 || w.probes > most {
				t.Errorf("%d requests in %v, and at most %d are expected", w.probes, span, most)
			}
		})
		w.write("t0", 1000)
		w.keep(indexing("lake/t0", "id"))
		w.expectRun("s3://lake", map[string]int{"create t0": 1})
	})
}
