package transition_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
)

func TestTheInventoryKeepsItsTotalsAndMarksWhatHasChanged(t *testing.T) {
	s := jobtest.Formed()
	head := job.Header{At: 5, Actor: job.ActorSystem}
	apply := func(c job.Command) {
		t.Helper()
		if _, refusal := s.Apply(c); refusal != nil {
			t.Fatal(refusal)
		}
	}
	put := func(name string, group inventory.GroupID, rows, revision int64) {
		t.Helper()
		apply(job.UpdateInventory{Header: head, Put: []inventory.Entry{{
			Locator: name, Store: "s", Name: "lake/" + name, Rule: "lake/*", Group: group, ReadAt: 1, Revision: revision,
			Counts: inventory.Counts{{Name: "rows", N: rows}},
		}}})
	}
	put("a", 1, 10, 0)
	put("b", 1, 5, 0)
	put("b", 1, 7, 0)
	put("b", 1, 7, 0)
	if g := s.InventoryGroup(1); g.Tables != 2 || g.Counts.Of("rows") != 17 || g.Catalog != "lake" {
		t.Errorf("the group is %+v", g)
	}

	apply(job.NoteTable{Header: head, Store: "s", Locator: "a", Status: &job.PlannerStatus{Revision: 1}})
	if !s.InventoryEntry("a").Changed || s.InventoryEntry("b").Changed {
		t.Error("a new status has not marked just its own table")
	}
	for revision, changed := range []bool{true, false} {
		if put("a", 2, 10, int64(revision)); s.InventoryEntry("a").Changed != changed {
			t.Errorf("an entry from revision %d is %+v", revision, s.InventoryEntry("a"))
		}
	}

	apply(job.UpdateInventory{Header: head, Remove: []string{"b", "unknown"}})
	if s.InventoryGroup(1) != nil || s.InventoryGroup(2).Counts.Of("rows") != 10 {
		t.Errorf("the groups are %+v and %+v", s.InventoryGroup(1), s.InventoryGroup(2))
	}
	if _, refusal := s.Apply(job.UpdateInventory{Header: head, Remove: []string{"a", "a"}}); refusal == nil {
		t.Error("a table was counted out twice")
	}
	if _, refusal := jobtest.FormedAt(inventory.Level - 1).Apply(job.UpdateInventory{Header: head, Remove: []string{"a"}}); refusal == nil {
		t.Error("an inventory was written below its level")
	}
}
