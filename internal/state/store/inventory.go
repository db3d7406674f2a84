package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

func groupKey(id inventory.GroupID) []byte { return appendUint64(nil, uint64(id)) }

func listPrefix(l inventory.List) []byte { return appendText(groupKey(l.Group), l.Name) }

// listed returns a posting as it is stored. Its value is a zero, so that it cannot be taken for a block, then the length of
// the locator at the end of the key, and then the row.
func listed(p inventory.Posting) entry {
	value := binary.AppendUvarint([]byte{0}, uint64(len(p.Locator)))
	return entry{append(listPrefix(p.List), p.Key...), append(value, p.Row...)}
}

func (t *Tx) putInventory(c inventory.Change) {
	for _, e := range c.Entries {
		if e.New == nil {
			t.delete(bucketInventory, []byte(e.Old.Locator))
		} else {
			t.putRecord(bucketInventory, []byte(e.New.Locator), e.New.Locator, e.New)
		}
		t.putLists(e.Old.Postings(), e.New.Postings())
	}
	for _, g := range c.Groups {
		if g.Tables == 0 {
			t.delete(bucketGroups, groupKey(g.ID))
		} else {
			t.putRecord(bucketGroups, groupKey(g.ID), g.ID, g)
		}
	}
	for _, cursor := range c.Cursors {
		if cursor.IsZero() {
			t.delete(bucketCursors, []byte(cursor.Folder))
		} else {
			t.putRecord(bucketCursors, []byte(cursor.Folder), cursor.Folder, cursor)
		}
	}
}

// putLists writes the difference between two sets of a table's postings.
func (t *Tx) putLists(old, now []inventory.Posting) {
	isIn := func(all []inventory.Posting, p inventory.Posting) bool {
		return slices.ContainsFunc(all, func(o inventory.Posting) bool { return o.List == p.List && o.Key == p.Key && bytes.Equal(o.Row, p.Row) })
	}
	for _, p := range old {
		if !isIn(now, p) {
			t.delete(bucketLists, listed(p).key)
		}
	}
	for _, p := range now {
		if !isIn(old, p) {
			t.set(bucketLists, listed(p))
		}
	}
}

// InventoryEntry returns that of a table, or nil. Neighbouring tables are read much faster than others.
func (r *Reader) InventoryEntry(locator string) (*inventory.Entry, error) {
	v := r.bucket(bucketInventory).get([]byte(locator))
	if v == nil {
		return nil, nil
	}
	return journal.DecodeRecord[*inventory.Entry](v)
}

// InventoryGroup returns a group, or nil.
func (r *Reader) InventoryGroup(id inventory.GroupID) (*inventory.Group, error) {
	v := r.bucket(bucketGroups).get(groupKey(id))
	if v == nil {
		return nil, nil
	}
	return journal.DecodeRecord[*inventory.Group](v)
}

// InventoryGroups returns all groups.
func (r *Reader) InventoryGroups() ([]inventory.Group, error) {
	return readAll[inventory.Group](r.bucket(bucketGroups))
}

// InventoryCursors returns those of all folders.
func (r *Reader) InventoryCursors() ([]inventory.Cursor, error) {
	return readAll[inventory.Cursor](r.bucket(bucketCursors))
}

// InventoryList returns up to limit postings of a list, from behind a key on.
func (r *Reader) InventoryList(l inventory.List, after string, limit int) (page []inventory.Posting, _ error) {
	prefix := listPrefix(l)
	for k, v := range r.bucket(bucketLists).walk(search{from: append(slices.Clip(prefix), after...), strict: true}) {
		if !bytes.HasPrefix(k, prefix) || len(page) == limit {
			break
		}
		key := string(k[len(prefix):])
		size, n := binary.Uvarint(v[min(1, len(v)):])
		if n <= 0 || size > uint64(len(key)) {
			return nil, fmt.Errorf("the posting %q of the inventory is damaged", k)
		}
		page = append(page, inventory.Posting{List: l, Key: key, Locator: key[len(key)-int(size):], Row: bytes.Clone(v[1+n:])})
	}
	return page, nil
}

// inventory holds the lists and the totals to the entries.
func (c *checkup) inventory() {
	groups := map[inventory.GroupID]*inventory.Group{}
	for k, v := range c.r.bucket(bucketInventory).all() {
		e, err := journal.DecodeRecord[*inventory.Entry](v)
		if err != nil || e.Locator != string(k) {
			c.fault("the inventory has no entry of %q under that key (%v)", k, err)
			continue
		}
		for _, p := range e.Postings() {
			if stored := listed(p); c.lacks(bucketLists, stored.key, stored.value) {
				c.fault("the list %s of the inventory lacks %s", p.List.Name, e.Locator)
			}
		}
		if groups[e.Group] == nil {
			groups[e.Group] = &inventory.Group{}
		}
		groups[e.Group].Add(e, 1)
	}
	stored, err := c.r.InventoryGroups()
	if err != nil || len(stored) != len(groups) {
		c.fault("the inventory has %d groups, and its entries account for %d (%v)", len(stored), len(groups), err)
	}
	for _, g := range stored {
		if want := groups[g.ID]; want == nil || want.Tables != g.Tables || !slices.Equal(want.Counts, g.Counts) {
			c.fault("the totals of the rule %s are not those of its entries", g.Rule)
		}
	}
	if _, err := c.r.InventoryCursors(); err != nil {
		c.fault("cursors: %w", err)
	}
}
