package upkeep

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/objectstore"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

const day = 24 * hour

func indexing(tables string, columns ...string) rule.Rule {
	r := rule.Rule{Tables: tables, Never: []string{"CLEANUP", "COMPACT"}}
	r.AskFor(columns)
	return r
}

func (w *world) set(name, value string) {
	w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: name, Value: value}}})
}

func (w *world) running() (list []*job.Record) {
	w.Read(func(l *job.Live) { list = l.Running() })
	return list
}

// recreate drops the table t, and writes it again with as many versions.
func (w *world) recreate(pause time.Duration) {
	var versions int64
	w.locked(func() {
		versions = w.tables["s3://lake/t.lance"].Version
		delete(w.tables, "s3://lake/t.lance")
	})
	w.wait(pause)
	for range versions {
		w.write("t", 1000)
	}
}

func TestEachIndexCountsItsOwnRows(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "id_idx", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
		for range 60 {
			w.write("t", 20)
		}
		r := indexing("lake/t", "vec")
		w.keep(rule.Rule{Tables: r.Tables, Indexes: r.Indexes, Never: []string{"CLEANUP", "COMPACT", "OPTIMIZE"}})
		w.wait(hour)
		w.write("t", 200)
		w.reporting = hour // so that a poll sees the commit before the journal hears of it
		w.keep(r)          // one job indexes the old rows of one index, and the new ones of both
		w.wait(2 * day)
		if jobs := w.jobs(); !maps.Equal(jobs, map[string]int{"create t": 1, "optimize t": 1}) {
			t.Errorf("the jobs were %v", jobs)
		}
		if x := w.show("t").Status.Index("vec_idx"); x.TrainedRows != 2200 || x.AddedRows != 200 {
			t.Errorf("the vector index is %+v", x)
		}
	})
}

// Whether the table grows or its rows are replaced, the count outlives the jobs and the leader.
func TestATableThatIsLoadedMonthlyIsRetrained(t *testing.T) {
	long.Test(t)
	for name, want := range map[string]int{"grows": 2, "rolls": 2} {
		play(t, func(w *world) {
			for range 5 {
				w.write("t", 1000)
			}
			w.keep(indexing("lake/t", "vec"))
			w.wait(day)
			for month := range 6 {
				if name == "rolls" {
					w.write("t", 1000)
					w.edit(func(d *lance.Dataset) { d.Fragments, d.Rows = d.Fragments[1:], d.Rows-1000 })
				} else {
					w.write("t", int64(1500*(month+1)))
				}
				w.wait(30 * day)
				w.must(job.RemoveResolved{Header: w.head(job.ActorSystem), Before: times.MillisOf(time.Now()), Limit: 100})
				w.restart()
			}
			if jobs := w.jobs(); jobs["replace t"] != want {
				t.Errorf("for a table that %s the jobs were %v", name, jobs)
			}
			if w.show("t").Done.Last(mutation.Optimize) == 0 {
				t.Errorf("for a table that %s the last optimize went with its job", name)
			}
		})
	}
}

func TestLagAndBackoffSurviveTheLeader(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(indexing("lake/t", "id"))
		w.expect(hour, "create t", 1)
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeResourceRejected, job.Work{} }
		w.write("t", 1000)
		written := times.MillisOf(time.Now())
		for range 24 * 12 {
			w.wait(5 * time.Minute)
			w.restart()
		}
		w.wait(time.Second)
		if jobs := w.jobs(); jobs["optimize t"] != 8 { // after 0, 10, 30, 70, 150, 310, 630 and 1270 minutes
			t.Errorf("the jobs were %v", jobs)
		}
		v := w.worst()
		if since := v.Behind["id_idx"]; since > written || written-since > 30*60*1000 || v.Status.Backoffs[0].Failures != 8 || undone(v) == "" {
			t.Errorf("the table is %+v with %+v", v, v.Status)
		}
		if behind := w.service.Overview().Behind(); len(behind) != 1 || behind[0].Overdue < times.Duration(23*hour) {
			t.Errorf("behind: %+v", behind)
		}
		w.outcome = nil
		rule := indexing("lake/t", "id")
		rule.Lag = times.Duration(2 * hour)
		w.keep(rule) // a changed rule may be the cure
		w.expect(time.Minute, "optimize t", 1)
	})
}

