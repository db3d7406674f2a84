package upkeep

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// buildingBTrees has a worker that builds a BTREE on id, unless it is told to guard the keys.
func (w *world) buildingBTrees() {
	w.said = job.OutcomeNothingToDo
	w.outcome = func(r *job.Record) (job.ResultCode, job.Work) {
		if r.Spec.Mutation == mutation.Create && r.Spec.GuardsKeys {
			return job.CodeNativeNotFound, job.Work{}
		}
		if r.Spec.Mutation == mutation.Drop {
			w.edit(func(d *lance.Dataset) { d.Indexes = nil })
		}
		return job.CodeNativeOK, job.Work{}
	}
	w.amend = func(r *job.Record, end *job.Complete) {
		if r.Spec.Mutation.Builds() && !r.Spec.GuardsKeys {
			end.Measurements = []job.Measurement{{Index: "id_idx", Column: "id", Type: "BTREE"}}
		}
	}
}

func TestARuleDropsOnlyTheKeyIndexThatItHasBuiltByItself(t *testing.T) {
	learned := learnedRule(key)
	named := learnedRule(key)
	named.Indexes = []rule.Index{{Column: "id"}}
	protected := learnedRule(key)
	protected.Never = []string{"REPLACE"}
	learn := func(w *world) { w.keep(learned) }
	for name, c := range map[string]struct {
		build, later func(*world)
		dropped      bool
	}{
		"its own":            {learn, learn, true},
		"a person's":         {func(w *world) { w.ask(intake.Submission{Mutation: mutation.Create, Column: "id"}) }, learn, false},
		"that a rule named":  {func(w *world) { w.keep(named) }, learn, false},
		"that is named now":  {learn, func(w *world) { w.keep(named) }, false},
		"with never replace": {learn, func(w *world) { w.keep(protected) }, false},
		"that a person has rebuilt": {
			learn, func(w *world) { w.ask(intake.Submission{Mutation: mutation.Replace, Column: "id"}) }, false,
		},
		"that the application has rebuilt": {
			learn, func(w *world) {
				w.locked(func() { w.history.Rebuilt = map[string]times.Millis{"id_idx": times.MillisOf(time.Now())} })
			}, false,
		},
	} {
		play(t, func(w *world) {
			w.largeTable(readers.CurrentLance)
			w.buildingBTrees()
			c.build(w)
			w.wait(day)
			c.later(w)
			w.wait(day)

			w.writtenBy(readers.Lance(14, 0))
			w.write("t", 10)
			w.wait(2 * day)

			isDrop := func(r *job.Record) bool { return r.Spec.Mutation == mutation.Drop }
			if indexes := w.show("t").Health.Indexes; slices.ContainsFunc(w.done, isDrop) != c.dropped || (len(indexes) == 0) != c.dropped {
				t.Errorf("%s: the indexes are %+v", name, indexes)
			}
			shown := w.show("t")
			asksForDrop := shown.Condition == report.Attention && strings.Contains(shown.Trouble(), "index drop lake/t id_idx")
			if left := !c.dropped && name != "that is named now"; asksForDrop != left {
				t.Errorf("%s: the table is %s: %s", name, shown.Condition, shown.Trouble())
			}
		})
	}
}

func TestKeysAreGuardedUnlessTheApplicationIsKnownToBeCurrent(t *testing.T) {
	for writer, want := range map[readers.LanceVersion]bool{0: true, readers.Lance(14, 0): true, readers.CurrentLance: false} {
		play(t, func(w *world) {
			w.largeTable(writer)
			if writer == 0 {
				w.locked(func() { w.history.Writers = nil })
			}
			w.buildingBTrees()
			w.keep(learnedRule(key))

			w.wait(day)

			if built := len(w.show("t").Health.Indexes) > 0; built == want {
				t.Errorf("with the writer %d, a BTREE is built: %t", writer, built)
			}
		})
	}
}

