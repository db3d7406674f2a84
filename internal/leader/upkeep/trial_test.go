package upkeep

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
)

var key = rule.Use{Column: "id", Key: true}

func (w *world) largeTable(writer readers.LanceVersion) {
	measuring(w)
	w.write("t", rule.ScalarRows)
	w.withColumns("title", "body")
	w.writtenBy(writer)
}

func TestADeclinedIndexIsANoteUntilSomethingChanges(t *testing.T) {
	play(t, func(w *world) {
		w.largeTable(readers.Lance(12, 0))
		trials := 0
		w.said = job.OutcomeNothingToDo
		w.outcome = func(r *job.Record) (job.ResultCode, job.Work) {
			if calls := r.Spec.Goal.Calls; calls == nil || !slices.Equal(calls.Key, []string{"id"}) {
				return job.CodeNativeOK, job.Work{}
			}
			w.locked(func() { trials++ })
			return job.CodeNativeNotFound, job.Work{}
		}
		expect := func(want int, after time.Duration) {
			t.Helper()
			w.wait(after)
			_, b := w.catchUp("s3://lake", nil)
			v := w.show("t")
			noted := slices.ContainsFunc(b.Report.Later, func(task report.PlannedJob) bool { return task.Why.Code == reason.NotWorthwhile && task.Optional })
			if trials != want || v.Condition != report.Healthy || !noted || len(b.Report.Refused) > 0 || slices.ContainsFunc(w.done, (*job.Record).Failed) {
				t.Fatalf("after %d trials, want %d, the table is %s, and a run reports %+v", trials, want, v.Condition, b.Report)
			}
		}
		w.keep(learnedRule(key))
		expect(1, day)
		offers := func(task report.PlannedJob) bool {
			return task.Why.Command.String() == "lancemaster keep lake/t --index id"
		}
		if _, b := w.catchUp("s3://lake", nil); !slices.ContainsFunc(b.Report.Later, offers) {
			t.Errorf("no task says how to build the index anyway: %+v", b.Report.Later)
		}
		w.write("t", 10)
		expect(1, 10*day)
		w.write("t", 10)
		expect(2, day)
		w.write("t", 2*rule.ScalarRows)
		expect(3, day)
		r := learnedRule(rule.Use{Column: "id", Key: true, Operators: []predicate.Operator{predicate.Equals}})
		w.keep(r)
		expect(4, day)

		r.Indexes = []rule.Index{{Column: "id"}}
		w.keep(r)
		w.wait(day)
		if indexes := w.show("t").Health.Indexes; len(indexes) != 1 || trials != 4 {
			t.Errorf("once it is named, the indexes are %+v after %d trials", indexes, trials)
		}
	})
}

func TestUpsertsThatOurIndexSlowsNeedAttention(t *testing.T) {
	for name, c := range map[string]struct {
		writer  readers.LanceVersion
		had     string
		foreign bool
		harmed  bool
	}{
		"through our index":        {readers.Lance(12, 0), "id_idx", false, true},
		"before it was built":      {readers.Lance(12, 0), "other", false, false},
		"the application's own":    {readers.Lance(12, 0), "id_idx", true, false},
		"a Lance that always does": {readers.Lance(3, 0), "id_idx", false, false},
	} {
		play(t, func(w *world) {
			w.largeTable(readers.Lance(12, 0))
			if c.foreign {
				w.edit(func(d *lance.Dataset) {
					d.Indexes = []lance.Index{{Name: "id_idx", Type: indextype.BTree, FieldIDs: []int32{0}}}
				})
			}
			w.weighingUpserts(func() bool { return w.history.Rewrite.Version > 0 })
			w.keep(learnedRule(key))
			w.wait(day)
			w.locked(func() {
				w.history.Rewrite = inspect.ColumnRewrite{Version: 9, At: times.MillisOf(time.Now()), Writer: c.writer, Indexes: []string{c.had}}
			})
			w.edit(func(d *lance.Dataset) { d.DeadColumns = true })
			w.wait(day)

			// This worker builds a BTREE on the key, which needs attention for its NULL keys, too.
			asksForDrop := func(t report.Trouble) bool {
				return t.Code == reason.IndexSlowsWrites && strings.Contains(t.Line(), "index drop lake/t id_idx")
			}
			v := w.show("t")
			if slices.ContainsFunc(v.Troubles, asksForDrop) != c.harmed || c.harmed && v.Condition != report.Attention {
				t.Errorf("%s: the table is %s: %s", name, v.Condition, v.Trouble())
			}
			w.wait(8 * day)
			if v := w.show("t"); slices.ContainsFunc(v.Troubles, asksForDrop) {
				t.Errorf("%s: a week later: %s", name, v.Trouble())
			}
		})
	}
}

