package upkeep

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
)

// mixedFleet has tables in all conditions.
func (w *world) mixedFleet() {
	measuring(w)
	w.quietTables(18)
	for n := range 6 {
		for range 40 + n {
			w.write(fmt.Sprint("small/", n), 1000)
		}
		w.write(fmt.Sprint("misfit/", n), 1000*int64(n+1))
		w.write(fmt.Sprint("typo/", n), 500)
		w.write(fmt.Sprint("bare/", n), 200_000)
		w.write(nameOf(n), 7000*int64(n+1))
	}
	w.keepAsItIs(rule.Rule{Tables: "lake/**"})
	w.keepAsItIs(rule.Rule{Tables: "lake/t000*", Never: []string{"OPTIMIZE"}})
	w.keepAsItIs(rule.Rule{Tables: "lake/misfit/*", Indexes: misfit})
	w.keepAsItIs(rule.Rule{Tables: "lake/typo/*", Indexes: []rule.Index{{Column: "vce"}}})
	w.wait(3 * time.Hour)
}

// answers returns what people are told, without the times of polls.
func (w *world) answers(q report.Query) string {
	l := w.service.Overview().List(q)
	s := &l.Summary
	s.Looks, s.Requests = 0, report.Requests{}
	lines := []string{fmt.Sprint(s.Delayed, s.Worst, s.AllWarnings, s.AllDelays, len(s.Recalls), w.service.Overview().RetentionAdvice(q.Scope))}
	for _, trouble := range s.Troubles {
		lines = append(lines, trouble.Subject()+" "+trouble.Line())
	}
	encoded, err := json.Marshal(l, json.Deterministic(true), jsontext.Multiline(true))
	if err != nil {
		w.t.Fatal(err)
	}
	return regexp.MustCompile(`"(at|looked_at|next_look_at|seen_at)": "[^"]*"`).ReplaceAllString(strings.Join(lines, "\n")+string(encoded), "")
}

func TestAnswersAreTheSameFromMemoryAndFromTheInventory(t *testing.T) {
	var queries []report.Query
	for _, scope := range []rule.Scope{"", "lake/**", "lake/misfit/*", "lake/t001*", "lake/*/1", "other/*"} {
		queries = append(queries, report.Query{Scope: scope, Limit: 100}, report.Query{Scope: scope, Sort: "name", Offset: 2, Limit: 3})
	}
	for _, sort := range report.Sorts {
		queries = append(queries, report.Query{Sort: sort, Offset: 5, Limit: 9}, report.Query{Sort: sort, Descending: true, Limit: 7}, report.Query{Sort: sort, Search: "/3", Limit: 2})
	}
	for _, c := range report.Conditions {
		queries = append(queries, report.Query{Condition: c, Offset: 1, Limit: 4}, report.Query{Condition: c, Sort: "name", Limit: 4})
	}
	play(t, func(w *world) {
		w.mixedFleet()
		var want []string
		for _, q := range queries {
			want = append(want, w.answers(q))
		}
		if s := w.service.Overview().Summary(""); len(s.Conditions) < 3 || len(s.Recalls) == 0 || len(s.Worst) == 0 {
			t.Fatalf("the fleet is too plain: %+v", s)
		}
		w.limits = tracker.Limits{} // no table is loaded
		w.restart()
		w.wait(0)
		for i, q := range queries {
			got, expected := strings.Split(w.answers(q), "\n"), strings.Split(want[i], "\n")
			for at := range min(len(got), len(expected)) {
				if got[at] != expected[at] {
					w.t.Fatalf("%+v: line %d is\n%s\nand not\n%s", q, at, got[at], expected[at])
				}
			}
		}
		if w.inMemory() > 0 {
			t.Errorf("%d tables are in memory", w.inMemory())
		}
	})
}

func TestAPreviewOfALargeFleetIsASampleThatSaysSo(t *testing.T) {
	play(t, func(w *world) {
		w.quietTables(2500)
		all := rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "vce"}}}
		plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{all}})
		if err != nil || w.lists != 1 || w.reads != 100 || plan.Tables != 100 || !reflect.DeepEqual(plan.Sample, &report.PlanSample{Listed: 1000, More: true}) {
			t.Errorf("after %d listings and %d readings the sample is %+v of %d tables, %v", w.lists, w.reads, plan.Sample, plan.Tables, err)
		}
		if !strings.Contains(plan.Warnings[0], "a sample of 100 of more than 1000") || len(plan.Unknown) > 0 {
			t.Errorf("it warns of %q, and is certain of %v", plan.Warnings, plan.Unknown)
		}
		for name, ask := range map[string]preview.Request{"a confirmation": {CatchUp: true, Confirm: true}, "a prune": {Prune: true}} {
			ask.Rules = []rule.Rule{all}
			if plan, err := w.service.Plan(w.t.Context(), ask); err != nil || plan.Sample != nil || plan.Tables != 2500 {
				t.Errorf("%s has read %d tables, %v", name, plan.Tables, err)
			}
		}
	})
}

func TestAPreviewFindsTheTablesOfANarrowRule(t *testing.T) {
	play(t, func(w *world) {
		w.quietTables(1400)
		w.keepAsItIs(rule.Rule{Tables: "lake/**", Never: []string{"CLEANUP"}})
		plan := func(rules ...rule.Rule) report.Plan {
			plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: rules})
			if err != nil {
				t.Fatal(err)
			}
			return plan
		}
		late := rule.Rule{Tables: "lake/t13*", KeepVersions: rule.UsualRetention}
		if got := plan(late); got.Tables != 100 || got.Sample != nil || len(got.Lost) == 0 {
			t.Errorf("%d tables lose %v", got.Tables, got.Lost)
		}
		got := plan(late, rule.Rule{Tables: "lake/t00*", Never: []string{"CLEANUP"}}) // the first page has enough for a sample
		if !slices.ContainsFunc(got.Warnings, func(s string) bool {
			return strings.Contains(s, "not listed may lose") && strings.HasSuffix(s, "never cleanup")
		}) {
			t.Errorf("it warns of %q", got.Warnings)
		}
	})
}

func TestANewRuleInheritsWhatTablesThatWereNotListedCouldLose(t *testing.T) {
	play(t, func(w *world) {
		w.quietTables(30)
		w.keepAsItIs(rule.Rule{Tables: "lake/*9", Never: []string{"COMPACT"}})
		for page, want := range map[int][]string{1000: nil, 5: {"lake/*9"}} {
			w.locked(func() { w.page = page })
			got, err := w.service.Overridden(w.t.Context(), rule.Rule{Tables: "lake/t003*"}, true)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("with pages of %d it overrides %q, %v", page, got, err)
			}
		}
	})
}
