package idle

import (
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// The names of the totals that are no plain numbers of a summary.
const (
	conditionPrefix, troublePrefix, delayPrefix, lacksPrefix = "condition/", "trouble/", "delay/", "lacks/"

	incompleteCount = "incomplete"
	waitingCount    = "waiting"
	fragmentsCount  = "fragments" // that compactions would save
	unplannedCount  = "unplanned" // tables whose own retention is not known
)

// plainTotals returns the numbers of a summary that simply add up, by their names.
func plainTotals(s *report.Summary) (counts map[string]*int, sizes map[string]*int64) {
	counts = map[string]*int{
		"late": &s.Late, unreadableCount: &s.Unreadable, "wrong": &s.Wrong, "low_recall": &s.LowRecall, "unread": &s.Unread,
		Warned: &s.AllWarnings, Delayed: &s.AllDelays,
	}
	return counts, map[string]*int64{"rows": &s.Rows, "bytes": &s.Bytes, "stored": &s.Stored, reclaimableCount: &s.Reclaimable, "kept": &s.Kept}
}

const reclaimableCount, unreadableCount = "reclaimable", "unreadable"

// countsOf returns a table's share of the totals. own is the summary of this table alone.
func countsOf(t *visit.Table, own *report.Summary) inventory.Counts {
	var list []inventory.Count
	add := func(name string, n int) { list = append(list, inventory.Count{Name: name, N: int64(n)}) }
	counts, sizes := plainTotals(own)
	for name, n := range counts {
		add(name, *n)
	}
	for name, n := range sizes {
		list = append(list, inventory.Count{Name: name, N: *n})
	}
	for c, n := range own.Conditions {
		add(WithCondition(c), n)
	}
	for code, n := range own.Troubled {
		add(WithTrouble(code), n)
	}
	for code, n := range own.Delayed {
		add(delayPrefix+string(code), n)
	}
	for _, column := range t.Cache.Mismatch.Lacks {
		add(safetext.Cut(lacksPrefix+column, safetext.MaxName), 1)
	}
	if own.Incomplete {
		add(incompleteCount, 1)
	}
	if t.AwaitsRetention() {
		add(unplannedCount, 1)
	}
	add(fragmentsCount, t.Outlook.Forgone.Fragments)
	return inventory.Counts(nil).Plus(list, 1)
}

// AddTo adds the group's totals to a summary. The lists of that get nothing.
func (g *Group) AddTo(s *report.Summary) {
	s.Tables += int(g.Tables)
	s.Waiting += int(g.Counts.Of(waitingCount))
	s.Incomplete = s.Incomplete || g.Counts.Of(incompleteCount) > 0
	counts, sizes := plainTotals(s)
	for name, n := range counts {
		*n += int(g.Counts.Of(name))
	}
	for name, n := range sizes {
		*n += g.Counts.Of(name)
	}
	addPrefixed(&s.Conditions, g.Counts, conditionPrefix)
	addPrefixed(&s.Troubled, g.Counts, troublePrefix)
	addPrefixed(&s.Delayed, g.Counts, delayPrefix)
}

func addPrefixed[K ~string](sums *map[K]int, counts inventory.Counts, prefix string) {
	for _, c := range counts {
		key, found := strings.CutPrefix(c.Name, prefix)
		if !found {
			continue
		}
		if *sums == nil {
			*sums = map[K]int{}
		}
		(*sums)[K(key)] += int(c.N)
	}
}

// Lacks counts the tables that lack each column which the rule names.
func (g *Group) Lacks() (tables map[string]int) {
	addPrefixed(&tables, g.Counts, lacksPrefix)
	return tables
}

// Forgone returns what a retention would bring the tables. That is not known while some are still to be read.
func (g *Group) Forgone() (fragments int, reclaimable int64, known bool) {
	return int(g.Counts.Of(fragmentsCount)), g.Counts.Of(reclaimableCount), g.Counts.Of(unplannedCount) == 0
}
