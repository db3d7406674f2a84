package upkeep

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

func aiming(recall float64, columns ...string) rule.Rule {
	r := indexing("lake/t", columns...)
	for i := range r.Indexes {
		r.Indexes[i].Recall = recall
	}
	return r
}

// ask has a person's job done on the table t.
func (w *world) ask(s intake.Submission) {
	w.t.Helper()
	s.Actor, s.Table = "ann", "lake/t"
	if _, err := w.submit(w.t.Context(), s); err != nil {
		w.t.Fatal(err)
	}
	w.wait(time.Minute)
}

// fill gives the table t so many fragments of 1,000 rows.
func (w *world) fill(fragments int) {
	for range fragments {
		w.write("t", 1000)
	}
}

// roll replaces a fragment of the table t each day, and returns the lowest recall that its vector index had.
func (w *world) roll(days int) (lowest float64) {
	lowest = 1
	for range days {
		w.write("t", 1000)
		w.edit(func(d *lance.Dataset) { d.Fragments, d.Rows = d.Fragments[1:], d.Rows-1000 })
		w.wait(day)
		w.locked(func() {
			d := w.tables["s3://lake/t.lance"]
			lowest = min(lowest, w.engine.now(d.Indexes[0], d))
		})
	}
	return lowest
}

// foreign puts an index that somebody else has built in the place of those of the table t.
func (w *world) foreign(kind indextype.Type) {
	w.edit(func(d *lance.Dataset) {
		covers := roaring.New()
		for _, f := range d.Fragments {
			covers.Add(f.ID)
		}
		d.Indexes = []lance.Index{{Name: "vec_idx", Type: kind, Metric: lance.L2, FieldIDs: []int32{1}, Covers: covers, DatasetVersion: d.Version}}
	})
}

func (w *world) quality() planner.IndexQuality { return w.show("t").QualityOf("vec_idx") }

func (w *world) builds() (specs []job.Spec) {
	w.locked(func() {
		for _, r := range w.done {
			if r.Spec.Mutation.Builds() && r.Creator == job.ActorSystem {
				specs = append(specs, r.Spec)
			}
		}
	})
	return specs
}

func TestADriftingTableKeepsItsTarget(t *testing.T) {
	long.Test(t)
	for name, c := range map[string]struct {
		asked  *intake.Submission
		rule   rule.Rule
		target float64
		chosen bool
	}{
		"of the rule":          {rule: aiming(0.9, "vec"), target: 0.9, chosen: true},
		"by default":           {rule: aiming(0, "vec"), target: 0.95, chosen: true},
		"of a person":          {asked: &intake.Submission{Recall: 0.92}, rule: aiming(0), target: 0.92, chosen: true},
		"of a person's type":   {asked: &intake.Submission{Recall: 0.92, IndexType: "ivf_sq"}, rule: aiming(0, "vec"), target: 0.92},
		"of the rule and more": {asked: &intake.Submission{Recall: 0.8}, rule: aiming(0.93, "vec"), target: 0.93, chosen: true},
	} {
		play(t, func(w *world) {
			measuring(w).drift = 0.2
			w.fill(20)
			if c.asked != nil {
				c.asked.Column = "vec"
				w.ask(*c.asked)
			}
			w.keep(c.rule)
			w.wait(hour)
			w.jobs()
			lowest := w.roll(30)
			w.restart()
			if lowest = min(lowest, w.roll(30)); lowest < c.target-2*recallError-1e-9 {
				t.Errorf("with a target %s recall fell to %.3f", name, lowest)
			}
			builds, fewest := w.builds(), int(0.2*3/(0.98-c.target+3*recallError))
			if len(builds) < fewest || len(builds) > int(0.2*3/(0.98-c.target)) {
				t.Fatalf("with a target %s there were %d builds", name, len(builds))
			}
			want := indextype.Goal{Choose: c.chosen, Recall: c.target, NoWorse: !c.chosen}
			if c.chosen { // the simulated worker has chosen a compressed index, which keeps its kind
				want.MaxShare = indextype.BelowColumn().Share
			}
			if b := builds[len(builds)-1]; !reflect.DeepEqual(b.Goal, want) || !c.chosen && b.IndexType != indextype.IVFSQ {
				t.Errorf("with a target %s the last build was %+v", name, b)
			}
			if q := w.quality(); q.Target != c.target || len(q.History) != job.MaxSamples || q.Low != "" {
				t.Errorf("with a target %s the quality is %+v", name, q)
			}
		})
	}
}

