// Package tables finds and opens tables, through the sources of their catalogs.
package tables

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// State is what is read of the replicated state.
type State interface {
	Read(func(*job.Live))
}

// Opener reads the latest version of a table; see [Reader.Open].
type Opener func(ctx context.Context, table job.Target) (*lance.Dataset, error)

// Reader opens tables.
type Reader struct {
	state     State
	datasets  inspect.Reader
	whole     inspect.Reader
	lookup    *discover.Finder // over datasets
	finder    *discover.Finder // over whole
	histories histories
	links     links
	sources   sources
}

// New returns a Reader.
func New(state State, secrets source.Resolver) *Reader {
	r := &Reader{state: state, whole: inspect.Reader{Whole: true}}
	r.whole.FS.Cache = new(tablefs.Cache)
	r.datasets.FS.Cache = r.whole.FS.Cache
	r.lookup = discover.NewFinder(&r.datasets)
	r.finder = discover.NewFinder(&r.whole)
	r.sources.env = source.Env{Catalogs: r.catalogs, Secrets: secrets, Reader: &r.whole, Finder: r.finder}
	r.sources.of = map[string]opened{}
	return r
}

// Open reads the latest version of the table at a target's locator. Its errors are those of package lance. If a catalog
// has no such table, the error names similar ones.
func (r *Reader) Open(ctx context.Context, table job.Target) (*lance.Dataset, error) {
	return read(ctx, r, table, func(options storage.Options) (*lance.Dataset, error) {
		d, err := r.datasets.Open(ctx, table.Locator, options)
		missing, ok := errors.AsType[*lance.Error](err)
		if root := r.rootOf(table); ok && missing.Code == lance.DatasetMissing && root != table.Locator {
			if near := r.lookup.Near(ctx, root, table.Locator, options); len(near) > 0 {
				missing.Reason += "; the nearest names are " + strings.Join(near, ", ")
			}
		}
		return d, err
	})
}

// rootOf returns that of a table's catalog if the table is below it, and else its own locator.
func (r *Reader) rootOf(table job.Target) string {
	if c := r.catalog(table.Catalog); c != nil && c.Root != "" && uri.Within(table.Locator, c.Root) {
		return c.Root
	}
	return table.Locator
}

// FindCopy is [discover.Finder.FindCopy] with the table's storage options, with which a worker reads the copy, too.
func (r *Reader) FindCopy(ctx context.Context, table job.Target, backup string) (string, error) {
	return read(ctx, r, table, func(options storage.Options) (string, error) {
		return r.lookup.FindCopy(ctx, r.rootOf(table), table.Locator, backup, options)
	})
}

// StoredWidth is [inspect.Reader.StoredWidth] for a table of a catalog. It is 0 if that cannot be read.
func (r *Reader) StoredWidth(ctx context.Context, table job.Target, column string) float64 {
	width, _ := read(ctx, r, table, func(options storage.Options) (float64, error) {
		return r.datasets.StoredWidth(ctx, table.Locator, options, column), nil
	})
	return width
}

// Examine is Open with all that upkeep needs to know.
func (r *Reader) Examine(ctx context.Context, table job.Target) (*lance.Dataset, error) {
	return read(ctx, r, table, func(options storage.Options) (*lance.Dataset, error) {
		return r.whole.Open(ctx, table.Locator, options)
	})
}

// Written returns when a version of a table was written; see [inspect.Reader.Written].
func (r *Reader) Written(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error) {
	return read(ctx, r, table, func(options storage.Options) (time.Time, error) {
		return r.whole.Written(ctx, table.Locator, options, version, scheme)
	})
}

// Committed returns when a version of a table was committed; see [inspect.Reader.Committed].
func (r *Reader) Committed(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error) {
	return read(ctx, r, table, func(options storage.Options) (time.Time, error) {
		return r.whole.Committed(ctx, table.Locator, options, version, scheme)
	})
}

// SegmentBytes returns the size of an index segment; see [inspect.Reader.SegmentBytes].
func (r *Reader) SegmentBytes(ctx context.Context, table job.Target, uuid string) (int64, error) {
	return read(ctx, r, table, func(options storage.Options) (int64, error) {
		return r.whole.SegmentBytes(ctx, table.Locator, options, uuid)
	})
}

// VectorDefinition reads what a manifest does not say of a vector index; see [inspect.Reader.VectorDefinition].
func (r *Reader) VectorDefinition(ctx context.Context, table job.Target, uuid string) (lance.Definition, error) {
	return read(ctx, r, table, func(options storage.Options) (lance.Definition, error) {
		return r.whole.VectorDefinition(ctx, table.Locator, options, uuid)
	})
}

// ForWorker returns the storage options that a worker is sent; see [tablefs.FS.ForWorker].
func (r *Reader) ForWorker(ctx context.Context, locator string, options map[string]string, sameMachine bool) map[string]string {
	return r.datasets.FS.ForWorker(ctx, locator, options, sameMachine)
}
