package tables

import (
	"cmp"
	"context"
	"maps"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

// sources has one for each catalog, with what that has cached.
type sources struct {
	env source.Env

	mu sync.Mutex
	of map[string]opened // by name
}

type opened struct {
	catalog *catalog.Catalog
	source  source.Source
}

// sourceOf opens another source for a catalog that has changed, and then forgets those of removed ones.
func (r *Reader) sourceOf(c *catalog.Catalog) source.Source {
	r.sources.mu.Lock()
	defer r.sources.mu.Unlock()
	if old, ok := r.sources.of[c.Name]; ok && catalog.Same(old.catalog, c) {
		return old.source
	}
	maps.DeleteFunc(r.sources.of, func(name string, _ opened) bool { return r.catalog(name) == nil })
	var s source.Source
	for i := 0; s == nil; i++ {
		s = kinds[i].Open(r.sources.env, c)
	}
	r.sources.of[c.Name] = opened{c, s}
	return s
}

func (r *Reader) catalogs() (all []*catalog.Catalog) {
	r.state.Read(func(l *job.Live) { all = l.Catalogs() })
	return all
}

// catalog returns nil if there is none of the name.
func (r *Reader) catalog(name string) (c *catalog.Catalog) {
	r.state.Read(func(l *job.Live) { c = l.Catalog(name) })
	return c
}

// catalogOf returns that of a target. A local table can be read without one.
func (r *Reader) catalogOf(table job.Target) (*catalog.Catalog, error) {
	c := r.catalog(table.Catalog)
	if c == nil && uri.Scheme(table.Locator) != uri.SchemeFile {
		return nil, &lance.Error{Code: lance.Unreadable, Dataset: table.Locator, Reason: "its catalog was removed"}
	}
	return cmp.Or(c, &catalog.Unnamed), nil
}

// read reads something of a table with the options that its catalog gives for it.
func read[T any](ctx context.Context, r *Reader, table job.Target, work func(storage.Options) (T, error)) (result T, _ error) {
	c, err := r.catalogOf(table)
	if err != nil {
		return result, err
	}
	if c.Name == "" && uri.Scheme(table.Locator) != uri.SchemeFile { // a status has only the locator
		if owner := r.claims(ctx, r.catalogs()).owner(table.Locator, nil); owner != nil && owner.HasExternalTables() {
			c = owner
		}
	}
	return source.Read(ctx, r.sourceOf(c), table, func(access source.Access) (T, error) { return work(access.Options) })
}

// Access returns the options with which a job begins on a table, or with which it goes on.
func (r *Reader) Access(ctx context.Context, table job.Target, need source.Need) (storage.Options, error) {
	c, err := r.catalogOf(table)
	if err != nil {
		return nil, err
	}
	access, err := r.sourceOf(c).Access(ctx, table, need)
	return access.Options, err
}

// Try tries the access to a catalog; see [source.Source].
func (r *Reader) Try(ctx context.Context, c *catalog.Catalog) (remark string, err error) {
	return r.sourceOf(c).Try(ctx)
}

// Complete checks and completes a catalog that is about to be stored; see [source.Kind].
func (r *Reader) Complete(ctx context.Context, c *catalog.Catalog) error {
	for _, kind := range kinds {
		if kind.Complete == nil {
			continue
		}
		if err := kind.Complete(ctx, r.sources.env, c); err != nil {
			return err
		}
	}
	return nil
}

// CheckUnmanaged refuses to change a table whose versions the service of any catalog manages, or may manage. The error is a
// *refuse.Refusal, or one of package lance.
func (r *Reader) CheckUnmanaged(ctx context.Context, table job.Target) error {
	var all source.Verdict
	for _, c := range r.catalogs() {
		registry, ok := r.sourceOf(c).(source.Registry)
		if !ok {
			continue
		}
		v, err := registry.CheckUnmanaged(ctx, table)
		if err != nil {
			return err
		}
		all = source.Verdict{Described: all.Described || v.Described, Doubt: cmp.Or(all.Doubt, v.Doubt)}
	}
	if all.Described {
		return nil
	}
	return all.Doubt
}
