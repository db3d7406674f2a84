// Package inventory describes what the journal keeps of each table under a rule, so that the leader needs only the busy
// ones in memory, and a new leader need not read the others again.
//
// All of it is a hint. A poll verifies it, and no job is planned from it: a table is read before anything is done to it.
// The state machine only stores entries, sorts them into lists and adds up their counts. What those mean is up to the leader.
//
// No work is lost with a leader:
//
//   - The state machine marks an entry as changed in the command that ends a job or changes a status. A new leader reads the
//     marked tables first.
//   - Polls need no stored time for each table. A hash of the locator gives each table its moment in a period; see [Phase].
//   - A changed rule needs no pass that a failover could interrupt. Entries are grouped by a digest of the rule, the catalog
//     and the settings that they were planned under, and an outdated group is read until it is empty.
package inventory

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Level is the first feature level with an inventory.
const Level int32 = 9

// MaxBatch bounds each list of one command.
const MaxBatch = 256

// MaxPages bounds those of a cursor, so that it fits a command beside a batch.
const MaxPages = 32

// GroupID is a digest of the rule, the catalog and the settings under which some tables were planned. It is never 0.
type GroupID uint64

// Entry is one table. A value that is part of the state is immutable.
type Entry struct {
	Locator string  `cbor:"1,keyasint"`
	Store   string  `cbor:"2,keyasint"`
	Name    string  `cbor:"3,keyasint" max:"4096"` // CATALOG/NAME
	Alias   string  `cbor:"4,keyasint,omitzero" max:"4096"`
	Rule    string  `cbor:"5,keyasint"` // its pattern
	Group   GroupID `cbor:"6,keyasint"`

	// Revision is that of the status from which it was planned.
	Revision int64 `cbor:"7,keyasint,omitzero"`
	// Changed says that the rest is outdated, so that a new leader must read the table at once.
	Changed bool `cbor:"8,keyasint,omitzero"`
	// ReadAt is when it was read, or failed to be. 0: it has only been listed.
	ReadAt times.Millis `cbor:"9,keyasint,omitzero"`
	// BuildAt is when its first build is due, and DueAt when anything else is. 0: there is none.
	DueAt   times.Millis `cbor:"10,keyasint,omitzero"`
	BuildAt times.Millis `cbor:"11,keyasint,omitzero"`

	Counts Counts `cbor:"12,keyasint,omitzero"` // its share of its group's
	Ranks  []Rank `cbor:"13,keyasint,omitzero"`
	// Row has the figures by which lists sort it, and Seen the identity of its manifest and what reports say of it.
	Row  []byte `cbor:"14,keyasint,omitzero"`
	Seen []byte `cbor:"15,keyasint,omitzero"`
}

// Rank is the place of a table in one list of its group. Tables with the same key are sorted by name.
type Rank struct {
	List string `cbor:"1,keyasint"`
	Key  []byte `cbor:"2,keyasint,omitzero"`
}

// List names a sorted list of tables.
type List struct {
	Group GroupID
	Name  string
}

// The lists that follow from the fields of an entry. The names are stored.
const (
	Changed = "changed"
	Unread  = "unread"
	Due     = "due"    // by DueAt
	Builds  = "builds" // by BuildAt
	Polls   = "polls"  // by Phase
)

// ByName has the tables of all groups.
var ByName = List{Name: "names"}

// Posting is a table in a list. Postings are sorted by Key, which ends with the locator and so is unique.
type Posting struct {
	List    List
	Key     string
	Locator string
	Row     []byte // only in ByName
}

// Name returns the table's name, for a posting in ByName.
func (p Posting) Name() string { return p.Key[:len(p.Key)-len(p.Locator)-1] }

// Phase spreads the polls of tables evenly over any period.
func Phase(locator string) uint64 { return xxhash.Sum64String(locator) }

// NumberKey is the beginning of a key in Due, Builds or Polls.
func NumberKey(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }

// NumberIn returns the number that such a key begins with.
func NumberIn(key string) uint64 { return binary.BigEndian.Uint64([]byte(key[:8])) }

// Postings returns the table's places in all lists. The entry may be nil.
func (e *Entry) Postings() []Posting {
	if e == nil {
		return nil
	}
	byName := e.Name + "\x00" + e.Locator
	all := []Posting{{List: ByName, Key: byName, Locator: e.Locator, Row: e.Row}}
	add := func(list, key string) {
		all = append(all, Posting{List: List{e.Group, list}, Key: key, Locator: e.Locator})
	}
	if e.ReadAt == 0 {
		add(Unread, e.Locator)
	} else {
		add(Polls, NumberKey(Phase(e.Locator))+e.Locator)
	}
	if e.Changed {
		add(Changed, e.Locator)
	}
	if e.DueAt > 0 {
		add(Due, NumberKey(uint64(e.DueAt))+e.Locator)
	}
	if e.BuildAt > 0 {
		add(Builds, NumberKey(uint64(e.BuildAt))+e.Locator)
	}
	for _, r := range e.Ranks {
		add(r.List, string(r.Key)+byName)
	}
	return all
}

