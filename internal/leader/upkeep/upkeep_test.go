package upkeep

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

const hour = time.Hour

// Tables that are written at random for days, while the leader changes, never lag longer than their rule says.
func TestNoIndexLags(t *testing.T) {
	long.Test(t)
	play(t, func(w *world) {
		dice := rand.New(rand.NewPCG(7, 0))
		w.write("t0", 1000)
		w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "vec"}, {Column: "id"}}})
		const most = time.Hour + 2*time.Minute
		for minute := range 3 * 24 * 60 {
			for n := range 10 {
				if dice.IntN(1+n*n*10) == 0 { // t0 is written each minute, t9 twice a day
					w.write(fmt.Sprint("t", n), int64(300+dice.IntN(1000)))
				}
			}
			if dice.IntN(600) == 0 {
				w.restart()
			}
			w.wait(time.Minute)
			if lag, where := w.lag(); lag > most {
				t.Fatalf("after %d minutes %s lags %s", minute, where, lag)
			}
		}
		for name, d := range w.tables {
			if len(d.Indexes) != 2 || len(d.Fragments) > 70 {
				t.Errorf("%s has %d indexes and %d fragments", name, len(d.Indexes), len(d.Fragments))
			}
		}
		if jobs := w.jobs(); jobs["optimize t0"] > 3*24*6 || jobs["optimize t9"] > 12 || jobs["optimize t9"] < 2 || jobs["compact t0"] < 50 || jobs["cleanup t0"] != 0 {
			t.Errorf("the jobs were %v", jobs)
		}
	})
}

// A table that nobody writes costs next to nothing.
func TestNothingForNothing(t *testing.T) {
	playEveryRound(t, func(w *world) {
		w.write("t", 1000)
		w.wait(12 * hour)
		if w.reads+w.probes+w.lists > 0 {
			t.Errorf("without a rule the table was looked at")
		}
		w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}})
		w.wait(10 * 24 * hour)
		if got, want := w.jobs(), map[string]int{"create t": 1, "cleanup t": 2}; !reflect.DeepEqual(got, want) {
			t.Errorf("the jobs were %v, want %v", got, want)
		}
		w.reads, w.probes = 0, 0
		w.wait(24 * hour)
		if w.reads != 1 || w.probes > 96 || len(w.jobs()) > 0 {
			t.Errorf("a day costs %d reads and %d probes", w.reads, w.probes)
		}
	})
}

// Tables with few rows get their index when they have enough. What else is missing is said.
func TestIndexesComeWhenTheyCan(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 320)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec"}, {Column: "other"}}, Never: []string{"CLEANUP"}})
		w.wait(time.Minute)
		var told []string
		for _, c := range w.service.Overview().List(report.Query{Limit: 1}).Tables[0].Next {
			told = append(told, c.Index+": "+c.Waits)
		}
		if len(told) != 2 || told[1] != "vec_idx: an index is not worth maintaining until the table has 1000 rows" ||
			!strings.Contains(told[0], `no column "other"`) || !strings.HasSuffix(told[0], "lancemaster keep lake/t --index vec") {
			t.Errorf("said: %q", told)
		}
		if seen := w.service.Overview().List(report.Query{Limit: 1}); !strings.Contains(undone(seen.Tables[0]), "other_idx") || seen.Summary.Wrong != 1 {
			t.Errorf("a person is told to mend %q, in %d tables", undone(seen.Tables[0]), seen.Summary.Wrong)
		}
		w.write("t", 680)
		w.wait(2 * time.Minute)
		if got, want := w.jobs(), map[string]int{"create t": 1}; !reflect.DeepEqual(got, want) {
			t.Errorf("the jobs were %v, want %v", got, want)
		}
		w.keep(rule.Rule{Tables: "lake/*", Indexes: []rule.Index{{Column: "other"}}, Never: []string{"CLEANUP"}})
		w.write("u", 100)
		w.wait(hour)
		if seen := w.service.Overview().List(report.Query{Search: "u", Limit: 1}).Tables[0]; len(seen.Next) != 1 || undone(seen) != "" {
			t.Errorf("a rule for many tables asks to mend %q of %v", undone(seen), seen.Next)
		}
	})
}