func TestALongBuildHoldsUpNoOtherTable(t *testing.T) {
	for _, short := range []int32{0, 2} {
		play(t, func(w *world) {
			w.locked(func() { w.more, w.short, w.slow = 2-slots, short, map[string]time.Duration{"large": 10 * hour} })
			w.write("large", 100_000)
			for n := range 10 {
				w.write(fmt.Sprint("t", n), 1000)
			}
			w.keep(indexing("lake/*", "id"))
			w.expect(hour, "create t9", 1)
			w.write("t0", 1000)
			w.expect(hour, "optimize t0", 1)
		})
	}
	play(t, func(w *world) { // and builds in all their slots hold up no optimize
		w.locked(func() { w.more, w.short, w.slow = 1-slots, 1, map[string]time.Duration{"large": 10 * hour} })
		w.write("t", 1000)
		w.keep(indexing("lake/*", "vec"))
		w.expect(hour, "create t", 1)
		w.write("large", 100_000)
		w.wait(hour)
		w.write("t", 5000) // it is to be rebuilt, too
		w.expect(hour, "optimize t", 1)
		w.expect(10*hour, "replace t", 1)
	})
}

func TestAnIndexComesBackAsItWas(t *testing.T) {
	vector := lance.Index{Name: "mine", TypeURL: "/lance.table.VectorIndexDetails", FieldIDs: []int32{1}}
	tuned := vector
	tuned.Type, tuned.Metric = indextype.IVFHNSWPQ, "cosine"
	hamming := vector
	hamming.Type, hamming.Metric = indextype.IVFFlat, "hamming"
	for _, c := range []struct {
		has    lance.Index
		inFile lance.Definition
		set    []string // of the rule
		want   []string // in the job, or in why there is none
	}{
		{has: tuned, want: []string{"mine IVF_HNSW_PQ", `"metric":"cosine"`, `"m":"11"`, `"num_sub_vectors":"8"`, "lake/t: index mine is gone"}},
		{has: vector, inFile: lance.Definition{Type: indextype.IVFSQ, Set: []string{"metric=dot"}}, want: []string{"IVF_SQ", `"metric":"dot"`}},
		{has: vector, want: []string{"the metric of the former index is not known"}},
		{has: vector, set: []string{"metric=dot"}, want: []string{`"metric":"dot"`}},
		{has: hamming, want: []string{"the former index had metric=hamming"}},
	} {
		for how, lose := range map[string]func(*world){
			"overwritten":               func(w *world) { w.edit(func(d *lance.Dataset) { d.Indexes = nil }) },
			"created again":             func(w *world) { w.recreate(0) },
			"created again a day later": func(w *world) { w.recreate(day); w.restart() },
		} {
			play(t, func(w *world) {
				w.write("t", 1000)
				c.has.Covers, w.inFile, w.parameters = roaring.BitmapOf(0), c.inFile, []string{"m=11", "num_bits=4", "num_sub_vectors=8"}
				w.index(c.has)
				rule := indexing("lake/t", "vec")
				rule.Indexes[0].Set, rule.Lag = c.set, times.Duration(10*time.Minute)
				w.keep(rule)
				w.wait(day)
				lose(w)
				w.wait(6 * time.Minute)
				got := undone(w.worst())
				for _, r := range w.done {
					got += fmt.Sprint(r.Target.IndexName, " ", r.Spec.IndexType, r.Spec.PropertiesJSON, r.Spec.Origin.Rule, ": ", r.Spec.Origin.Reason)
				}
				if slices.ContainsFunc(c.want, func(want string) bool { return !strings.Contains(got, want) }) {
					t.Errorf("%s: got %q, want %q", how, got, c.want)
				}
			})
		}
	}
}

func TestAStatusIsKeptAsLongAsItsTable(t *testing.T) {
	play(t, func(w *world) {
		for _, name := range []string{"stays", "dropped", "unruled"} {
			w.write(name, 1000)
			w.keep(indexing("lake/"+name, "id"))
		}
		w.wait(hour)
		w.locked(func() { delete(w.tables, "s3://lake/dropped.lance") })
		w.must(job.ChangeRules{Header: w.head("ann"), Remove: []string{"lake/unruled"}})
		for _, want := range []int{3, 1} {
			w.wait(20 * day)
			w.must(job.RemoveResolved{Header: w.head(job.ActorSystem), Before: times.MillisOf(time.Now()), Limit: 100})
			if kept := w.state.TableRecords(); len(kept) != want || kept[want/2].Locator != "s3://lake/stays.lance" {
				t.Fatalf("%d statuses are kept, want %d", len(kept), want)
			}
		}
	})
}