// Neither new rows nor noise in the times are a reason to rebuild.
func TestASteadyTableIsNotRebuilt(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		e.times = func(job.Measurement) (float64, float64) {
			return []float64{5, 40, 6, 50, 50}[e.checks%5], []float64{100, 100, 90, 1000, 1000}[e.checks%5]
		}
		w.fill(20)
		w.keep(aiming(0.95, "vec", "id"))
		w.wait(40 * day)
		if jobs := w.jobs(); jobs["replace t"] > 0 || jobs["check t"] > 1 {
			t.Errorf("while nothing was written, the jobs were %v", jobs)
		}
		w.roll(60)
		if jobs := w.jobs(); jobs["replace t"] > 0 || jobs["check t"] < 25 || jobs["check t"] > 40 {
			t.Errorf("while all rows were replaced three times, the jobs were %v", jobs)
		}
	})
}

func TestWithoutATargetAnIndexKeepsItsDefinition(t *testing.T) {
	for rule, rebuilds := range map[string]bool{"vec": true, "": false} {
		play(t, func(w *world) {
			e := measuring(w)
			w.fill(20)
			w.foreign(indextype.IVFPQ)
			e.trained["vec_idx"], e.drift = 20_000, 0.2
			w.keep(indexing("lake/t", rule))
			w.wait(hour)
			if recall, _ := w.quality().Recall(); recall != 0.7 {
				t.Errorf("an index that nobody has measured has %+v", w.quality())
			}
			w.roll(10)
			builds := w.builds()
			if !rebuilds {
				if told := w.worst().Problems; len(builds) > 0 || len(told) != 1 || !strings.Contains(told[0], "recall 0.600, down from 0.700") {
					t.Errorf("an index that the rule does not name got %+v, and a person is told %q", builds, told)
				}
			} else if len(builds) != 2 || builds[1].IndexType != indextype.IVFPQ || !reflect.DeepEqual(builds[1].Goal, indextype.Goal{NoWorse: true}) {
				t.Errorf("the builds were %+v", builds)
			}
		})
	}
}

func TestAPoorIndexIsShownAndLeftAlone(t *testing.T) {
	for kind, cure := range map[indextype.Type]string{
		"":              "run: lancemaster index create lake/t vec --replace --recall 0.95",
		indextype.IVFPQ: "take its type and parameters out of the rule for lake/t, and give it --recall 0.95",
	} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			w.foreign(indextype.IVFPQ)
			rule := aiming(0, "vec")
			rule.Indexes[0].Type = kind
			w.keep(rule)
			w.expect(10*day, "replace t", 0)
			l := w.service.Overview().List(report.Query{Limit: 1})
			if want := "index vec_idx has recall 0.700; " + cure; !slices.Equal(l.Tables[0].Problems, []string{want}) {
				t.Errorf("the problems are %q", l.Tables[0].Problems)
			}
			if l.Summary.Wrong+l.Summary.LowRecall+len(w.service.Overview().LowRecall()) > 0 {
				t.Errorf("somebody is paged: %+v", l.Summary)
			}
		})
	}
}

