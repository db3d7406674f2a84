package idle

import (
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// View reads the tables that are not in memory. The zero value has none.
type View struct {
	// Groups are set in a snapshot.
	Groups []Group

	state   State
	log     *slog.Logger
	policy  policy.Policy
	tables  int // all of them, also those in memory
	loaded  func(locator string) bool
	pending map[string]*inventory.Entry // nil: it is removed
}

// read logs a failure and goes on as if nothing was stored. The state can be read unless this master is stopping.
func (v *View) read(f func(inventory.Reader) error) {
	if v.state == nil {
		return
	}
	if err := v.state.ReadInventory(f); err != nil {
		v.log.Warn("the inventory of tables could not be read", "error", err.Error())
	}
}

// Entries returns those of some tables, whether or not these are in memory. A table that has none gets nil.
func (v *View) Entries(locators ...string) []*inventory.Entry {
	entries := make([]*inventory.Entry, len(locators))
	v.read(func(r inventory.Reader) (err error) {
		for i, locator := range locators {
			var pending bool
			if entries[i], pending = v.pending[locator]; pending {
				continue
			}
			if entries[i], err = r.InventoryEntry(locator); err != nil {
				return err
			}
		}
		return nil
	})
	return entries
}

// Entry is Entries for one table.
func (v *View) Entry(locator string) *inventory.Entry { return v.Entries(locator)[0] }

// Table returns what is known of one of a snapshot's tables, or nil, and the time between its polls.
func (v *View) Table(locator string) (*visit.Table, time.Duration) {
	if len(v.Groups) == 0 || v.loaded(locator) {
		return nil, 0
	}
	e := v.Entry(locator)
	if e == nil {
		return nil, 0
	}
	i := slices.IndexFunc(v.Groups, func(g Group) bool { return g.ID == e.Group })
	if i < 0 { // it has changed since the snapshot
		return nil, 0
	}
	return v.restore(e, &v.Groups[i]), v.Groups[i].Period
}

// restore returns nil for a table without a rule. One whose entry says nothing, or is marked as changed, has not been polled.
func (v *View) restore(e *inventory.Entry, g *Group) *visit.Table {
	target, name, rule := v.policy.Ruled(e.Locator, e.Alias)
	if rule == nil {
		return nil
	}
	t := &visit.Table{Table: report.Table{Locator: e.Locator, Name: name, Rule: rule}, Alias: e.Alias}
	if len(e.Seen) > 0 && !e.Changed {
		polled := times.Later(e.ReadAt.Time(), g.nextPoll.Time().Add(-g.Period-time.Millisecond)) // at the earliest
		_ = t.Restore(e.Seen, e.ReadAt.Time(), polled)                                            // else it is read again
	}
	t.Outlook.Revision = e.Revision
	t.Outlook.Holds = v.policy.HoldsOn(target)
	return t
}

// stored yields the postings that the journal has of a list, from behind a key on. It leaves out the tables that are in
// memory, and those whose entries wait to be written.
func (v *View) stored(list inventory.List, after string) iter.Seq[inventory.Posting] {
	const firstPage, longestPage = 16, 4096 // most callers want only a few
	return func(yield func(inventory.Posting) bool) {
		for limit := firstPage; ; limit = min(4*limit, longestPage) {
			var page []inventory.Posting
			v.read(func(r inventory.Reader) (err error) {
				page, err = r.InventoryList(list, after, limit)
				return err
			})
			for _, p := range page {
				after = p.Key
				if _, pending := v.pending[p.Locator]; !pending && !v.loaded(p.Locator) && !yield(p) {
					return
				}
			}
			if len(page) < limit {
				return
			}
		}
	}
}

// List yields the postings of a list whose keys have a prefix, in order.
func (v *View) List(list inventory.List, prefix string) iter.Seq[inventory.Posting] {
	return func(yield func(inventory.Posting) bool) {
		unwritten := v.unwritten(list, prefix)
		for p := range v.stored(list, prefix) {
			if !strings.HasPrefix(p.Key, prefix) {
				break
			}
			for ; len(unwritten) > 0 && unwritten[0].Key < p.Key; unwritten = unwritten[1:] {
				if !yield(unwritten[0]) {
					return
				}
			}
			if !yield(p) {
				return
			}
		}
		slices.Values(unwritten)(yield)
	}
}

// unwritten returns the postings of the pending entries, in order.
func (v *View) unwritten(list inventory.List, prefix string) (postings []inventory.Posting) {
	for locator, e := range v.pending {
		if e == nil || list != inventory.ByName && e.Group != list.Group || v.loaded(locator) {
			continue
		}
		for _, p := range e.Postings() {
			if p.List == list && strings.HasPrefix(p.Key, prefix) {
				postings = append(postings, p)
			}
		}
	}
	slices.SortFunc(postings, byKey)
	return postings
}

func byKey(a, b inventory.Posting) int { return strings.Compare(a.Key, b.Key) }

// Named returns the locator of the table with a name, or nothing.
func (v *View) Named(name string) string {
	for p := range v.List(inventory.ByName, name+"\x00") {
		return p.Locator
	}
	return ""
}

// First returns the first n postings of some groups, whose lists of one name are taken as one.
func (v *View) First(groups []Group, list string, n int) (first []inventory.Posting) {
	for _, g := range groups {
		taken := 0
		for p := range v.List(inventory.List{Group: g.ID, Name: list}, "") {
			first = append(first, p)
			if taken++; taken >= n {
				break
			}
		}
	}
	slices.SortFunc(first, byKey)
	return first[:min(len(first), n)]
}

// FirstTables is First with what is known of each table.
func (v *View) FirstTables(groups []Group, list string, n int) (tables []*visit.Table) {
	for _, p := range v.First(groups, list, n) {
		if t, _ := v.Table(p.Locator); t != nil {
			tables = append(tables, t)
		}
	}
	return tables
}
