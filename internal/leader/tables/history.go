package tables

import (
	"context"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// maxHistories bounds the cache of histories.
const maxHistories = 200_000

// histories caches what was read of each table, so that each of its versions is read once.
type histories struct {
	mu sync.Mutex
	of map[job.TableKey]inspect.History
}

func (c *histories) get(table job.TableKey) inspect.History {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of[table]
}

func (c *histories) put(table job.TableKey, h inspect.History) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil || len(c.of) >= maxHistories {
		c.of = map[job.TableKey]inspect.History{}
	}
	c.of[table] = h
}

// History says who has written a table; see [inspect.Reader.History].
func (r *Reader) History(ctx context.Context, table job.Target) (inspect.History, error) {
	h, err := read(ctx, r, table, func(options storage.Options) (inspect.History, error) {
		return r.whole.History(ctx, table.Locator, options, r.histories.get(table.TableKey()))
	})
	if err == nil {
		r.histories.put(table.TableKey(), h)
	}
	return h, err
}

// LateDelete looks for a delete that Lance has ignored; see [inspect.Reader.LateDelete].
func (r *Reader) LateDelete(ctx context.Context, table job.Target, d *lance.Dataset, since inspect.Since) (string, error) {
	return read(ctx, r, table, func(options storage.Options) (string, error) {
		return r.whole.LateDelete(ctx, table.Locator, options, d, since)
	})
}

// Marks returns the jobs that have last changed a table; see [inspect.Reader.Marks].
func (r *Reader) Marks(ctx context.Context, table job.Target) ([]job.AuthorMark, error) {
	return read(ctx, r, table, func(options storage.Options) ([]job.AuthorMark, error) {
		return r.whole.Marks(ctx, table.Locator, options)
	})
}

// Writes says how the application deletes and upserts; see [inspect.Reader.Writes].
func (r *Reader) Writes(ctx context.Context, table job.Target, d *lance.Dataset) (inspect.Writes, error) {
	return read(ctx, r, table, func(options storage.Options) (inspect.Writes, error) {
		return r.datasets.Writes(ctx, table.Locator, options, d)
	})
}

// Missing looks for the files of a table; see [inspect.Reader.Missing].
func (r *Reader) Missing(ctx context.Context, table job.Target) (inspect.Loss, error) {
	return read(ctx, r, table, func(options storage.Options) (inspect.Loss, error) {
		return r.whole.Missing(ctx, table.Locator, options)
	})
}

// LastWritten finds the last version that an application wrote; see [liveness.LastWritten].
func (r *Reader) LastWritten(ctx context.Context, table job.Target) (liveness.Handles, error) {
	return read(ctx, r, table, func(options storage.Options) (liveness.Handles, error) {
		return liveness.LastWritten(ctx, &r.whole.FS, table.Locator, options)
	})
}

// OpenHandles says what is kept for open handles; see [liveness.Held].
func (r *Reader) OpenHandles(ctx context.Context, table job.Target) (liveness.Handles, error) {
	return read(ctx, r, table, func(options storage.Options) (liveness.Handles, error) {
		return liveness.MeasureHandles(ctx, &r.whole.FS, table.Locator, options)
	})
}

// MemWAL counts the backlog of a table; see [inspect.Reader.MemWAL].
func (r *Reader) MemWAL(ctx context.Context, table job.Target, d *lance.Dataset) *inspect.MemWAL {
	if !d.HasMemWAL() {
		return nil
	}
	backlog, err := read(ctx, r, table, func(options storage.Options) (*inspect.MemWAL, error) {
		return r.whole.MemWAL(ctx, table.Locator, options, d), nil
	})
	if err != nil {
		return &inspect.MemWAL{Partial: true, Error: err.Error()}
	}
	return backlog
}

// Clones finds the clones in a catalog; see [discover.Finder.ClonesAgain].
func (r *Reader) Clones(ctx context.Context, c *catalog.Catalog, earlier discover.Survey) discover.Survey {
	tablefs.ListAfresh(ctx) // cleanups rely on what a search has found since its start
	return r.sourceOf(c).Clones(ctx, earlier)
}

// Pinned returns the versions that branches and clones need; see [liveness.Pinned].
func (r *Reader) Pinned(ctx context.Context, table job.Target, clones []discover.Clone) ([]int64, error) {
	return read(ctx, r, table, func(options storage.Options) ([]int64, error) {
		return liveness.Pinned(ctx, &r.whole.FS, table.Locator, options, clones)
	})
}

// Borrowers returns the clones and permutations that need versions of a table.
func (r *Reader) Borrowers(ctx context.Context, table job.Target, clones []discover.Clone) ([]string, error) {
	return read(ctx, r, table, func(options storage.Options) ([]string, error) {
		return liveness.Borrowers(ctx, &r.whole.FS, table.Locator, options, clones)
	})
}

// ErasureHolders names what may keep removed values beyond a time; see [liveness.ErasureHolders].
func (r *Reader) ErasureHolders(ctx context.Context, table job.Target, clones []discover.Clone, until time.Time) (reason.Reason, error) {
	return read(ctx, r, table, func(options storage.Options) (reason.Reason, error) {
		return liveness.ErasureHolders(ctx, &r.whole.FS, table.Locator, options, clones, until)
	})
}

// Referenced returns the versions that clones and permutations refer to; see [liveness.Referenced].
func (r *Reader) Referenced(ctx context.Context, table job.Target, clones []discover.Clone) ([]int64, error) {
	return read(ctx, r, table, func(options storage.Options) ([]int64, error) {
		return liveness.Referenced(ctx, &r.whole.FS, table.Locator, options, clones)
	})
}

// Untagged returns the versions that clones need and no tag keeps; see [liveness.Untagged].
func (r *Reader) Untagged(ctx context.Context, table job.Target, clones []discover.Clone, newestStays bool) ([]int64, error) {
	return read(ctx, r, table, func(options storage.Options) ([]int64, error) {
		return liveness.Untagged(ctx, &r.whole.FS, table.Locator, options, clones, newestStays)
	})
}

// Expiring says what a cleanup would remove; see [liveness.Expiring].
func (r *Reader) Expiring(ctx context.Context, table job.Target, at time.Time, keep time.Duration, spared job.Spared) (liveness.Expiry, error) {
	return read(ctx, r, table, func(options storage.Options) (liveness.Expiry, error) {
		return liveness.Expiring(ctx, &r.whole.FS, table.Locator, options, at, keep, spared)
	})
}

// Space says what keeps the files of a table; see [liveness.Measure].
func (r *Reader) Space(ctx context.Context, table job.Target, keepers liveness.Keep) (liveness.Space, error) {
	return read(ctx, r, table, func(options storage.Options) (liveness.Space, error) {
		return liveness.Measure(ctx, &r.whole, table.Locator, options, keepers)
	})
}

// Kept says what the tags, branches and clones of a table keep; see [liveness.ReadKept].
func (r *Reader) Kept(ctx context.Context, table job.Target, clones []discover.Clone) (liveness.Kept, error) {
	return read(ctx, r, table, func(options storage.Options) (liveness.Kept, error) {
		return liveness.ReadKept(ctx, &r.whole.FS, table.Locator, options, clones)
	})
}

// BreakDown says where the size of a table goes; see [liveness.BreakDown].
func (r *Reader) BreakDown(ctx context.Context, table job.Target, clones []discover.Clone) (*liveness.Breakdown, error) {
	return read(ctx, r, table, func(options storage.Options) (*liveness.Breakdown, error) {
		return liveness.BreakDown(ctx, &r.whole, table.Locator, options, clones)
	})
}