func TestAnIndexThatOptimizeRuinsGetsNone(t *testing.T) {
	for _, target := range []float64{0, 0.6} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(30)
			w.ask(intake.Submission{Column: "vec", IndexType: "ivf_pq", Recall: target, Properties: map[string]string{"metric": "dot"}})
			w.ask(intake.Submission{Column: "id"})
			w.ask(intake.Submission{Column: "id", IndexName: "second"})
			w.keep(aiming(0))
			for step, wrong := range []int{0, 1, 1} { // 3 % of the rows are unindexed, then 6 %
				w.fill(1)
				w.wait(day)
				if s := w.service.Overview().List(report.Query{Limit: 1}).Summary; s.Late+s.Waiting > 0 || s.Wrong != wrong && target == 0 || s.Wrong > 0 && target != 0 {
					t.Errorf("with the target %g, at step %d the summary is %+v", target, step, s)
				}
			}
			if builds := w.builds(); target != 0 {
				if len(builds) != 1 || !builds[0].Goal.Choose || builds[0].Goal.Recall != target || builds[0].Properties()["metric"] != "dot" {
					t.Errorf("the builds were %+v", builds)
				}
				return
			}
			if told := undone(w.worst()); len(w.builds()) > 0 || !strings.HasSuffix(told, "lancemaster index create lake/t vec --replace --recall 0.95") {
				t.Errorf("a person is told %q", told)
			}
			optimized := map[string]int{}
			for _, r := range w.done {
				if r.Spec.Mutation == mutation.Optimize {
					optimized[r.Target.IndexName]++
				}
			}
			if !maps.Equal(optimized, map[string]int{"id_idx": 3, "second": 3}) {
				t.Errorf("the optimizes were %v", optimized)
			}
		})
	}
}

func TestAPreviewNamesWhatBlocksATable(t *testing.T) {
	play(t, func(w *world) {
		w.fill(20)
		w.foreign(indextype.IVFSQ)
		for says, loss := range map[string]inspect.Loss{
			"lancemaster repair lake/t":                                      {Files: 1, Example: "data/a.lance"},
			"rebuild it with: lancemaster index create lake/t vec --replace": {Indexes: []string{"vec_idx"}},
		} {
			w.loss = loss
			if p, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{aiming(0)}}); err != nil || len(p.Blocked) != 1 || !strings.Contains(p.Blocked[0].Error, says) {
				t.Errorf("got %+v, %v", p, err)
			}
		}
	})
}

func TestANewTargetLeadsToOneRebuild(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.foreign(indextype.IVFPQ)
		w.keep(aiming(0, "vec"))
		w.expect(day, "replace t", 0)
		w.keep(aiming(0.95, "vec"))
		w.expect(10*day, "replace t", 1)
		if v := w.show("t"); v.Health.Indexes[0].Type != indextype.IVFRQ || len(v.Problems)+len(v.Next) > 0 {
			t.Errorf("the table is %+v", v)
		}
	})
}

func TestAnImpossibleTargetMakesNoLoop(t *testing.T) {
	for _, kind := range []string{"create t", "replace t"} {
		play(t, func(w *world) {
			measuring(w)
			if w.fill(20); kind == "replace t" {
				w.foreign(indextype.IVFSQ)
			}
			w.keep(aiming(0.999, "vec"))
			w.expect(hour, kind, 1)
			for range 15 {
				w.write("t", 1000)
				w.expect(3*day, kind, 0)
				w.restart()
			}
			w.wait(hour)
			if l := w.service.Overview().List(report.Query{Limit: 1}); l.Summary.Wrong != 1 || l.Summary.Waiting != 0 || !strings.Contains(undone(l.Tables[0]), "half of the rows") {
				t.Errorf("a person is told %+v", l)
			}
			w.fill(5)
			w.expect(10*day, kind, 1)
			w.keep(aiming(0.995, "vec"))
			w.expect(10*day, kind, 1)
			w.keep(aiming(0.95, "vec"))
			if w.wait(hour); w.service.Overview().List(report.Query{Limit: 1}).Summary.Wrong != 0 {
				t.Errorf("with a target that can be met, a person is told %q", undone(w.worst()))
			}
		})
	}
}

// The worker may commit the best index that it finds for the default target.
func TestABuildBelowItsTargetIsNotRepeated(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).best = 0.9
		w.fill(20)
		w.keep(aiming(0, "vec"))
		w.wait(hour)
		if w.roll(10); len(w.builds()) != 1 || w.quality().Low == "" {
			t.Errorf("the builds were %+v, and the quality is %+v", w.builds(), w.quality())
		}
	})
}

