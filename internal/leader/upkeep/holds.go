package upkeep

import (
	"cmp"
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// A hold is in the journal, or in a file of the table, or both. Only workers obey the files for certain. The loop reads them so
// that it orders no job in vain, and names the hold.

// holdsOn returns the journal's holds on a table.
func (p places) holdsOn(t job.Target) hold.List {
	if len(p.holds) == 0 {
		return nil
	}
	return p.holds.On(job.PlacesOf(p.catalogs, t.Locator, t.Name)...)
}

// holdFilesMatter saves the listing in an object store, unless somebody asks, or a task would have to wait.
func (v *visit) holdFilesMatter(due []planner.Task) bool {
	blocked := slices.ContainsFunc(due, func(c planner.Task) bool { return hold.Blocks(c.Mutation) })
	return blocked || local(v.target.Locator) || v.run == nil || v.cfg.OnDemand || len(v.holdFiles) > 0
}

// readHoldFiles reports whether they are others than before. If they cannot be read, a job's worker finds out.
func (v *visit) readHoldFiles() (changed bool) {
	before := v.holdFiles
	v.holdFiles, _ = paid(v, func(ctx context.Context) (hold.List, error) {
		return v.cfg.Tables.HoldFiles(ctx, v.target, v.cfg.Now())
	})
	return !v.holdFiles.Equal(before)
}

// planUnderHolds makes a plan, and another if the table's hold files have changed.
func (v *visit) planUnderHolds(plan func() planner.Plan) planner.Plan {
	first := plan()
	if v.holdFilesMatter(planner.Candidates(first.Tasks, v.read)) && v.readHoldFiles() {
		return plan()
	}
	return first
}

// adoptHolds has the tables planned again at once whose holds have begun or ended.
func (r *run) adoptHolds(was places) {
	if r.places.holds.Equal(was.holds) {
		return
	}
	for _, t := range r.tables {
		if !r.places.holds.On(t.Locator, t.place()).Equal(was.holds.On(t.Locator, t.place())) {
			r.hurry(t)
		}
	}
}

// holds returns all that are known. A caller who is limited to some tables learns only of those tables.
func (r *run) holds(scope rule.Scope) (all hold.List) {
	if scope == "" {
		all = r.placesNow().holds
	}
	var others hold.List
	for _, t := range r.tables {
		if t.absent || !scope.Has(t.Name) {
			continue
		}
		for _, l := range t.Outlook.Holds {
			if scope == "" && t.cache.holdFiles.Index(l.ID) < 0 {
				continue
			}
			i := others.Index(l.ID)
			if i < 0 {
				i = len(others)
				l.Scopes = nil
				others = append(others, l)
			}
			others[i].Scopes = append(others[i].Scopes, hold.Scope{Name: t.Name, Locator: t.Locator})
		}
	}
	for i, l := range others {
		slices.SortFunc(l.Scopes, func(a, b hold.Scope) int { return cmp.Compare(a.Name, b.Name) })
		others[i].Scopes = l.Scopes[:min(len(l.Scopes), hold.MaxScopes)]
	}
	slices.SortFunc(others, func(a, b hold.Hold) int { return cmp.Compare(a.ID, b.ID) })
	return all.With(others)
}