// When many tables are due at once, those with the most rows come first, and none waits for ever.
func TestTheWorstFirst(t *testing.T) {
	play(t, func(w *world) {
		const tables = 200
		for n := range tables {
			w.write(fmt.Sprintf("t%03d", n), int64(1000+n))
		}
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "upkeep.paused", Value: "true"}, {Name: "upkeep.requests_per_second", Value: "10000"}}})
		w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP"}})
		w.wait(time.Minute)
		if waiting := w.service.Overview().List(report.Query{Limit: 1}).Summary.Waiting; waiting != tables || len(w.jobs()) > 0 {
			t.Errorf("%d tables wait while upkeep is paused", waiting)
		}
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "upkeep.paused", Value: "false"}}})
		w.wait(10 * time.Minute)
		large, first := 0, len(w.done)
		for _, r := range w.done {
			if r.Target.Table >= "t110" {
				large++
			}
		}
		// There are three slots, and each job takes 20 s.
		if first < 85 || first > 90 || large < first*3/4 {
			t.Errorf("%d jobs ended, %d of them of large tables", first, large)
		}
		w.wait(30 * time.Minute)
		if jobs := w.jobs(); len(jobs) != tables {
			t.Errorf("only %d tables had their turn", len(jobs))
		}
	})
}

// Upkeep makes way for people, and goes on afterwards.
func TestPeopleGoFirst(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP"}})
		w.wait(time.Minute)
		w.took = hour
		w.write("t", 1000)
		w.wait(12 * time.Minute)
		var running *job.Record
		w.Read(func(l *job.Live) { running = l.Running()[0] })
		if running.Spec.Mutation != mutation.Optimize || running.Creator != job.ActorSystem {
			t.Fatalf("running: %+v", running)
		}
		w.took = time.Minute
		out, err := w.submit(w.t.Context(), intake.Submission{Actor: "ann", Table: "lake/t", Column: "id", Mutation: mutation.Replace})
		if err != nil || out.Kind != intake.SubmissionAdmitted {
			t.Fatalf("ann is answered %+v, %v", out, err)
		}
		w.wait(30 * time.Minute)
		if got, want := w.jobs(), map[string]int{"create t": 1, "optimize t": 1, "replace t": 1}; !reflect.DeepEqual(got, want) {
			t.Errorf("the jobs were %v, want %v", got, want)
		}
	})
}

// What fails is tried again, ever more rarely. A compaction that loses against others waits longer still, while they write.
func TestPausesAfterFailures(t *testing.T) {
	play(t, func(w *world) {
		for range 60 {
			w.write("t", 100)
		}
		w.loss.Unused = 1e6
		w.outcome = func(r *job.Record) (job.ResultCode, job.Work) {
			if r.Spec.Mutation == mutation.Compact {
				return job.CodeNativeCommitConflict, job.Work{Wasted: 100}
			}
			return job.CodeResourceRejected, job.Work{}
		}
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP"}})
		w.wait(24 * hour)
		jobs := w.jobs()
		if jobs["compact t"] > 8 || jobs["compact t"] < 6 || jobs["create t"] > 8 || jobs["create t"] < 6 {
			t.Errorf("in a day the jobs were %v", jobs)
		}
		for range 24 * 12 {
			w.write("t", 100)
			w.wait(5 * time.Minute)
		}
		if jobs := w.jobs(); jobs["compact t"] > 2 {
			t.Errorf("on a day with writes the jobs were %v", jobs)
		}
		next := w.service.Overview().List(report.Query{Limit: 1}).Tables[0].Next
		if len(next) != 2 || !strings.Contains(next[1].Waits, "failed: told") {
			t.Errorf("what is next: %+v", next)
		}
		w.outcome = nil
		w.wait(10 * 24 * hour)
		if d := w.tables["s3://lake/t.lance"]; len(d.Indexes) != 1 || len(d.Fragments) != 1 {
			t.Errorf("in the end there are %d indexes and %d fragments", len(d.Indexes), len(d.Fragments))
		}
	})
}

// Work begins only in the hours of the rule. A writer's word is enough to look at once.
func TestHoursAndNotices(t *testing.T) {
	play(t, func(w *world) { // the bubble's clock begins at midnight
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Hours: "22:00-02:00", Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP"}})
		w.wait(4 * hour)
		w.jobs()
		w.write("t", 1000)
		if n := w.notify("s3://lake/t.lance", "s3://lake/none.lance"); n != 1 {
			t.Errorf("%d tables are looked at", n)
		}
		w.wait(time.Second)
		if next := w.service.Overview().List(report.Query{Limit: 1}).Tables[0].Next; len(next) != 1 || next[0].At.Time().Hour() != 22 {
			t.Errorf("what is next: %+v", next)
		}
		w.wait(17 * hour)
		if jobs := w.jobs(); len(jobs) > 0 {
			t.Errorf("too early: %v", jobs)
		}
		w.wait(2 * hour)
		if jobs := w.jobs(); jobs["optimize t"] != 1 {
			t.Errorf("at night the jobs were %v", jobs)
		}
	})
}