func TestTextSearchesGetAnIndexOnlyWhereNoneChangesItsHits(t *testing.T) {
	for name, c := range map[string]struct {
		writer readers.LanceVersion
		column string // of the application's own index
		kind   indextype.Type
		want   []string
	}{
		"no index":             {readers.Lance(15, 0), "", "", []string{"body_learned_fts", "body_values_idx"}},
		"the name is taken":    {readers.Lance(15, 0), "body", indextype.BTree, []string{"body_learned_fts"}},
		"it has its own since": {readers.Lance(15, 0), "body", indextype.Inverted, []string{"body_values_idx"}},
		"another column has":   {readers.Lance(15, 0), "title", indextype.Inverted, []string{"body_values_idx"}},
		"an old prefilter":     {readers.Lance(14, 0), "", "", []string{"body_values_idx"}},
		"a scan that misranks": {readers.Lance(7, 0), "", "", nil},
	} {
		play(t, func(w *world) {
			w.largeTable(c.writer)
			w.edit(func(d *lance.Dataset) {
				if column, err := d.Column(c.column); err == nil {
					d.Indexes = []lance.Index{{Name: c.column + "_idx", Type: c.kind, FieldIDs: []int32{column.ID}}}
				}
			})
			w.keep(learnedRule(rule.Use{Column: "body", Text: true, Filters: []string{"id"}, Operators: []predicate.Operator{predicate.Equals}}))
			w.wait(day)

			var built []string
			for _, r := range w.done {
				if r.Spec.Mutation.Builds() {
					built = append(built, r.Target.IndexName)
				}
				if r.Spec.IndexType == indextype.Inverted && (!r.Spec.Goal.Calls.Text || r.Spec.Properties()["stem"] != "false") {
					t.Errorf("%s: the job is %+v", name, r.Spec)
				}
			}
			slices.Sort(built)
			if v := w.show("t"); !slices.Equal(built, c.want) || v.Condition != report.Healthy {
				t.Errorf("%s: the table is %s after building %q; next are %+v", name, v.Condition, built, v.Next)
			}
		})
	}
}

func TestTheTrialOfAnNGramIndexGetsTheLimitOfItsLookups(t *testing.T) {
	play(t, func(w *world) {
		w.largeTable(readers.CurrentLance)
		w.keep(learnedRule())
		lookup := usage.Call{Kind: usage.Lookup, Conditions: []predicate.Condition{{Column: "body", Operator: predicate.Contains}}, Count: 1, Limit: 10}

		w.observe(usage.Seen{Learned: []rule.Use{{Column: "body", Operators: []predicate.Operator{predicate.Contains}}}, Calls: []usage.Call{lookup}})
		w.wait(day)

		if !slices.ContainsFunc(w.done, func(r *job.Record) bool { return r.Spec.Goal.Calls != nil && r.Spec.Goal.Calls.SubstringLimit == 10 }) {
			t.Errorf("no trial among %d jobs has the limit", len(w.done))
		}
	})
}

func TestThePlanOfAnUnchangedImpliedRuleKnowsOfADeclinedIndex(t *testing.T) {
	play(t, func(w *world) {
		w.largeTable(readers.CurrentLance)
		w.said = job.OutcomeNothingToDo
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeNativeNotFound, job.Work{} }
		wider := rule.Rule{Tables: "lake/**"}
		w.keep(wider)
		w.observe(usage.Seen{Learned: []rule.Use{key}})
		w.wait(day)
		implied := rule.Rule{Tables: "lake/t", Learned: []rule.Use{key}}

		plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{implied.Following(&wider)}})

		isDeclined := func(task report.PlannedJob) bool { return task.Index == "id_idx" && task.Declined() }
		if err != nil || len(plan.Rules) > 0 || !slices.ContainsFunc(plan.Work, isDeclined) {
			t.Errorf("the plan has the changes %+v and the work %+v: %v", plan.Rules, plan.Work, err)
		}
	})
}