// Group has the running totals of the entries with one GroupID. It goes with the last of them.
type Group struct {
	ID      GroupID `cbor:"1,keyasint"`
	Rule    string  `cbor:"2,keyasint"`
	Catalog string  `cbor:"3,keyasint"`
	Tables  int64   `cbor:"4,keyasint"`
	Counts  Counts  `cbor:"5,keyasint,omitzero"`
	// PolledAt is the time up to which each table has had its polls. A new leader goes on from there.
	PolledAt times.Millis `cbor:"6,keyasint,omitzero"`
}

// GroupOf returns the empty group for an entry.
func GroupOf(e *Entry) Group {
	catalog, _, _ := strings.Cut(e.Name, "/")
	return Group{ID: e.Group, Rule: e.Rule, Catalog: catalog}
}

// Add counts an entry in, or out with a sign of -1.
func (g *Group) Add(e *Entry, sign int64) {
	g.Tables += sign
	g.Counts = g.Counts.Plus(e.Counts, sign)
}

// Count is one total.
type Count struct {
	Name string `cbor:"1,keyasint"`
	N    int64  `cbor:"2,keyasint"`
}

// Counts are sorted by name, and have no zeros. The list is replaced, never changed.
type Counts []Count

func (all Counts) find(name string) (int, bool) {
	return slices.BinarySearchFunc(all, name, func(c Count, name string) int { return cmp.Compare(c.Name, name) })
}

// Of returns one total.
func (all Counts) Of(name string) int64 {
	if i, found := all.find(name); found {
		return all[i].N
	}
	return 0
}

// Plus returns the totals with others added so many times. Those may be in any order.
func (all Counts) Plus(others []Count, factor int64) Counts {
	sum := slices.Clone(all)
	for _, c := range others {
		i, found := sum.find(c.Name)
		if !found {
			sum = slices.Insert(sum, i, Count{Name: c.Name})
		}
		sum[i].N += c.N * factor
	}
	sum = slices.DeleteFunc(sum, func(c Count) bool { return c.N == 0 })
	if len(sum) == 0 {
		return nil
	}
	return sum
}

// Progress moves Group.PolledAt.
type Progress struct {
	Group    GroupID      `cbor:"1,keyasint"`
	PolledAt times.Millis `cbor:"2,keyasint"`
}

// Cursor says how far the listing of a large folder is. One with neither pages nor a time removes the stored one.
type Cursor struct {
	Folder string `cbor:"1,keyasint"`
	// Left are the pages that are still to be listed.
	Left []Page `cbor:"2,keyasint,omitzero"`
	// NextAt is when the next listing begins, once none is left.
	NextAt times.Millis `cbor:"3,keyasint,omitzero"`
	// BeganAt is when this listing began, and Requests what it has taken so far.
	BeganAt  times.Millis `cbor:"4,keyasint,omitzero"`
	Requests int64        `cbor:"5,keyasint,omitzero"`
	// Succeeded says that this listing or an earlier one has come to its end.
	Succeeded bool `cbor:"6,keyasint,omitzero"`
}

// IsZero reports whether the cursor says nothing.
func (c Cursor) IsZero() bool { return len(c.Left) == 0 && c.NextAt == 0 }

// Page is a part of a folder's listing.
type Page struct {
	Folder string `cbor:"1,keyasint" max:"4096"`
	From   string `cbor:"2,keyasint,omitzero" max:"4096"` // the store's continuation token
}

// Change is what a command does to the inventory.
type Change struct {
	Entries []EntryChange
	Groups  []Group // one without tables is removed
	Cursors []Cursor
}

// EntryChange replaces one entry. Old is nil if it is new, and New if it is removed.
type EntryChange struct {
	Old, New *Entry
}

// Reader reads one state of the inventory.
type Reader interface {
	// InventoryEntry returns that of a table, or nil.
	InventoryEntry(locator string) (*Entry, error)
	// InventoryList returns up to limit postings of a list, from behind a key on.
	InventoryList(l List, after string, limit int) ([]Posting, error)
	InventoryGroups() ([]Group, error)
	InventoryCursors() ([]Cursor, error)
}