func TestChecksKeepToTheirBudget(t *testing.T) {
	const rows, days = 50_000_000, 20
	play(t, func(w *world) {
		e := measuring(w)
		w.write("t", rows)
		w.keep(aiming(0, "vec"))
		for range 4 * days {
			w.wait(day / 4)
			w.write("t", rows)
			w.edit(func(d *lance.Dataset) { d.Fragments, d.Rows = d.Fragments[1:], rows })
		}
		if allowed := days * float64(job.CheckBudget) / (rows * vectorBytes); float64(e.checks) > allowed+1 || float64(e.checks) < allowed-2 {
			t.Errorf("%d checks, where the budget allows %.1f", e.checks, allowed)
		}
	})
}

func TestAnIndexIsNotCheckedBeforeItsBuildHasReported(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.reporting = 20 * time.Minute // so that a poll sees the index without its measurement
		w.fill(20)
		w.keep(aiming(0.95, "vec"))
		w.expect(day, "check t", 0)
		if _, measured := w.quality().Recall(); !measured {
			t.Errorf("the table is %+v", w.show("t"))
		}
	})
}

func TestACheckThatMeasuresNothingMakesNoLoop(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).mute = true
		w.fill(20)
		w.foreign(indextype.IVFSQ)
		w.keep(aiming(0.95, "vec"))
		w.expect(3*day-hour, "check t", 3)
	})
}

func TestAPersonsTargetLastsUntilTheyBuildAnotherIndex(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		for _, step := range []struct {
			asked intake.Submission
			want  float64
		}{
			{intake.Submission{Recall: 0.9}, 0.9},
			{intake.Submission{}, 0.9},
			{intake.Submission{Properties: map[string]string{"num_bits": "1"}}, 0},
			{intake.Submission{Recall: 0.8}, 0.8},
			{intake.Submission{IndexType: "ivf_sq"}, 0},
		} {
			step.asked.Mutation, step.asked.Column = mutation.Replace, "vec"
			if w.ask(step.asked); w.quality().Target != step.want {
				t.Errorf("after %+v the target is %v", step.asked, w.quality().Target)
			}
		}
	})
}

func TestAPersonsRebuildMustMeetTheTarget(t *testing.T) {
	dot := map[string]string{"metric": "dot"}
	for name, c := range map[string]struct {
		first, again intake.Submission
		rule         float64
		want         indextype.Goal
	}{
		"plain":            {first: intake.Submission{Recall: 0.97}, want: indextype.Goal{Recall: 0.97}},
		"by default":       {want: indextype.Goal{Recall: 0.95}},
		"of the rule":      {rule: 0.96, want: indextype.Goal{Recall: 0.96}},
		"the same metric":  {again: intake.Submission{Properties: map[string]string{"metric": "L2"}}, want: indextype.Goal{Recall: 0.95}},
		"another metric":   {intake.Submission{Recall: 0.97, MaxSize: 9}, intake.Submission{Properties: dot}, 0, indextype.Goal{Choose: true, Recall: 0.97, MaxSize: 9}},
		"of a named type":  {intake.Submission{Recall: 0.97, IndexType: "ivf_sq"}, intake.Submission{Properties: dot}, 0, indextype.Goal{Recall: 0.97}},
		"only a new bound": {intake.Submission{Recall: 0.97}, intake.Submission{MaxSize: 9}, 0, indextype.Goal{Choose: true, Recall: 0.97, MaxSize: 9}},
	} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			c.first.Column, c.again.Column, c.again.Mutation, c.want.Inherited = "vec", "vec", mutation.Replace, true
			if w.ask(c.first); c.rule != 0 {
				w.keep(aiming(c.rule, "vec"))
			}
			w.ask(c.again)
			i := slices.IndexFunc(w.done, func(r *job.Record) bool { return r.Spec.Mutation == mutation.Replace })
			if got, q := w.done[i].Spec.Goal, w.quality(); !reflect.DeepEqual(got, c.want) || q.Target != c.want.Recall || q.Current.Job < w.done[i].ID {
				t.Errorf("%s: the goal was %+v, and the quality is %+v", name, got, q)
			}
			if w.keep(aiming(0, "vec")); c.rule != 0 && w.quality().Target != indextype.DefaultRecall {
				t.Errorf("the target of a rule has outlasted it: %+v", w.quality())
			}
			named := intake.Submission{Actor: "ann", Table: "lake/t", Mutation: mutation.Replace, Column: "vec", IndexType: "ivf_pq", DryRun: true}
			if out, err := w.submit(w.t.Context(), named); err != nil || out.Job.Spec.Goal.Binding() || !strings.Contains(out.Detail, "need not meet") {
				t.Errorf("%s: with a type got %+v, %v", name, out, err)
			}
		})
	}
}

