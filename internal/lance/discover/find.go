package discover

import (
	"context"
	"math"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// atOnce is how many datasets and folders are read at once.
const atOnce = objectstore.AtOnce

// Finder finds tables, and caches the registries of namespaces. It may be used by several at once.
type Finder struct {
	// Audit has Find look for missing files, too.
	Audit bool

	reader *inspect.Reader

	mu         sync.Mutex
	namespaces map[string]*namespace // by their folders
}

// NewFinder returns one that reads tables with a reader.
func NewFinder(reader *inspect.Reader) *Finder { return &Finder{reader: reader} }

// Found is a dataset that was found, or a folder that could not be looked into.
type Found struct {
	Table
	Dataset *lance.Dataset  // nil if Err is not, or if the table is set aside
	Stored  int64           // bytes of all files in its folder, if asked for
	Waste   inspect.Waste   // if that was asked for, or the finder audits
	Loss    inspect.Loss    // if the finder audits
	MemWAL  *inspect.MemWAL // likewise
	History inspect.History // likewise; only its last writer, and only if feature flags may lock that out
	Err     error
}

// Find reads all datasets at and below a locator. It calls found for each one, from many goroutines at once. With
// sizes it also adds up the sizes of their files. Options are as for [inspect.Reader.Open]. The error is that of ctx, or says
// why nothing at all can be read there.
func (f *Finder) Find(ctx context.Context, locator string, options map[string]string, sizes bool, found func(Found)) error {
	s := &search{Effort: Effort{Trust: remote}, named: true}
	s.read = func(ctx context.Context, p place, t Table) bool {
		table := Found{Table: t}
		if t.Aside.Code == "" {
			table = f.read(ctx, p, t, sizes)
		}
		if p.trusted && lance.CodeOf(table.Err) == lance.DatasetMissing {
			return false
		}
		f.examine(ctx, p, options, sizes, &table)
		if ctx.Err() == nil {
			found(table)
		}
		return true
	}
	s.failed = func(locator string, err error) { found(Found{Table: Table{Locator: locator}, Err: err}) }
	return f.search(ctx, locator, options, s)
}

// Read is Find for one table that is known to be one.
func (f *Finder) Read(ctx context.Context, t Table, options map[string]string, sizes bool) Found {
	in, err := f.reader.FS.Open(ctx, t.Locator, options)
	if err != nil {
		return Found{Table: t, Err: err}
	}
	p := place{Folder: in, locator: t.Locator}
	table := f.read(ctx, p, t, sizes)
	f.examine(ctx, p, options, sizes, &table)
	return table
}

// examine adds what an audit or the sizes ask for to a table that was read.
func (f *Finder) examine(ctx context.Context, p place, options map[string]string, sizes bool, table *Found) {
	if f.Audit && table.Dataset != nil {
		table.Loss = f.audit(ctx, p, options, sizes)
		table.MemWAL = f.reader.MemWAL(ctx, p.locator, options, table.Dataset)
		table.History = inspect.LastWriter(ctx, p, p.locator, table.Dataset)
	}
	if table.Dataset != nil && (f.Audit || sizes) && table.Dataset.MayWaste() {
		table.Waste, _ = tablefs.InTime(ctx, tablefs.HistoryTime, p.locator, func(ctx context.Context) (inspect.Waste, error) { // it is only advice
			return inspect.Weigh(ctx, p, table.Dataset, max(table.Stored, table.Loss.Unsized)/int64(len(table.Dataset.Fragments))), nil
		})
	}
}

func (f *Finder) read(ctx context.Context, p place, t Table, sizes bool) Found {
	var stored int64
	var err error
	if sizes { // first, so that what is written meanwhile does not count as unused
		stored, err = tablefs.StoredBytes(ctx, p)
	}
	var d *lance.Dataset
	if err == nil {
		d, err = tablefs.InTime(ctx, tablefs.StoreTime, p.locator, func(ctx context.Context) (*lance.Dataset, error) { return inspect.OpenSource(ctx, p, f.reader.Whole) })
	}
	if err == nil && d.BlobFolders != nil {
		manifest := d
		d, err = tablefs.InTime(ctx, tablefs.HistoryTime, p.locator, func(ctx context.Context) (*lance.Dataset, error) { return f.reader.WithBlobs(ctx, p, manifest) })
	}
	return Found{Table: t, Dataset: d, Stored: stored, Err: err}
}

// auditedFiles bounds the listing of one folder in an object store, where each thousand files cost a request.
const auditedFiles = 10_000

// audit looks for missing files. The table was read, so a failure only leaves that open.
func (f *Finder) audit(ctx context.Context, p place, options map[string]string, all bool) inspect.Loss {
	scheme, most := uri.Scheme(p.locator), auditedFiles
	if all || scheme == "file" {
		most = math.MaxInt
	}
	loss, err := tablefs.InTime(ctx, tablefs.HistoryTime, p.locator, func(ctx context.Context) (inspect.Loss, error) {
		return f.reader.MissingIn(ctx, p, scheme, options, most)
	})
	loss.Partial = loss.Partial || err != nil
	return loss
}