// Somebody else tends the table, too. That is noticed, and does no harm.
func TestOthers(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP"}})
		w.wait(hour)
		look := func() {
			w.notify("s3://lake/t.lance")
			w.wait(time.Minute)
		}
		for range 3 {
			w.write("t", 10)
			look()
		}
		w.jobs()
		table := job.Target{Locator: "s3://lake/t.lance"}
		before, _ := w.Examine(t.Context(), table)
		for _, m := range []mutation.Kind{mutation.Optimize, mutation.Compact} {
			w.change(&job.Record{Target: table, Spec: job.Spec{Mutation: m}}, before)
			look()
		}
		w.write("t", 10)
		w.mu.Lock()
		w.oldest = w.tables[table.Locator].Version
		w.mu.Unlock()
		look()
		notes := strings.Join(w.service.Overview().List(report.Query{Limit: 1}).Tables[0].Notes, "; ")
		for _, want := range []string{"somebody else compacts it", "optimizes its indexes", "removes versions"} {
			if !strings.Contains(notes, want) {
				t.Errorf("%q does not say that somebody %s", notes, want)
			}
		}
		if jobs := w.jobs(); len(jobs) > 0 {
			t.Errorf("the jobs were %v", jobs)
		}
	})
}

// An index that cannot be folded does not keep the others from it.
func TestOneBadIndex(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10_000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}, {Column: "vec"}}, Never: []string{"CLEANUP"}})
		w.wait(hour)
		w.outcome = func(r *job.Record) (job.ResultCode, job.Work) {
			if name := r.Target.IndexName; name == "" || name == "vec_idx" {
				return job.CodeResourceRejected, job.Work{}
			}
			return job.CodeNativeOK, job.Work{}
		}
		for range 24 {
			w.write("t", 2000)
			w.wait(hour)
		}
		for _, x := range w.tables["s3://lake/t.lance"].Indexes {
			if got := int(x.Covers.GetCardinality()); x.Name == "id_idx" && got < 24 {
				t.Errorf("%s covers %d of 25 fragments", x.Name, got)
			}
		}
		if jobs := w.jobs(); jobs["optimize t"] > 50 {
			t.Errorf("the jobs were %v", jobs)
		}
	})
}

// A job that no worker can do, and one that waits for a refresh that fails, do not stop upkeep. It leaves room in the quotas.
func TestWhatWaitsStopsNothing(t *testing.T) {
	long.Test(t)
	play(t, func(w *world) {
		w.idle = func(r *job.Record) bool { return r.Creator == "ann" }
		w.write("other", 1000)
		if _, err := w.submit(w.t.Context(), intake.Submission{Actor: "ann", Table: "lake/other", Column: "id"}); err != nil {
			t.Fatal(err)
		}
		w.unrefreshed = true
		for n := range 60 {
			w.write(fmt.Sprint("t", n), 1000)
		}
		w.keep(rule.Rule{Tables: "lake/t*", Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP"}})
		w.wait(24 * hour)
		if jobs := w.jobs(); len(jobs) < 32 || len(jobs) > 32+2*slots {
			t.Errorf("%d tables got their index; no job begins while 32 wait", len(jobs))
		}
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "admission.max_unresolved_per_catalog", Value: "2"}}})
		for i, want := range []bool{true, false} { // ann has one job, and those of maintenance do not count
			_, err := w.submit(w.t.Context(), intake.Submission{Actor: "ann", Table: "lake/other", Column: "id", IndexName: fmt.Sprint("x", i)})
			if want != (err == nil) {
				t.Errorf("submission %d ends with %v", i, err)
			}
		}
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "admission.max_unresolved_per_catalog", Value: "200"}}})
		w.wait(hour)
		w.Read(func(l *job.Live) {
			if n := len(l.Jobs()); n != 62 {
				t.Errorf("with more room, %d jobs are open", n)
			}
		})
	})
}

