package tables

import (
	"context"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// maxHistories bounds the cache of histories.
const maxHistories = 200_000

// histories caches what was read of each table, so that each of its versions is read once.
type histories struct {
	mu sync.Mutex
	of map[job.TableKey]lance.History
}

func (c *histories) get(table job.TableKey) lance.History {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of[table]
}

func (c *histories) put(table job.TableKey, h lance.History) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil || len(c.of) >= maxHistories {
		c.of = map[job.TableKey]lance.History{}
	}
	c.of[table] = h
}

// History says who has written a table; see [lance.Reader.History].
func (r *Reader) History(ctx context.Context, table job.Target) (lance.History, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.History{}, err
	}
	h, err := r.whole.History(ctx, table.Locator, options, r.histories.get(table.TableKey()))
	if err == nil {
		r.histories.put(table.TableKey(), h)
	}
	return h, err
}

// Writes says how the application deletes and upserts; see [lance.Reader.Writes].
func (r *Reader) Writes(ctx context.Context, table job.Target, d *lance.Dataset) (lance.Writes, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.Writes{}, err
	}
	return r.datasets.Writes(ctx, table.Locator, options, d)
}

// Missing looks for the files of a table; see [lance.Reader.Missing].
func (r *Reader) Missing(ctx context.Context, table job.Target) (lance.Loss, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.Loss{}, err
	}
	return r.whole.Missing(ctx, table.Locator, options)
}

// LastWritten finds the last version that an application wrote; see [lance.Reader.LastWritten].
func (r *Reader) LastWritten(ctx context.Context, table job.Target) (lance.Handles, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.Handles{}, err
	}
	return r.whole.LastWritten(ctx, table.Locator, options)
}

// Held says what is kept for open handles; see [lance.Reader.Held].
func (r *Reader) Held(ctx context.Context, table job.Target) (lance.Handles, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.Handles{}, err
	}
	return r.whole.Held(ctx, table.Locator, options)
}

// MemWAL counts the backlog of a table; see [lance.Reader.MemWAL].
func (r *Reader) MemWAL(ctx context.Context, table job.Target, d *lance.Dataset) *lance.MemWAL {
	if !d.HasMemWAL() {
		return nil
	}
	_, options, err := r.options(ctx, table)
	if err != nil {
		return &lance.MemWAL{Partial: true, Error: err.Error()}
	}
	return r.whole.MemWAL(ctx, table.Locator, options, d)
}

// Clones finds the clones in a catalog; see [lance.Reader.ClonesAgain].
func (r *Reader) Clones(ctx context.Context, c *catalog.Catalog, earlier lance.Survey) lance.Survey {
	_, options, err := r.options(ctx, job.Target{Catalog: c.Name, Locator: c.Root})
	if err != nil {
		return lance.Survey{Doubt: err}
	}
	found := r.whole.ClonesAgain(ctx, c.Root, options, earlier)
	if c.REST() != "" {
		r.addOutlyingClones(ctx, c, options, &found)
	}
	return found
}

// Pinned returns the versions that branches and clones need; see [lance.Reader.Pinned].
func (r *Reader) Pinned(ctx context.Context, table job.Target, clones []lance.Clone) ([]int64, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return nil, err
	}
	return r.whole.Pinned(ctx, table.Locator, options, clones)
}

// Borrowers returns the clones and permutations that need versions of a table.
func (r *Reader) Borrowers(ctx context.Context, table job.Target, clones []lance.Clone) ([]string, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return nil, err
	}
	return r.whole.Borrowers(ctx, table.Locator, options, clones)
}

// Referenced returns the versions that clones and permutations refer to; see [lance.Reader.Referenced].
func (r *Reader) Referenced(ctx context.Context, table job.Target, clones []lance.Clone) ([]int64, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return nil, err
	}
	return r.whole.Referenced(ctx, table.Locator, options, clones)
}

// Untagged returns the versions that clones need and no tag keeps; see [lance.Reader.Untagged].
func (r *Reader) Untagged(ctx context.Context, table job.Target, clones []lance.Clone, newestStays bool) ([]int64, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return nil, err
	}
	return r.whole.Untagged(ctx, table.Locator, options, clones, newestStays)
}

// Expiring says what a cleanup would remove; see [lance.Reader.Expiring].
func (r *Reader) Expiring(ctx context.Context, table job.Target, at time.Time, keep time.Duration, spared job.Spared) (lance.Expiry, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.Expiry{}, err
	}
	return r.whole.Expiring(ctx, table.Locator, options, at, keep, spared)
}

// Space says what holds the files of a table; see [lance.Reader.Space].
func (r *Reader) Space(ctx context.Context, table job.Target, holds lance.Holds) (lance.Space, error) {
	_, options, err := r.options(ctx, table)
	if err != nil {
		return lance.Space{}, err
	}
	return r.whole.Space(ctx, table.Locator, options, holds)
}
