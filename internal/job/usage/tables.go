package usage

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// Tables are the observed ones, sorted by name.
type Tables []*Table

// Change replaces what was seen of a table. New is nil when that is forgotten.
type Change struct {
	Table string
	New   *Table
}

func (ts Tables) search(name string) (int, bool) {
	return slices.BinarySearchFunc(ts, name, func(t *Table, name string) int { return cmp.Compare(t.Name, name) })
}

// Of returns one, or nil.
func (ts Tables) Of(name string) *Table {
	if i, found := ts.search(name); found {
		return ts[i]
	}
	return nil
}

// After returns a copy with some changes.
func (ts Tables) After(changes []Change) Tables {
	if len(changes) == 0 {
		return ts
	}
	ts = slices.Clone(ts)
	for _, c := range changes {
		i, found := ts.search(c.Table)
		if found {
			ts = slices.Delete(ts, i, i+1)
		}
		if c.New != nil {
			ts = slices.Insert(ts, i, c.New)
		}
	}
	if len(ts) == 0 {
		return nil
	}
	return ts
}

// Shown returns the rules as lists and files have them, sorted by pattern. What was learned of a table stands in its own rule,
// or else in an implied copy of the wider one.
func (ts Tables) Shown(stored []*rule.Rule) []rule.Rule {
	shown := make([]rule.Rule, 0, len(stored))
	own := map[string]bool{}
	var patterns []*rule.Rule
	for _, r := range stored {
		shown = append(shown, *ts.Of(r.Table()).Into(r))
		own[r.Table()] = true
		if r.Table() == "" {
			patterns = append(patterns, r)
		}
	}
	for _, t := range ts {
		if wider := rule.For(patterns, t.Name); wider != nil && !own[t.Name] && len(t.Learned) > 0 {
			implied := rule.Rule{Tables: rule.OnlyTable(t.Name), Learned: t.Learned, UpdatedAt: max(t.LearnedAt, wider.UpdatedAt), UpdatedBy: wider.UpdatedBy}
			shown = append(shown, implied.Following(wider))
		}
	}
	slices.SortFunc(shown, func(a, b rule.Rule) int { return cmp.Compare(a.Tables, b.Tables) })
	return shown
}
