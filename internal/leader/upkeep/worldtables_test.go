package upkeep

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// request is one to the store, which may fail or hang.
func (w *world) request(ctx context.Context, locator string, kinds ...objectstore.Request) error {
	for _, kind := range kinds {
		objectstore.Count(ctx, kind)
		w.locked(func() { put(&w.requests, kind, w.requests[kind]+1) })
	}
	var down func(string) error
	if w.locked(func() { down = w.down }); down != nil {
		return down(locator)
	}
	return nil
}

// VectorDefinition is that of each index whose manifest has none.
func (w *world) VectorDefinition(context.Context, job.Target, string) (x lance.Definition, _ error) {
	w.locked(func() { x = w.inFile })
	return x, nil
}

// Examine reads a table.
func (w *world) Examine(ctx context.Context, t job.Target) (*lance.Dataset, error) {
	if err := w.request(ctx, t.Locator, objectstore.List, objectstore.Get); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reads++
	d := w.tables[t.Locator]
	if d == nil {
		return nil, &lance.Error{Code: lance.DatasetMissing, Dataset: t.Locator}
	}
	if w.verifier != nil && w.verifier.unopened() {
		return nil, &lance.Error{Code: lance.ManifestDamaged, Dataset: t.Locator, Reason: "the file is empty"}
	}
	seen := *d
	seen.Fragments, seen.Indexes = slices.Clone(d.Fragments), slices.Clone(d.Indexes)
	for _, x := range d.Indexes {
		def := lance.Definition{Type: x.Type}
		if x.Metric != "" {
			def.Set = append([]string{"metric=" + string(x.Metric)}, w.parameters...)
		}
		seen.Define(x.Name, def)
	}
	return &seen, nil
}

// Open reads a table for admission.
func (w *world) Open(ctx context.Context, t job.Target) (*lance.Dataset, error) {
	return w.Examine(ctx, t)
}

// History says who wrote the tables.
func (w *world) History(ctx context.Context, t job.Target) (h inspect.History, _ error) {
	w.locked(func() {
		h = w.history
		if d := w.tables[t.Locator]; d != nil {
			h.Version = d.Version
		}
	})
	return h, w.request(ctx, t.Locator, objectstore.List, objectstore.Get)
}

// LateDelete names the last one of any table.
func (w *world) LateDelete(ctx context.Context, t job.Target, _ *lance.Dataset, _ inspect.Since) (found string, _ error) {
	w.locked(func() { found = w.lateDelete })
	return found, w.request(ctx, t.Locator, objectstore.Get)
}

// Marks finds none, since no worker is real.
func (w *world) Marks(context.Context, job.Target) ([]job.AuthorMark, error) { return nil, nil }

// Missing says which files the tables have lost.
func (w *world) Missing(ctx context.Context, t job.Target) (l inspect.Loss, _ error) {
	w.locked(func() { l = w.loss })
	return l, w.request(ctx, t.Locator, objectstore.List, objectstore.Get, objectstore.List, objectstore.List, objectstore.List)
}

// OpenHandles finds nothing that is kept for open handles.
func (w *world) MemWAL(context.Context, job.Target, *lance.Dataset) *inspect.MemWAL { return nil }

func (w *world) OpenHandles(context.Context, job.Target) (liveness.Handles, error) {
	return liveness.Handles{}, nil
}

// Kept is the same for all tables.
func (w *world) Kept(ctx context.Context, t job.Target, _ []discover.Clone) (k liveness.Kept, _ error) {
	w.locked(func() {
		k = w.kept
		w.weighings++
	})
	return k, w.request(ctx, t.Locator, objectstore.List)
}

// BreakDown has one clone for any table.
func (w *world) BreakDown(_ context.Context, t job.Target, _ []discover.Clone) (*liveness.Breakdown, error) {
	return &liveness.Breakdown{Parts: []liveness.Part{{Kind: liveness.PartClone, Name: strings.TrimSuffix(t.Locator, lance.Suffix) + "-clone.lance"}}}, nil
}

// CheckCommit refuses all jobs on tables that clean themselves, if they are cloned.
func (w *world) CheckCommit(context.Context, job.Target, bool) (err error) {
	w.locked(func() {
		if w.cloned {
			err = &refuse.Refusal{Code: refuse.CodeInUse, Message: "a clone uses it"}
		}
	})
	return err
}

func (w *world) forecast(context.Context, job.Target, time.Time, job.Spec) (liveness.Expiry, error) {
	return liveness.Expiry{}, nil
}

// Written looks for a version.
func (w *world) Written(ctx context.Context, t job.Target, version int64, _ lance.NamingScheme) (at time.Time, err error) {
	if err := w.request(ctx, t.Locator, objectstore.Head); err != nil {
		return at, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.probes++
	if d := w.tables[t.Locator]; d != nil && version > d.Version {
		put(&w.polled, t.Locator, w.polled[t.Locator]+1)
	}
	if w.tables[t.Locator] != nil && w.tables[t.Locator].Version >= version && version >= w.oldest {
		at = w.stored[t.Locator][version-1]
	}
	return at, nil
}

// Committed is the same as Written, since no table here is a copy.
func (w *world) Committed(ctx context.Context, t job.Target, version int64, scheme lance.NamingScheme) (time.Time, error) {
	return w.Written(ctx, t, version, scheme)
}

// SegmentBytes is the same for all segments whose size is in no manifest.
func (w *world) SegmentBytes(context.Context, job.Target, string) (int64, error) {
	return segmentBytes, nil
}

// List finds tables.
func (w *world) List(ctx context.Context, below job.Target, effort discover.Effort) (found []tables.Found, err error) {
	if effort.Turn != nil {
		err = effort.Turn()
	}
	if err := cmp.Or(err, w.request(ctx, "", objectstore.List)); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lists++
	catalogs := w.state.Catalogs()
	var locators []string
	for locator := range w.tables {
		if uri.Within(locator, below.Locator) && locator >= effort.From {
			locators = append(locators, locator)
		}
	}
	slices.Sort(locators)
	if page := cmp.Or(w.page, 1000); len(locators) > page && effort.Later != nil {
		effort.Later(below.Locator, locators[page])
		locators = locators[:page]
	}
	for _, locator := range locators {
		found = append(found, w.registered(catalogs, locator))
	}
	return found, nil
}

func (w *world) registered(catalogs []*catalog.Catalog, locator string) tables.Found {
	t := w.registry[locator]
	return tables.Found{Target: job.TargetAs(catalogs, locator, t.Alias), Alias: t.Alias, Aside: t.Aside}
}

// Find looks for a namespace around the table, and at its folder.
func (w *world) Find(ctx context.Context, table, in string) (found tables.Found, _ error) {
	var refusal *refuse.Refusal
	if w.Read(func(l *job.Live) {
		found.Target, refusal = job.FindTable(l, table, in)
		found = w.registered(l.Catalogs(), found.Locator)
	}); refusal != nil {
		return found, refusal
	}
	return found, w.request(ctx, found.Locator, objectstore.List, objectstore.List)
}