func TestAnExactIndexStaysHoweverSlowItGets(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		e.set = []string{"num_partitions=1", "target_partition_size=1073741824"}
		e.times = func(m job.Measurement) (float64, float64) { return 1 + float64(m.Rows)/1000, float64(m.Rows) / 500 }
		w.keep(aiming(0, "vec"))
		for range 120 {
			w.write("t", 1000)
			w.wait(2 * hour)
		}
		if builds := w.builds(); len(builds) != 1 || w.quality().Current.Type != string(indextype.IVFFlat) {
			t.Errorf("the builds were %+v", builds)
		}
	})
}

func TestAnExactIndexIsCheckedOnceAfterAnOldApplicationsOptimize(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).set = []string{"num_partitions=1", "target_partition_size=1073741824"}
		w.write("t", 100_000)
		w.keep(aiming(0, "vec"))
		w.wait(day)
		w.write("t", 10)
		w.wait(day)
		w.expect(0, "check t", 0)

		w.write("t", 10)
		w.edit(func(d *lance.Dataset) { w.history.Split = d.Version })

		w.expect(2*day, "check t", 1)
	})
}

func TestAnOldApplicationsOptimizeIsNoticedWithoutOtherWork(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).set = []string{"num_partitions=1", "target_partition_size=1073741824"}
		w.write("t", 100_000)
		w.keep(aiming(0, "vec"))
		w.wait(day)

		w.edit(func(d *lance.Dataset) { // its segment keeps the version of the one that it replaces
			d.Writer = readers.Lance(3, 0)
			d.Indexes = slices.Clone(d.Indexes)
			d.Indexes[0].UUID = "merged"
			w.history.Split = d.Version + 1
		})

		w.expect(hour, "check t", 1)
	})
}

func TestAChosenIndexIsChosenAgainAfterAnOverwrite(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(1)
		w.ask(intake.Submission{Column: "vec", IndexName: "mine", Recall: 0.9, Properties: map[string]string{"metric": "dot"}})
		w.keep(aiming(0, "vec"))
		w.wait(day)
		w.edit(func(d *lance.Dataset) { d.Indexes = nil })
		w.wait(day)
		builds := w.builds()
		if len(builds) != 1 || !reflect.DeepEqual(builds[0].Goal, indextype.Goal{Choose: true, Recall: 0.9}) || builds[0].Properties()["metric"] != "dot" {
			t.Errorf("the builds were %+v", builds)
		}
		if q := w.show("t").QualityOf("mine"); q.Target != 0.9 || q.Current == nil {
			t.Errorf("the quality is %+v", q)
		}
	})
}

func TestWhatOnlyVectorsTakeIsLeftOutForOtherColumns(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(1)
		rule := aiming(0.9, "id")
		rule.Indexes[0].MaxSize, rule.Indexes[0].Set = 1e6, []string{"metric=cosine"}
		w.keep(rule)
		if w.wait(day); len(w.builds()) != 1 || w.builds()[0].Goal.Binding() || undone(w.worst()) != "" {
			t.Errorf("the builds were %+v, and a person is told %q", w.builds(), undone(w.worst()))
		}
	})
}