func TestACancelledOptimizeStaysCancelled(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10_000)
		w.keep(indexing("lake/t", "id", "vec"))
		w.expect(hour, "create t", 2)
		w.write("t", 1000)
		for len(w.running()) == 0 {
			w.wait(time.Second)
		}
		rec := w.running()[0]
		w.must(job.Cancel{Header: w.head("ann"), Job: rec.ID, Expected: rec.Revision})
		w.wait(time.Second)
		w.restart()
		w.expect(9*time.Minute, "optimize t", 1)
		if next := w.worst().Next; len(next) != 2 || !strings.Contains(next[1].Waits, "ann cancelled") {
			t.Errorf("what is next: %+v", next)
		}
		w.expect(2*time.Minute, "optimize t", 1) // of all indexes again
		if lag, where := w.lag(); lag > 0 {
			t.Errorf("%s lags", where)
		}
	})
}

func TestOneFailingIndexHoldsUpNoOther(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10_000)
		ru := indexing("lake/t")
		for i := range 12 {
			ru.Indexes = append(ru.Indexes, rule.Index{Column: "id", Name: fmt.Sprint("id", i)})
		}
		w.keep(ru)
		w.wait(hour)
		w.said, w.outcome = job.OutcomeDamaged, func(r *job.Record) (job.ResultCode, job.Work) {
			if name := r.Target.IndexName; name == "" || name == "id5" {
				return job.CodeResourceRejected, job.Work{}
			}
			return job.CodeNativeOK, job.Work{}
		}
		for range 5 {
			w.write("t", 2000)
			w.wait(30 * time.Minute)
			if v := w.worst(); len(v.Behind) != 1 || !strings.Contains(undone(v), "id5") {
				t.Fatalf("stale are %v, and a person is told %q", v.Behind, undone(v))
			}
		}
	})
}

func TestNothingIsOverdueWhenTheHoursBegin(t *testing.T) {
	play(t, func(w *world) { // the bubble's clock begins at midnight
		w.write("t", 1000)
		rule := indexing("lake/t", "id")
		rule.Hours = "22:00-06:00"
		w.keep(rule)
		w.wait(8 * hour)
		w.set("upkeep.paused", "true")
		w.write("t", 1000)
		w.wait(14*hour + time.Minute)
		for _, want := range []time.Duration{0, 7 * hour, 9*hour + time.Minute} { // at 22:01, at 11:01, and at 00:01
			if got := w.service.Overview().List(report.Query{Limit: 1}).Summary.Overdue; got != times.Duration(want) {
				t.Errorf("at %s the table is %s overdue, want %s", time.Now().UTC().Format(time.Kitchen), got, want)
			}
			w.wait(13 * hour)
		}
	})
}

