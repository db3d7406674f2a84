package transition

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// maxGroupCounts bounds the totals of one group, as each list of a record is bounded.
const maxGroupCounts = 256

func updateInventory(v job.View, c job.UpdateInventory) (job.Change, *refuse.Refusal) {
	if refusal := checkInventory(c); refusal != nil {
		return job.Change{}, refusal
	}
	d := inventoryDraft{view: v}
	for _, e := range c.Put {
		status := v.TableRecord(job.TableKey{Store: e.Store, Locator: e.Locator}).PlannerStatus()
		if e.ReadAt != 0 && status.Rev() != e.Revision { // a job has ended since the leader made the entry
			e.Changed = true
		}
		d.replace(v.InventoryEntry(e.Locator), &e)
	}
	for _, locator := range c.Remove {
		if old := v.InventoryEntry(locator); old != nil {
			d.replace(old, nil)
		}
	}
	for _, p := range c.Polled {
		d.group(inventory.Group{ID: p.Group}).PolledAt = p.PolledAt
	}
	if slices.ContainsFunc(d.Groups, func(g inventory.Group) bool { return len(g.Counts) > maxGroupCounts }) {
		return job.Change{}, refuse.Invalid("a group of the inventory would have more than %d totals", maxGroupCounts)
	}
	d.Cursors = c.Cursors
	return job.Change{Inventory: d.Change}, nil
}

func checkInventory(c job.UpdateInventory) *refuse.Refusal {
	locators := slices.Clone(c.Remove)
	for _, e := range c.Put {
		if e.Group == 0 {
			return refuse.Invalid("an entry of the inventory has no group")
		}
		locators = append(locators, e.Locator)
	}
	slices.Sort(locators)
	for i, locator := range locators {
		if locator == "" || i > 0 && locator == locators[i-1] {
			return refuse.Invalid("an update of the inventory must name each of its tables once")
		}
	}
	if slices.ContainsFunc(c.Cursors, func(c inventory.Cursor) bool { return c.Folder == "" }) {
		return refuse.Invalid("a cursor of the inventory has no folder")
	}
	return nil
}

// inventoryDraft collects changed entries, and keeps the totals of their groups.
type inventoryDraft struct {
	inventory.Change
	view job.View
}

func (d *inventoryDraft) replace(old, next *inventory.Entry) {
	d.Entries = append(d.Entries, inventory.EntryChange{Old: old, New: next})
	if old != nil {
		d.group(inventory.GroupOf(old)).Add(old, -1)
	}
	if next != nil {
		d.group(inventory.GroupOf(next)).Add(next, 1)
	}
}

// group returns the draft's copy of a group, which is the given one if the state has none.
func (d *inventoryDraft) group(g inventory.Group) *inventory.Group {
	if i := slices.IndexFunc(d.Groups, func(known inventory.Group) bool { return known.ID == g.ID }); i >= 0 {
		return &d.Groups[i]
	}
	if stored := d.view.InventoryGroup(g.ID); stored != nil {
		g = *stored
	}
	d.Groups = append(d.Groups, g)
	return &d.Groups[len(d.Groups)-1]
}

// markChanged outdates the entries of the tables whose record has changed, or whose job has ended. The leader may fail
// before it has planned them again, and then the next one finds them in the list of changed tables.
func markChanged(c *job.Change, v job.View) {
	if v.Cluster().Level < inventory.Level {
		return
	}
	var locators []string
	for _, t := range c.Tables {
		locators = append(locators, t.Table.Locator)
	}
	for _, j := range c.Jobs {
		if j.Old != nil && j.New != nil && !j.Old.State.Terminal() && j.New.State.Terminal() {
			locators = append(locators, j.New.Target.Locator)
		}
	}
	slices.Sort(locators)
	for _, locator := range slices.Compact(locators) {
		if old := v.InventoryEntry(locator); old != nil && !old.Changed && old.ReadAt != 0 {
			marked := *old
			marked.Changed = true
			c.Inventory.Entries = append(c.Inventory.Entries, inventory.EntryChange{Old: old, New: &marked})
		}
	}
}