func TestAWrongIndexIsRebuiltOnce(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		w.fill(20)
		w.foreign(indextype.IVFSQ)
		e.wrong = "a row is found twice"
		rule := aiming(0)
		rule.Never = append(rule.Never, "REPLACE")
		w.keep(rule)
		w.expect(day, "replace t", 0)
		if l := w.service.Overview().List(report.Query{Limit: 1}); l.Summary.Wrong != 1 || !slices.Equal(l.Tables[0].Problems, []string{"index vec_idx gives wrong rows: a row is found twice"}) {
			t.Errorf("a person is told %+v", l)
		}
		w.keep(aiming(0))
		w.wait(hour)
		if w.roll(20); len(w.builds()) != 1 || !strings.Contains(undone(w.worst()), "wrong again") {
			t.Errorf("the builds were %+v, and a person is told %q", w.builds(), undone(w.worst()))
		}
	})
}

func TestACallersQueriesSteerNothing(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).own = 0.5
		w.fill(20)
		w.keep(aiming(0.95, "vec"))
		w.wait(hour)
		w.ask(intake.Submission{Mutation: mutation.Check, Queries: [][]float32{make([]float32, 32)}})
		w.expect(day, "replace t", 0)
		if q := w.quality(); *q.Current.Recall != 0.98 || *q.OwnQueries.Recall != 0.5 || q.Low != "" {
			t.Errorf("the quality is %+v", q)
		}
	})
}

func TestAMeasurementEndsWithItsIndex(t *testing.T) {
	long.Test(t)
	for _, kind := range []indextype.Type{indextype.IVFRQ, indextype.IVFPQ} {
		for _, ruled := range []bool{false, true} {
			play(t, func(w *world) {
				measuring(w)
				w.fill(20)
				if w.ask(intake.Submission{Column: "vec", Recall: 0.9}); ruled {
					w.keep(aiming(0))
				}
				w.wait(90 * day)
				w.must(job.RemoveResolved{Header: w.head(job.ActorSystem), Before: times.MillisOf(time.Now()), Limit: 100})
				w.write("t", 10)
				w.ask(intake.Submission{Mutation: mutation.Optimize})
				if q := w.quality(); q.Current == nil || q.Target != 0.9 {
					t.Errorf("after an optimize the quality is %+v", q)
				}
				w.foreign(kind)
				if q := w.quality(); q.Current != nil || len(q.History) == 0 || (q.Target == 0) != (kind == indextype.IVFPQ) {
					t.Errorf("after somebody else has built an %s the quality is %+v", kind, q)
				}
				if w.wait(40 * day); (w.quality().Current != nil) != ruled || (len(w.state.TableRecords()) > 0) != ruled || len(w.builds()) > 0 {
					t.Errorf("later the quality of the %s is %+v, after the builds %+v", kind, w.quality(), w.builds())
				}
			})
		}
	}
}

// Where nothing is measured, the share of new rows decides, and nothing alarms.
func TestWithoutChecksNewRowsDecide(t *testing.T) {
	for _, how := range []string{"never", "no worker for it"} {
		play(t, func(w *world) {
			rule := aiming(0, "vec")
			if how == "never" {
				measuring(w)
				rule.Never = append(rule.Never, "CHECK")
			}
			w.keep(rule)
			for range 4 {
				w.fill(5)
				w.wait(day)
			}
			if s, jobs := w.service.Overview().List(report.Query{Limit: 1}).Summary, w.jobs(); jobs["check t"] > 0 || jobs["replace t"] != 2 || s.Wrong+s.Waiting > 0 {
				t.Errorf("with %s the jobs were %v, and the summary is %+v", how, jobs, s)
			}
		})
	}
}

func TestAnEmptyTableLacksOneRow(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.write("t", 0)
		_, err := w.submit(w.t.Context(), intake.Submission{Actor: "ann", Table: "lake/t", Column: "vec"})
		if err == nil || !strings.Contains(err.Error(), "needs at least one") {
			t.Errorf("got %v", err)
		}
		if w.keep(aiming(0, "vec")); !strings.Contains(w.show("t").Next[0].Waits, "until the table has 1000 rows") {
			t.Errorf("next is %+v", w.show("t").Next)
		}
	})
}
