package transition_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

type observedState struct {
	*jobtest.State
	t *testing.T
}

var (
	byLearn = job.Header{At: 1000, Actor: "learn"}
	cosine  = []rule.Use{{Column: "v", Metrics: []string{"cosine"}}}
	wide    = rule.Rule{Tables: "k/**", KeepVersions: times.Duration(2 * times.Day)}
)

func newObservedState(t *testing.T, level int32) observedState {
	t.Helper()
	s := observedState{jobtest.FormedAt(level), t}
	for _, name := range []string{"k", "other"} {
		c := catalog.Catalog{Name: name, Root: "s3://" + name + "-bucket/db", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}
		c.NormalizeStore(s.Catalogs())
		s.must(job.PutCatalog{Header: byLearn, Catalog: c})
	}
	return s
}

func (s observedState) must(c job.Command) job.Change {
	s.t.Helper()
	change, refusal := s.Apply(c)
	if refusal != nil {
		s.t.Fatal(refusal)
	}
	return change
}

func (s observedState) change(c job.ChangeRules) job.Change {
	s.t.Helper()
	c.Header = byLearn
	c, _, _ = transition.PrepareRules(c, s.Live)
	return s.must(c)
}

func (s observedState) put(rules ...rule.Rule) job.Change {
	return s.change(job.ChangeRules{Put: rules})
}

func (s observedState) observe(table, id string) {
	seen := usage.Seen{Learned: cosine, Calls: []usage.Call{{Kind: usage.Search, Count: 5}}}
	s.must(job.Observe{Header: byLearn, Reports: []usage.Report{{Seen: seen, Table: table, ID: id}}, Adopt: []string{table}})
}

// lists expects each rule with its retention, with + if it has learned, and with ? if it is implied.
func (s observedState) lists(want string) {
	s.t.Helper()
	var got []string
	shown := s.Observed().Shown(s.Rules())
	for _, r := range shown {
		got = append(got, r.Tables+" "+strings.Replace(r.Keeps().InDays(), " days", "d", 1)+strings.Repeat("+", len(r.Learned))+map[bool]string{true: "?"}[r.IsImplied()])
	}
	if strings.Join(got, ", ") != want {
		s.t.Fatalf("the rules are %q, want %s", got, want)
	}
	if change := s.put(shown...); !change.Answer.Existing {
		s.t.Fatalf("applying that list changes %+v", change)
	}
}

func TestObservationsStandBesideTheRules(t *testing.T) {
	s := newObservedState(t, usage.Level)
	s.observe("k/a", "1")
	s.observe("k/a*", "1")
	s.lists(`k/a 7d+?, k/a\* 7d+?`)
	s.put(wide)
	s.lists(`k/** 2d, k/a 2d+?, k/a\* 2d+?`)
	s.change(job.ChangeRules{Remove: []string{`k/a\*`}})
	s.put(rule.Rule{Tables: "k/a"})
	s.lists("k/** 2d, k/a 7d+")
	s.change(job.ChangeRules{Remove: []string{"k/a"}})
	s.lists("k/** 2d, k/a 2d+?")
	s.change(job.ChangeRules{Remove: []string{"k/**"}})
	s.observe("k/a", "2")
	s.observe("k/a", "1")
	s.lists("")
	if got := s.Observed().Of("k/a").Calls[0].Count; got != 10 {
		t.Errorf("two reports of 5 calls, and a repeat, make %d", got)
	}
	s.put(rule.Rule{Tables: "k/a", Learned: []rule.Use{}})
	s.lists("k/a 7d")

	s.put(rule.Rule{Tables: "other/**"})
	s.observe("other/a", "1")
	s.change(job.ChangeRules{Remove: []string{"other/**"}})
	s.must(job.RemoveCatalog{Header: byLearn, Catalog: "other"})
	if len(s.Observed()) > 0 {
		t.Error("observations outlast their catalog")
	}
}

func TestOnlyAnEditedCopyBecomesARule(t *testing.T) {
	s := newObservedState(t, usage.Level)
	s.put(wide)
	for _, table := range []string{"k/a", "k/b", "k/c"} {
		s.observe(table, "1")
	}
	file := s.Observed().Shown(s.Rules())
	file[0].KeepVersions *= 10
	file[2].KeepVersions *= 2
	file[3].Implied = ""
	for range 2 {
		s.put(file...)
		s.lists("k/** 20d, k/a 20d+?, k/b 4d+, k/c 2d+")
	}
}

func TestLearnedCopiesAreMigrated(t *testing.T) {
	s := newObservedState(t, usage.Level-1)
	s.put(wide, rule.Rule{Tables: "k/copy", KeepVersions: wide.KeepVersions, Learned: cosine}, rule.Rule{Tables: "k/own", Learned: cosine},
		rule.Rule{Tables: "k/t*", Learned: cosine}, rule.Rule{Tables: "other/alone", Learned: cosine})
	s.put(rule.Rule{Tables: "k/own"})
	s.lists("k/** 2d, k/copy 2d+, k/own 7d+, k/t* 7d+, other/alone 7d+")

	s.must(job.RaiseLevel{Header: byLearn, Level: usage.Level, Defaults: settings.LevelDefaults(usage.Level-1, usage.Level)})

	s.lists("k/** 2d, k/copy 2d+?, k/own 7d+, k/t* 7d+, other/alone 7d+?")
	s.change(job.ChangeRules{Remove: []string{"k/**"}})
	s.lists("k/own 7d+, k/t* 7d+, other/alone 7d+?")
}
