package fsm

import (
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// InventoryEntry returns that of a table, or nil.
func (v view) InventoryEntry(locator string) *inventory.Entry {
	e, err := v.file.InventoryEntry(locator)
	v.fail(err)
	return e
}

// InventoryGroup returns a group, or nil.
func (v view) InventoryGroup(id inventory.GroupID) *inventory.Group {
	g, err := v.file.InventoryGroup(id)
	v.fail(err)
	return g
}

// ReadInventory shows f one consistent state of the inventory.
func (m *Machine) ReadInventory(f func(inventory.Reader) error) error {
	return m.read(func(r *store.Reader) error { return f(r) })
}