// A table that is written anew begins with version 1 again.
func TestARecreatedTable(t *testing.T) {
	play(t, func(w *world) {
		for range 9 {
			w.write("t", 1000)
		}
		w.keep(rule.Rule{Tables: "lake/t", Lag: times.Duration(10 * time.Minute), Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP"}})
		w.wait(24 * hour)
		w.jobs()
		w.mu.Lock()
		delete(w.tables, "s3://lake/t.lance")
		w.mu.Unlock()
		w.write("t", 1000)
		w.wait(11 * time.Minute)
		if jobs := w.jobs(); jobs["create t"] != 1 {
			t.Errorf("the jobs were %v", jobs)
		}
	})
}

// An index of another kind than the rule asks for is built anew, once. What the rule never does is said.
func TestIndexesAreAsTheRuleSays(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		r := rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec"}}, Never: []string{"CLEANUP", "REPLACE"}}
		w.keep(r)
		w.wait(hour)
		r.Indexes = []rule.Index{{Column: "vec", Set: []string{"metric=Cosine"}}}
		w.keep(r)
		w.wait(hour)
		if next := w.service.Overview().List(report.Query{Limit: 1}).Tables[0].Next; len(next) != 1 || next[0].Text != "rebuild index vec_idx, as the rule says metric=cosine" || next[0].Waits != "the rule says never replace" {
			t.Errorf("what is next: %+v", next)
		}
		r.Never = []string{"CLEANUP"}
		w.keep(r)
		w.wait(3 * hour)
		if jobs := w.jobs(); jobs["replace t"] != 1 { // the index is still none by cosine; to build it for ever would not help
			t.Errorf("the jobs were %v", jobs)
		}
		if told := undone(w.worst()); !strings.Contains(told, "still differs") {
			t.Errorf("a person is told %q", told)
		}
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "upkeep.paused", Value: "true"}}})
		w.write("t", 1000)
		w.wait(hour)
		if l := w.service.Overview().List(report.Query{Limit: 1}); !strings.Contains(l.Summary.Halted, "paused") || l.Tables[0].Halted == "" {
			t.Errorf("while upkeep is paused: %+v", l)
		}
	})
}

// A vector index is trained anew each time that half of its rows are new, whoever leads. That is rare in a growing table.
func TestVectorsAreTrainedAnew(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec"}, {Column: "id"}}, Never: []string{"CLEANUP"}})
		for range 99 {
			w.wait(hour)
			w.write("t", 1000)
			w.restart()
		}
		if jobs := w.jobs(); jobs["replace t"] < 5 || jobs["replace t"] > 8 {
			t.Errorf("from 1,000 rows to 100,000 the jobs were %v", jobs)
		}
	})
}

// Old versions go, though workers may be so busy that a table always has other work, too, when it has its turn.
func TestCleanupsHaveTheirTurn(t *testing.T) {
	long.Test(t)
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}})
		w.wait(8 * 24 * hour) // until the first cleanup
		w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: "upkeep.paused", Value: "true"}}})
		w.write("t", 10)
		for _, first := range []mutation.Kind{mutation.Optimize, mutation.Cleanup} {
			w.wait(10 * hour)
			if next := w.show("t").Next; len(next) != 2 || next[0].Mutation != first {
				t.Errorf("what is next is %+v, want %s first", next, first)
			}
			w.wait(30 * hour)
		}
	})
}

// An index that covers nothing though it was folded is built anew once, if the rule says how.
func TestAnIndexThatCoversNothing(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}, {Column: "vec"}}, Never: []string{"CLEANUP"}})
		w.wait(hour)
		w.jobs()
		w.hollow = "id_idx"
		w.mu.Lock()
		indexes := w.tables["s3://lake/t.lance"].Indexes
		indexes[slices.IndexFunc(indexes, func(x lance.Index) bool { return x.Name == w.hollow })].Covers = roaring.New()
		w.mu.Unlock()
		for range 48 {
			w.write("t", 10)
			w.wait(hour)
		}
		if jobs := w.jobs(); jobs["replace t"] != 1 || !strings.Contains(undone(w.worst()), "covered nothing") {
			t.Errorf("the jobs were %v, and a person is told %q", jobs, undone(w.worst()))
		}
		w.hollow = "" // somebody cures it
		if _, err := w.submit(t.Context(), intake.Submission{Actor: "ann", Table: "lake/t", Column: "id", Mutation: mutation.Replace}); err != nil {
			t.Fatal(err)
		}
		w.wait(time.Minute)
		w.write("t", 10)
		w.wait(hour)
		if lag, where := w.lag(); lag > 0 {
			t.Errorf("after the cure %s misses rows", where)
		}
	})
}

