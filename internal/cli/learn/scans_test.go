package learn

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

func TestOnlyScansThatGoOnGetAnOrderToRestart(t *testing.T) {
	at := func(q planlog.Query, last times.Millis) planlog.Query {
		q.LastAt = last
		return q
	}
	withRange := scan("l2")
	withRange.Range = true
	for name, c := range map[string]struct {
		queries      []planlog.Query
		ended        bool
		past, orders int
	}{
		"the index is in use":       {[]planlog.Query{at(scan("l2"), 20), at(withRange, 21), at(indexed("l2"), 30)}, false, 2, 0},
		"it was built afterwards":   {[]planlog.Query{at(scan("l2"), 5)}, false, 1, 0},
		"one process still scans":   {[]planlog.Query{at(indexed("l2"), 30), at(scan("l2"), 40), at(withRange, 41)}, false, 0, 1},
		"the application has ended": {[]planlog.Query{at(scan("l2"), 40)}, true, 0, 0},
	} {
		table := newTable(0)
		table.indexes[0].CreatedAt = 10
		table.Ended = c.ended
		table.AddQueries(c.queries...)

		table.Explain(&rule.Rule{}, nil)

		past, said := 0, strings.Join(table.Notes, "\n")
		for _, call := range table.Calls {
			if call.IsPast() {
				past++
			}
			for _, s := range call.Scans {
				said += s.Why
			}
		}
		if past != c.past || strings.Count(said, "restart") != c.orders {
			t.Errorf("%s: %d calls are past, and it says: %s", name, past, said)
		}
	}
}

func TestAPlannedIndexIsAnnouncedWithItsMetric(t *testing.T) {
	table := newTable(0)
	table.indexes = nil
	r := rule.Rule{Learned: table.AddQueries(scan("cosine")).Learned}

	table.Explain(&r, []planner.Task{{Index: "vector_idx", Column: "vector", Metric: "cosine", MetricSource: indextype.MetricOfQueries}})

	if why := table.Calls[0].Scans[0].Why; why != "vector_idx will be built, for the metric cosine" || len(table.Notes) != 1 || !strings.Contains(table.Notes[0], "will return cosine") {
		t.Errorf("it scans since %q, with the notes %q", why, table.Notes)
	}
}

func TestAPlannedIndexIsNotPromisedToSearchesOfAnotherMetric(t *testing.T) {
	table := newTable(0)
	table.indexes = nil
	r := rule.Rule{Learned: table.AddQueries(scan("cosine")).Learned}

	table.Explain(&r, []planner.Task{{Index: "vector_idx", Column: "vector", Metric: "dot"}})

	if why := table.Calls[0].Scans[0].Why; why != "vector_idx will be built, for the metric dot, so these searches will still scan" {
		t.Errorf("it scans since %q", why)
	}
}