func TestAnEventCostsWhatItChanged(t *testing.T) {
	playEveryRound(t, func(w *world) {
		for n := range 100 {
			w.write(fmt.Sprint("t", n), 1000)
		}
		w.write("inner/t", 1000)
		w.keep(indexing("lake/**"))
		w.wait(2*hour + 2*time.Minute)
		catalog := func(name, root string) func() {
			return func() {
				w.must(job.PutCatalog{Header: w.head("ops"), Catalog: catalog.Catalog{Name: name, Root: root, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
			}
		}
		notice := func(name string) func() {
			return func() { w.notify("s3://lake/" + name + ".lance") }
		}
		for _, c := range []struct {
			what                 string
			do                   func()
			reads, lists, tables int
		}{
			{"an unrelated catalog", catalog("other", "s3://other"), 0, 0, 101},
			{"a catalog inside", catalog("inner", "s3://lake/inner"), 0, 1, 100},
			{"a setting", func() { w.set("job.max_attempts", "3") }, 0, 0, 100},
			{"a rule for one table", func() { w.keep(indexing("lake/t1")) }, 1, 0, 100},
			{"a notice of no table", notice("none"), 1, 0, 100},
			{"a notice of a table in a table", notice("t1.lance/copy"), 0, 0, 100},
			{"a notice of a new table", func() { w.write("new", 10); notice("new")() }, 1, 0, 101},
		} {
			w.locked(func() { w.reads, w.lists = 0, 0 })
			c.do()
			w.wait(time.Second)
			if tables := w.service.Overview().List(report.Query{Limit: 1}).Summary.Tables; w.reads != c.reads || w.lists != c.lists || tables != c.tables {
				t.Errorf("%s costs %d reads and %d listings, and there are %d tables", c.what, w.reads, w.lists, tables)
			}
		}
	})
}

func TestAStoreThatHangsHoldsUpNoOther(t *testing.T) {
	play(t, func(w *world) {
		w.must(job.PutCatalog{Header: w.head("ops"), Catalog: catalog.Catalog{Name: "slow", Root: "s3://lake/slow", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
		for n := range 2000 {
			w.write(fmt.Sprint("slow/t", n), 1000)
		}
		w.down = func(locator string) error {
			if !strings.Contains(locator, "slow") {
				return nil
			}
			await.Pass(15 * time.Second)
			return &lance.Error{Code: lance.Unreadable, Reason: "not read within 15s"}
		}
		w.keep(indexing("slow/*"))
		w.wait(time.Second)
		w.write("t", 1000)
		w.keep(indexing("lake/t", "id"))
		w.expect(w.took+time.Second, "create t", 1)
	})
}

// What admission would refuse is said beforehand, and never submitted.
func TestThePlannerOrdersNothingThatIsRefused(t *testing.T) {
	play(t, func(w *world) {
		long := strings.Repeat("x", indextype.MaxIndexName+1)
		w.write("t", 1000)
		w.index(lance.Index{Name: long, Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
		w.write("t", 1000)
		w.keep(indexing("lake/t", "id"))
		w.expect(hour, "optimize t", 1) // of all indexes, since none can name that one
		w.edit(func(d *lance.Dataset) { d.Indexes = nil })
		w.expect(hour, "create t", 1) // under the default name
		w.index(lance.Index{Name: "ID_IDX", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0, 1)})
		w.keep(indexing("lake/t", "id:bitmap"))
		w.expect(hour, "replace t", 0)
		if v := w.worst(); len(v.Status.Backoffs) > 0 || !strings.Contains(undone(v), "differ only in case") {
			t.Errorf("a person is told %q, after %+v", undone(v), v.Status.Backoffs)
		}
	})
	play(t, func(w *world) { // this depends on other tables
		w.write("t", 1000)
		w.write("t", 1000)
		w.history.AutoCleanup, w.cloned = true, true
		r := indexing("lake/t", "id")
		plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{r}})
		if err != nil || len(plan.Work) != 1 || !plan.Work[0].State.Stopped() {
			t.Errorf("the plan is %+v, %v", plan.Work, err)
		}
		w.keep(r)
		w.expect(time.Minute, "create t", 0)
		for _, v := range []report.TableHealth{w.worst(), w.show("t")} {
			if !strings.Contains(undone(v), "a clone") {
				t.Errorf("a person is told %q", undone(v))
			}
		}
	})
}

// The loop, plan and table show say the same.
func TestAllViewsAgree(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "id_idx", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
		for range 60 {
			w.write("t", 20)
		}
		w.set("upkeep.paused", "true")
		r := rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec"}}, KeepVersions: rule.UsualRetention, Never: []string{"CLEANUP"}}
		plan, _ := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{r}})
		w.keep(r)
		w.wait(time.Minute)
		var planned []planner.Task
		for _, p := range plan.Work {
			planned = append(planned, p.Task)
		}
		want := []string{
			"compact 61 small fragments: the table has 61 small fragments, and the limit is 50",
			"create index vec_idx on vec: the rule asks for an index on vec",
			"index 1200 new rows in id_idx: 54 % of the rows are not in id_idx",
		}
		for _, tasks := range [][]planner.Task{planned, w.worst().Next, w.show("t").Next} {
			var got []string
			for _, c := range tasks {
				got = append(got, c.Text+": "+c.Reason)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("got %q", got)
			}
		}
	})
}

// A table that is written all day writes its status on transitions only, and its estimate of requests is near the truth.
func TestWhatABusyTableCosts(t *testing.T) {
	long.Test(t)
	playEveryRound(t, func(w *world) {
		w.write("t", 1_000_000)
		w.keep(indexing("lake/t", "id"))
		w.wait(day)
		w.locked(func() { w.notes, w.requests = 0, nil })
		w.jobs()
		for range 24 * 60 {
			w.write("t", 10)
			w.wait(time.Minute)
		}
		jobs, said := w.jobs()["optimize t"], w.service.Overview().List(report.Query{Limit: 1}).Summary.Requests
		if jobs < 100 || w.notes > jobs+2 {
			t.Errorf("%d jobs, and %d notes", jobs, w.notes)
		}
		polled := w.requests[objectstore.List] - 5*int64(jobs) // admission lists twice to find the table and twice to read it, and the worker once
		if estimated := said.List; polled > estimated*11/10 || polled < estimated*9/10 || polled > 450 {
			t.Errorf("polling took %d LIST requests, and the estimate is %d", polled, estimated)
		}
	})
}

// A new leader reads all tables, here for longer than a rule allows. Those that it has read keep their lag meanwhile.
func TestReadingAllTablesHoldsUpNoOther(t *testing.T) {
	long.Test(t)
	play(t, func(w *world) {
		w.set("upkeep.requests_per_second", "2")
		for n := range 1000 {
			w.write(fmt.Sprint("t", n), 10)
		}
		w.write("busy", 100_000)
		busy := indexing("lake/busy", "vec")
		busy.Lag = times.Duration(10 * time.Minute)
		w.keep(indexing("lake/**"))
		w.keep(busy)
		w.wait(day)
		for minute := range 40 {
			if w.write("busy", 10); minute == 10 {
				w.restart()
			}
			w.wait(time.Minute)
			if lag, _ := w.lag(); lag > busy.MaxLag() {
				t.Fatalf("a lag of %s in minute %d", lag, minute)
			}
		}
	})
}

func TestAnIndexWithoutItsFilesHoldsUpNoOther(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10_000)
		r := indexing("lake/t", "id", "vec")
		w.keep(r)
		w.expect(hour, "create t", 2)
		w.loss = inspect.Loss{Indexes: []string{"vec_idx"}}
		w.write("t", 1000)
		r.Never, r.KeepVersions = nil, times.Duration(hour)
		if plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{r}}); err != nil || len(plan.Work) != 1 || plan.Work[0].Index != "id_idx" {
			t.Errorf("the plan is %+v, %v", plan.Work, err)
		}
		w.show("t")
		w.keep(r)
		w.wait(day)
		if v, jobs := w.worst(), w.jobs(); len(jobs) != 1 || len(v.Behind) != 1 || !strings.Contains(v.Blocked, "vec_idx") {
			t.Errorf("after %v the table is %+v", jobs, v)
		}
	})
}