// Others may optimize one index. Another one that covers nothing is still folded.
func TestAnIndexThatSomebodyElseLeftOut(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}, {Column: "vec"}}, Never: []string{"CLEANUP", "REPLACE"}})
		w.wait(hour)
		w.locked(func() { // somebody rewrites all rows
			d := w.tables["s3://lake/t.lance"]
			d.Fragments[0].ID = 7
			w.added["s3://lake/t.lance"][7] = time.Now()
			w.commit(d)
		})
		if _, err := w.submit(w.t.Context(), intake.Submission{Table: "lake/t", Mutation: mutation.Optimize, IndexName: "id_idx", Actor: "ann"}); err != nil {
			t.Fatal(err)
		}
		w.wait(2 * hour)
		if lag, where := w.lag(); lag > 0 {
			t.Errorf("after 2 hours %s misses rows", where)
		}
	})
}

// However often writers say that a table has changed, there is time to work on it.
func TestManyNotices(t *testing.T) {
	playEveryRound(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Lag: times.Duration(5 * time.Minute), Indexes: []rule.Index{{Column: "id"}}, Never: []string{"CLEANUP", "COMPACT"}})
		w.wait(hour)
		w.locked(func() { w.reads = 0 })
		for i := range 36_000 {
			if i%600 == 0 {
				w.write("t", 1000)
			}
			w.notify("s3://lake/t.lance")
			w.wait(100 * time.Millisecond)
		}
		if lag, where := w.lag(); lag > 5*time.Minute || w.reads > 500 {
			t.Errorf("%s lags for %s, and the table was read %d times in an hour", where, lag, w.reads)
		}
	})
}

// Half of a table's quota is for people.
func TestRoomForOthers(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.locked(func() { w.more, w.took = 20, hour })
		r := rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}}
		for i := range 10 {
			r.Indexes = append(r.Indexes, rule.Index{Column: "id", Name: fmt.Sprint("id", i)})
		}
		w.keep(r)
		w.wait(10 * time.Minute)
		w.Read(func(l *job.Live) {
			if n, most := len(l.Jobs()), l.Settings().MaxUnresolvedPerTable; n != most/2 {
				t.Errorf("upkeep has %d of %d jobs on the table", n, most)
			}
		})
	})
}

// Nothing is cleaned up twice, though retention forgets when it was done, and a writer's clock that is ahead costs nothing.
func TestQuietForLong(t *testing.T) {
	long.Test(t)
	playEveryRound(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}})
		w.wait(20 * 24 * hour)
		w.locked(func() {
			d := w.tables["s3://lake/t.lance"]
			w.oldest, d.Timestamp = d.Version, time.Now().Add(365*24*hour)
		})
		w.jobs()
		for range 4 {
			w.must(job.RemoveResolved{Header: w.head(job.ActorSystem), Before: times.MillisOf(time.Now()), Limit: 100})
			w.restart()
			w.wait(10 * 24 * hour)
		}
		w.locked(func() { w.probes = 0 })
		w.wait(24 * hour)
		if jobs := w.jobs(); len(jobs) > 0 || w.probes > 200 {
			t.Errorf("the jobs were %v, and a day costs %d probes", jobs, w.probes)
		}
	})
}

// A commit from a clock that is behind does not pass for one from before the last cleanup.
func TestCleanupsGoOnBesideAClockThatIsBehind(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}})
		w.wait(20 * 24 * hour)
		w.jobs()

		w.locked(func() {
			d := w.tables["s3://lake/t.lance"]
			w.commit(d)
			d.Timestamp = d.Timestamp.Add(-365 * 24 * hour)
		})
		w.wait(9 * 24 * hour)

		if jobs := w.jobs(); jobs["cleanup t"] == 0 {
			t.Errorf("the jobs were %v", jobs)
		}
	})
}

// An index is not pruned while the one in its place covers nothing.
func TestPruneWaitsForTheNewIndex(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		r := rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id", Name: "old"}, {Column: "id", Name: "new"}}, Never: []string{"CLEANUP"}}
		w.keep(r)
		w.wait(hour)
		r.Indexes = r.Indexes[1:]
		for _, covers := range []bool{true, false} {
			if !covers {
				w.locked(func() {
					for i := range w.tables["s3://lake/t.lance"].Indexes {
						if x := &w.tables["s3://lake/t.lance"].Indexes[i]; x.Name == "new" {
							x.Covers = roaring.New()
						}
					}
				})
			}
			plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{r}, Prune: true})
			drops := slices.ContainsFunc(plan.Work, func(p report.PlannedJob) bool { return p.Mutation == mutation.Drop })
			if err != nil || drops != covers {
				t.Errorf("the new index covers something: %t, and the old one is dropped: %t, %v", covers, drops, err)
			}
		}
	})
}
