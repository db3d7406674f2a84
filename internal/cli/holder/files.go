package holder

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// Files is the [Lease] of tables that are named by paths or URIs: a file in each of them. Every renewal also looks for the
// tables that the job has created since.
//
// One file for a whole folder would be cheaper, but would not bind a worker whose key reaches only its table, nor one of an
// earlier release. The holder cannot tell whether there are such workers.
type Files struct {
	Places  []Place
	ID      string
	Content holdfile.Content
	Note    func(format string, args ...any)

	reader    inspect.Reader
	held      map[string]*holdfile.Lease // of the tables that may have our file, by locator
	unheld    []string                   // the tables that the last search has found outside of the patterns
	searching chan survey                // nil: no search is under way
	granted   time.Time                  // zero: not yet
	warned    bool
}

// survey is what a search has found.
type survey struct {
	tables  []string
	unheld  []string
	empty   []Place
	failure error
}

// searchPatience is how long a renewal waits for the search. That of a large folder goes on beside the next ones.
const searchPatience = time.Second

// Renew implements [Lease].
func (f *Files) Renew(ctx context.Context, grant bool) (waitsFor string, _ error) {
	if err := f.addTables(ctx); err != nil {
		return "", err
	}
	var mu sync.Mutex
	err := f.each(func(lease *holdfile.Lease) error {
		err := lease.Renew(ctx)
		if errors.Is(err, holdfile.ErrNoTable) { // the job has dropped it, and may create it again
			return lease.Release(ctx)
		}
		if err != nil || !grant {
			return err
		}
		granted, err := lease.Granted(ctx)
		if !granted {
			mu.Lock()
			defer mu.Unlock()
			waitsFor = fmt.Sprintf("a worker is committing to %s", local.Folder(lease.Table))
		}
		return err
	})
	if grant && waitsFor == "" && err == nil {
		f.granted = time.Now()
	}
	return waitsFor, err
}

// addTables takes in the tables that exist now. Only the first search must succeed.
func (f *Files) addTables(ctx context.Context) error {
	if f.held == nil {
		found := f.search(ctx, nil)
		if found.failure != nil {
			return found.failure
		}
		for _, p := range found.empty {
			f.Note("note: there is no table at %s yet; one that the command creates there is held within seconds", p)
		}
		f.held = map[string]*holdfile.Lease{}
		f.add(found)
		return nil
	}
	if f.searching == nil {
		searching := make(chan survey, 1)
		f.searching = searching
		known := f.known()
		go func() { searching <- f.search(ctx, known) }()
	}
	select {
	case found := <-f.searching:
		f.searching = nil
		f.add(found)
	case <-time.After(searchPatience):
	}
	return nil
}

func (f *Files) add(found survey) {
	for _, table := range found.tables {
		if f.held[table] == nil {
			f.held[table] = &holdfile.Lease{Files: &f.reader.FS, Table: table, ID: f.ID, Content: f.Content}
		}
	}
	f.unheld = found.unheld
	if found.failure != nil && !f.warned {
		f.Note("warning: new tables may not be held: %v", found.failure)
	}
	f.warned = found.failure != nil
}

// known returns the folders that are known to be tables. The folder of a table that was dropped may get tables of its own.
func (f *Files) known() map[string]bool {
	known := map[string]bool{}
	for _, table := range f.unheld {
		known[table] = true
	}
	for table, lease := range f.held {
		known[table] = lease.TableExists()
	}
	return known
}

// search does not look into the known tables of an object store, which would take a listing for each.
func (f *Files) search(ctx context.Context, known map[string]bool) (found survey) {
	effort := discover.Effort{Trust: func(table string) bool { return known[table] && !local.Folder(table).OnDisk() }}
	ctx, cancel := context.WithTimeout(ctx, tablefs.HistoryTime)
	defer cancel()
	for _, p := range f.Places {
		tables, others, err := p.tables(ctx, discover.NewFinder(&f.reader), effort)
		found.tables = append(found.tables, tables...)
		found.unheld = append(found.unheld, others...)
		if err != nil {
			found.failure = fmt.Errorf("cannot find the tables of %s: %w", p, err)
		} else if len(tables) == 0 {
			found.empty = append(found.empty, p)
		}
	}
	return found
}

// Release implements [Lease].
func (f *Files) Release(ctx context.Context) error {
	return f.each(func(lease *holdfile.Lease) error {
		if !f.granted.IsZero() {
			_ = lease.NoteEnd(ctx, time.Since(f.granted)) // without it, workers are only more careful
		}
		return lease.Release(ctx)
	})
}

// each works on every table, and returns the first error.
func (f *Files) each(work func(*holdfile.Lease) error) error {
	var all errgroup.Group
	all.SetLimit(objectstore.AtOnce)
	for _, table := range slices.Sorted(maps.Keys(f.held)) {
		all.Go(func() error {
			if err := work(f.held[table]); err != nil {
				return fmt.Errorf("the lease file in %s: %w", local.Folder(table), err)
			}
			return nil
		})
	}
	return all.Wait()
}
