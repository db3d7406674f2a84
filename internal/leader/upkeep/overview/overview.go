// Package overview answers the questions about tables: totals, lists, troubles and gains. It works on snapshots of the
// tracker and holds no lock meanwhile. Of the tables that are not in memory it takes running totals and the heads of sorted
// lists, so the usual answers cost the same for any number of them. Package report has the types.
package overview

import (
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/unwatched"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// Overview answers for one term.
type Overview struct {
	env       *visit.Env
	term      *background.Group
	tracker   *tracker.Tracker
	discovery *discovery.Discovery
	unwatched *unwatched.Keeper

	census   memo[census]
	verdicts atomic.Pointer[map[string]gainsVerdict] // by URI; the map is replaced, never changed

	mu    sync.Mutex
	gains map[rule.Scope]*memo[report.Gains]
}

// New returns one that reads what the other parts know.
func New(env *visit.Env, term *background.Group, k *tracker.Tracker, d *discovery.Discovery, u *unwatched.Keeper) *Overview {
	return &Overview{env: env, term: term, tracker: k, discovery: d, unwatched: u, gains: map[rule.Scope]*memo[report.Gains]{}}
}

// mostRestored bounds the tables that are taken from the inventory one by one, for a caller who may see a part of a large fleet.
const mostRestored = 10_000

// selection is the tables of a snapshot that a caller may see.
type selection struct {
	*tracker.Snapshot
	scope rule.Scope
	// groups are those of the inventory that lie wholly in the scope, so that their totals hold. split says that others do in part.
	groups []idle.Group
	split  bool
	// tables are all others. cut says that some are missing.
	tables []tracker.Table
	cut    bool
}

func selectFrom(snap *tracker.Snapshot, scope rule.Scope) *selection {
	s := &selection{Snapshot: snap, scope: scope, tables: snap.Tables}
	for _, g := range snap.Idle.Groups {
		switch {
		case scope == "", string(scope) == g.Catalog+"/**", string(scope) == g.Rule:
			s.groups = append(s.groups, g)
		case scope.Meets(g.Rule):
			s.split = true
		}
	}
	if scope != "" {
		s.tables = slices.DeleteFunc(slices.Clone(snap.Tables), func(t tracker.Table) bool { return !scope.Has(t.Name) })
	}
	if s.split {
		s.groups = nil
		s.restore()
	}
	return s
}

func (s *selection) restore() {
	restored := 0
	for row := range s.idleRows() {
		if restored++; restored > mostRestored {
			s.cut = true
			return
		}
		if t, found := s.Table(row.Locator); found {
			s.tables = append(s.tables, t)
		}
	}
}

// idleRows yields those of the scope's tables that are not in memory, by name.
func (s *selection) idleRows() iter.Seq[report.Row] {
	return func(yield func(report.Row) bool) {
		for p := range s.Idle.List(inventory.ByName, rule.Spelled(string(s.scope))) {
			if s.scope.Has(p.Name()) && !yield(idle.RowOf(p)) {
				return
			}
		}
	}
}

// worst returns the first tables of one of the inventory's lists.
func (s *selection) worst(list string, n int) []*visit.Table {
	return slices.DeleteFunc(s.Idle.FirstTables(s.groups, list, n), func(t *visit.Table) bool { return !s.scope.Has(t.Name) })
}