func TestABloomFilterBecomesABTreeOnceALogProvesWholeRows(t *testing.T) {
	whole := func() usage.Upserts {
		now := time.Now().UnixMilli()
		return usage.Upserts{Whole: indextype.WholeUpserts{First: now, Last: now, Count: 1}}
	}
	partial := func() usage.Upserts {
		return usage.Upserts{Partial: []indextype.PartialUpserts{{Key: []string{"id"}, Last: time.Now().UnixMilli()}}}
	}
	for name, c := range map[string]struct {
		logged []func() usage.Upserts
		passes bool
		want   []string
	}{
		"no log":                  {nil, true, []string{"BLOOMFILTER"}},
		"whole rows":              {[]func() usage.Upserts{whole, whole}, true, []string{"BLOOMFILTER", "BTREE"}},
		"some columns, too":       {[]func() usage.Upserts{partial, whole}, true, []string{"BLOOMFILTER"}},
		"the trial fails":         {[]func() usage.Upserts{whole, whole}, false, []string{"BLOOMFILTER", "BLOOMFILTER"}},
		"some columns for a week": {slices.Repeat([]func() usage.Upserts{partial}, 10), false, []string{"BLOOMFILTER", "BLOOMFILTER"}},
		"and a week later":        {slices.Repeat([]func() usage.Upserts{whole}, 10), false, []string{"BLOOMFILTER", "BLOOMFILTER", "BLOOMFILTER"}},
	} {
		play(t, func(w *world) {
			w.largeTable(readers.CurrentLance)
			var built []string
			w.amend = func(r *job.Record, end *job.Complete) {
				if !r.Spec.Mutation.Builds() {
					return
				}
				kind := indextype.BloomFilter
				if r.Spec.Goal.Calls.Whole.Count > 0 && c.passes {
					kind = indextype.BTree
				}
				built = append(built, string(kind))
				w.tables["s3://lake/t.lance"].Indexes[0].Type = kind
				end.Measurements = []job.Measurement{{Index: "id_idx", Column: "id", Type: string(kind)}}
			}
			w.keep(learnedRule(key))
			w.wait(day)

			for _, upserts := range c.logged {
				w.observe(usage.Seen{Upserts: upserts()})
				w.wait(day)
			}

			if !slices.Equal(built, c.want) {
				t.Errorf("%s: got %q, want %q", name, built, c.want)
			}
		})
	}
}

// weighingUpserts has checks find that upserts write more through id_idx, while slows says so. It follows buildingBTrees.
func (w *world) weighingUpserts(slows func() bool) {
	builds := w.amend
	w.amend = func(r *job.Record, end *job.Complete) {
		if builds != nil {
			builds(r, end)
		}
		if r.Spec.Mutation != mutation.Check {
			return
		}
		end.Measurements = []job.Measurement{{Index: "id_idx", Column: "id", Type: "BTREE"}}
		if slows() {
			end.Measurements[0].Remarks = reason.Remarks{{Code: reason.IndexSlowsWrites, Parts: reason.Parts{Detail: "128 MB in place of 10 kB"}}}
		}
	}
}

// rewriteColumns is an upsert of some columns through id_idx.
func (w *world) rewriteColumns() {
	w.edit(func(d *lance.Dataset) {
		d.DeadColumns = true
		w.history.Rewrite = inspect.ColumnRewrite{
			Version: d.Version + 1, At: times.MillisOf(time.Now()), Writer: readers.CurrentLance, Indexes: []string{"id_idx"},
		}
	})
}

func (w *world) count(kind mutation.Kind) int {
	return len(slices.DeleteFunc(slices.Clone(w.done), func(r *job.Record) bool { return r.Spec.Mutation != kind }))
}

func TestARuleDropsItsOwnIndexOnceWhenItSlowsUpserts(t *testing.T) {
	named := learnedRule(key)
	named.Indexes = []rule.Index{{Column: "id"}}
	for name, c := range map[string]struct {
		rule  rule.Rule
		slows bool
		drops int
	}{"learned": {learnedRule(key), true, 1}, "named": {named, true, 0}, "a backfill that needs it": {learnedRule(key), false, 0}} {
		play(t, func(w *world) {
			w.largeTable(readers.CurrentLance)
			w.buildingBTrees()
			w.weighingUpserts(func() bool { return c.slows })
			w.keep(c.rule)
			w.wait(day)

			w.rewriteColumns()
			w.wait(3 * day)

			if w.count(mutation.Drop) != c.drops || w.count(mutation.Check) != 1 || len(w.builds()) != 1+c.drops {
				t.Errorf("%s: the jobs are %v", name, w.jobs())
			}
			if shown := w.show("t"); (shown.Condition == report.Attention) != (name == "named") {
				t.Errorf("%s: the table is %s: %s", name, shown.Condition, shown.Trouble())
			}
		})
	}
}
