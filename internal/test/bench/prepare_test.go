//go:build bench

package bench

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/state/store"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// multiply stops the masters, and gives their journal so many quiet tables, as if a leader had read them all. They start again
// without a cursor, so the leader lists all of them once.
func (f *fleet) multiply(tables int) {
	f.pass(5 * time.Second) // for the last entries, which are written and flushed lazily
	for _, m := range f.masters {
		m.Kill()
	}
	// Each has the log from the earliest of their states on.
	first := slices.MinFunc(f.masters, func(a, b *member) int { return cmp.Compare(f.position(a).Index, f.position(b).Index) })
	f.addTables(first, tables)
	for _, m := range f.masters {
		if m != first {
			programs.Run(f.b, nil, "cp", first.stateFile(), m.stateFile())
		}
	}
	f.lake.mu.Lock()
	f.lake.quiet = tables
	f.lake.mu.Unlock()
	for _, m := range f.masters {
		f.launch(m)
	}
	leader, began := f.leader(), time.Now()
	f.readAll()
	f.figure("a listing of all tables", seconds(time.Since(began)), fmt.Sprintf("%s of the leader's CPU", seconds(cpuOf(f.b, leader.Process))), "")
}

func (m *member) stateFile() string { return filepath.Join(m.dir, datadir.StateFile) }

func (f *fleet) position(m *member) (at job.Position) {
	s, err := store.Open(m.stateFile())
	must(f.b, err)
	must(f.b, s.Read(func(r *store.Reader) (err error) {
		at, err = r.Applied()
		return err
	}))
	must(f.b, s.Close())
	return at
}

// addTables copies the entry and the record of a table that was not sampled.
func (f *fleet) addTables(m *member, tables int) {
	at := f.position(m)
	s, err := store.Open(m.stateFile())
	must(f.b, err)
	var entry *inventory.Entry
	var record *job.TableRecord
	var group *inventory.Group
	must(f.b, s.Read(func(r *store.Reader) (err error) {
		for n := f.lake.quiet - 1; err == nil && (record == nil || record.HasJobs() || entry.Changed || entry.DueAt+entry.BuildAt != 0); n-- {
			if entry, err = r.InventoryEntry(lakeRoot + "/" + quietName(n) + lance.Suffix); err == nil {
				record, err = r.TableRecord(job.TableKey{Store: entry.Store, Locator: entry.Locator})
			}
		}
		if err == nil {
			group, err = r.InventoryGroup(entry.Group)
		}
		return err
	}))
	const batch = 50_000
	for from := f.lake.quiet; from < tables; from += batch {
		var c job.Change
		for n := from; n < min(from+batch, tables); n++ {
			e, r := *entry, *record
			e.Name = "lake/" + quietName(n)
			e.Locator = lakeRoot + "/" + quietName(n) + lance.Suffix
			r.Locator = e.Locator
			group.Add(&e, 1)
			c.Inventory.Entries = append(c.Inventory.Entries, inventory.EntryChange{New: &e})
			c.Tables = append(c.Tables, job.TableChange{Table: job.TableKey{Store: r.Store, Locator: r.Locator}, New: &r})
		}
		group.PolledAt = times.MillisOf(time.Now())
		c.Inventory.Groups = []inventory.Group{*group}
		c.Inventory.Cursors = []inventory.Cursor{{Folder: lakeRoot + "/quiet"}}
		tx, err := s.Begin()
		must(f.b, err)
		tx.Write(at, c)
		must(f.b, tx.Commit(at))
	}
	must(f.b, s.Close())
}
