// Package tables opens tables with the storage options of their catalogs.
package tables

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

// secretTime bounds the resolving of a catalog's references.
const secretTime = 5 * time.Second

const giveSecret = "give each master the file or the variable that the reference names"

// State is what is read of the replicated state.
type State interface {
	Read(func(*job.Live))
}

// Opener reads the latest version of a table; see [Reader.Open].
type Opener func(ctx context.Context, table job.Target) (*lance.Dataset, error)

// Reader opens tables.
type Reader struct {
	state     State
	resolver  dispatch.Resolver
	datasets  inspect.Reader
	whole     inspect.Reader
	lookup    *discover.Finder // over datasets
	finder    *discover.Finder // over whole
	histories histories
	links     links
	rest      restCaches
}

// New returns a Reader.
func New(state State, resolver dispatch.Resolver) *Reader {
	r := &Reader{state: state, resolver: resolver, whole: inspect.Reader{Whole: true}, rest: restCaches{of: map[*catalog.Catalog]*restCache{}}}
	r.lookup = discover.NewFinder(&r.datasets)
	r.finder = discover.NewFinder(&r.whole)
	return r
}

// Open reads the latest version of the table at a target's locator. Its errors are those of package lance. If a catalog
// has no such table, the error names similar ones.
func (r *Reader) Open(ctx context.Context, table job.Target) (*lance.Dataset, error) {
	cat, options, err := r.options(ctx, table)
	if err != nil {
		return nil, err
	}
	d, err := r.datasets.Open(ctx, table.Locator, options)
	missing, ok := errors.AsType[*lance.Error](err)
	if ok && missing.Code == lance.DatasetMissing && cat != nil && catalog.Above([]*catalog.Catalog{cat}, table.Locator) != nil {
		if near := r.lookup.Near(ctx, cat.Root, table.Locator, options); len(near) > 0 {
			missing.Reason += "; the nearest names are " + strings.Join(near, ", ")
		}
	}
	return d, err
}

// FindCopy is [discover.Finder.FindCopy] with the table's storage options, with which a worker reads the copy, too.
func (r *Reader) FindCopy(ctx context.Context, table job.Target, backup string) (string, error) {
	cat, options, err := r.options(ctx, table)
	if err != nil {
		return "", err
	}
	root := table.Locator
	if cat != nil && cat.Root != "" {
		root = cat.Root
	}
	return r.lookup.FindCopy(ctx, root, table.Locator, backup, options)
}

// StoredWidth is [inspect.Reader.StoredWidth] for a table of a catalog.
func (r *Reader) StoredWidth(ctx context.Context, table job.Target, column string) float64 {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return 0
	}
	return r.datasets.StoredWidth(ctx, table.Locator, options, column)
}

// Examine is Open with all that upkeep needs to know.
func (r *Reader) Examine(ctx context.Context, table job.Target) (*lance.Dataset, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return nil, err
	}
	return r.whole.Open(ctx, table.Locator, options)
}

// Written returns when a version of a table was written; see [inspect.Reader.Written].
func (r *Reader) Written(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return time.Time{}, err
	}
	return r.whole.Written(ctx, table.Locator, options, version, scheme)
}

// SegmentBytes returns the size of an index segment; see [inspect.Reader.SegmentBytes].
func (r *Reader) SegmentBytes(ctx context.Context, table job.Target, uuid string) (int64, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return 0, err
	}
	return r.whole.SegmentBytes(ctx, table.Locator, options, uuid)
}

// VectorDefinition reads what a manifest does not say of a vector index; see [inspect.Reader.VectorDefinition].
func (r *Reader) VectorDefinition(ctx context.Context, table job.Target, uuid string) (lance.Definition, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.Definition{}, err
	}
	return r.whole.VectorDefinition(ctx, table.Locator, options, uuid)
}

// ForWorker returns the storage options that a worker is sent; see [tablefs.FS.ForWorker].
func (r *Reader) ForWorker(ctx context.Context, locator string, options map[string]string, sameMachine bool) map[string]string {
	return r.datasets.FS.ForWorker(ctx, locator, options, sameMachine)
}

// Try tries the access to a catalog's root; see [tablefs.FS.Try].
func (r *Reader) Try(ctx context.Context, catalog *catalog.Catalog) (remark string, err error) {
	within, cancel := context.WithTimeout(ctx, secretTime)
	defer cancel()
	options, err := dispatch.StorageOptions(within, r.resolver, catalog)
	if err != nil {
		return "", &lance.Error{Code: lance.Unreadable, Reason: err.Error(), Step: remedy.Do(giveSecret)}
	}
	if catalog.Root == "" {
		return "", nil
	}
	if err := r.tryREST(ctx, catalog); err != nil {
		return "", err
	}
	return r.datasets.FS.Try(ctx, catalog.Root, options)
}

// options returns a target's catalog, and what opens its tables.
func (r *Reader) options(ctx context.Context, table job.Target) (catalog *catalog.Catalog, options map[string]string, err error) {
	r.state.Read(func(l *job.Live) { catalog = l.Catalog(table.Catalog) })
	if uri.Scheme(table.Locator) == "file" {
		return catalog, nil, nil
	}
	if catalog == nil {
		return nil, nil, &lance.Error{Code: lance.Unreadable, Dataset: table.Locator, Reason: "its catalog was removed"}
	}
	within, cancel := context.WithTimeout(ctx, secretTime)
	defer cancel()
	options, err = dispatch.StorageOptions(within, r.resolver, catalog)
	if err != nil && (ctx.Err() == nil || !errors.Is(err, ctx.Err())) {
		err = &lance.Error{Code: lance.Unreadable, Dataset: table.Locator, Reason: "cannot open its store", Err: err}
	}
	return catalog, options, err
}