func TestAnIndexThatDoesNotComeBackIsNoted(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "mine", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
		w.keep(indexing("lake/t", "vec"))
		w.wait(hour)
		w.recreate(0)
		w.wait(hour)
		if notes := w.worst().Notes; len(notes) != 1 || !strings.Contains(notes[0], "removed index mine") {
			t.Errorf("the notes are %q", notes)
		}
	})
}

// The end of a job shows in the state before the loop is told, and after a lost answer of the journal it never is.
func TestNoPlanOutlivesAJob(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.took, w.outcome = 5*time.Minute, func(*job.Record) (job.ResultCode, job.Work) { return job.CodeResourceRejected, job.Work{} }
		w.keep(indexing("lake/t", "id"))
		w.wait(time.Minute)
		w.write("t", 10) // it is planned again while its job runs
		w.wait(time.Minute)
		w.deaf = true
		w.expect(12*time.Minute, "create t", 1)
		if len(w.running()) > 0 {
			t.Error("the job was ordered again during its backoff")
		}
		stored := w.state.TableRecords()[0]
		_, err := w.Propose(t.Context(), job.NoteTable{
			Header: w.head(job.ActorSystem), Store: stored.Store, Locator: stored.Locator, Status: &job.PlannerStatus{Revision: stored.Status.Revision},
		})
		if !refuse.Is(err, refuse.CodeRevisionMismatch) {
			t.Errorf("a status from before the job's end is answered with %v", err)
		}
	})
}
