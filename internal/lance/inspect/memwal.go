package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"math/bits"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// Bounds of counting one backlog. On a disk only headers are read, so the last two are for object stores.
	maxWALListed = 100_000
	maxWALReads  = 1000
	maxWALBytes  = 64 << 20

	// fenceBytes bounds the entry without rows by which a writer claims a shard. No record batch fits into so few.
	fenceBytes = 256
)

// MemWAL is what a table's write-ahead log holds, and the table does not yet. Each logged update or deletion is a row.
type MemWAL struct {
	Shards         int    `json:"shards" doc:"that have a backlog"`
	Entries        int    `json:"wal_entries" doc:"that are not flushed to a generation yet"`
	EntryBytes     int64  `json:"wal_bytes"`
	EntryRows      int64  `json:"wal_rows"`
	Generations    int    `json:"generations" doc:"that are flushed, and not merged into the table yet"`
	GenerationRows int64  `json:"generation_rows"`
	Partial        bool   `json:"partial,omitzero" doc:"not all of it was read, so the figures are lower bounds"`
	Error          string `json:"error,omitzero" doc:"why a part could not be read"`
}

// Empty reports whether nothing waits to be merged. That holds for nil, too.
func (m *MemWAL) Empty() bool { return m == nil || *m == MemWAL{} }

// MemWAL counts the backlog of a dataset that was read whole. It returns nil, without any request, if that has no MemWAL.
func (r *Reader) MemWAL(ctx context.Context, locator string, options map[string]string, d *lance.Dataset) *MemWAL {
	if !d.HasMemWAL() {
		return nil
	}
	c := &walCount{remote: uri.Scheme(locator) != "file"}
	_, err := tablefs.InTime(ctx, tablefs.StoreTime, locator, func(ctx context.Context) (any, error) {
		in, err := r.FS.Open(ctx, locator, options)
		if err != nil {
			return nil, err
		}
		return nil, c.count(ctx, in, d)
	})
	c.fail(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	return new(c.sum)
}

// walCount is the counting of one backlog, by many goroutines.
type walCount struct {
	remote               bool
	listed, reads, bytes atomic.Int64
	entries              errgroup.Group

	mu  sync.Mutex
	sum MemWAL
}

func (c *walCount) add(m MemWAL) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum.Shards += m.Shards
	c.sum.Entries += m.Entries
	c.sum.EntryBytes += m.EntryBytes
	c.sum.EntryRows += m.EntryRows
	c.sum.Generations += m.Generations
	c.sum.GenerationRows += m.GenerationRows
	c.sum.Partial = c.sum.Partial || m.Partial
	c.sum.Error = cmp.Or(c.sum.Error, m.Error)
}

func (c *walCount) fail(err error) {
	if err != nil {
		c.add(MemWAL{Partial: true, Error: err.Error()})
	}
}

// affords reports whether a file may still be read.
func (c *walCount) affords(size int64) bool {
	within := !c.remote || c.reads.Add(1) <= maxWALReads && c.bytes.Add(size) <= maxWALBytes
	c.add(MemWAL{Partial: !within})
	return within
}

func (c *walCount) count(ctx context.Context, table tablefs.Folder, d *lance.Dataset) error {
	name, merged, err := d.MemWALDetails()
	if err != nil {
		return err
	}
	root := table.In(name)
	list, err := root.Folders(ctx, "")
	if lance.CodeOf(err) == lance.DatasetMissing { // no writer has started yet
		return nil
	}
	c.add(MemWAL{Partial: list.Next != ""})
	var shards errgroup.Group
	shards.SetLimit(manifestsAtOnce)
	c.entries.SetLimit(manifestsAtOnce)
	for _, id := range list.Names {
		shards.Go(func() error {
			return lance.InPart("shard "+safetext.ShortEscape(id), c.shard(ctx, root.In(id), merged[id]))
		})
	}
	return cmp.Or(err, shards.Wait(), c.entries.Wait())
}

func (c *walCount) shard(ctx context.Context, in tablefs.Folder, merged uint64) error {
	state, err := c.shardManifest(ctx, in)
	if err != nil || state == nil {
		return err
	}
	var own MemWAL
	flushed, err := lance.DecodeShard(state, func(g lance.Generation) {
		if g.Number > merged {
			own.Generations++
			own.GenerationRows += c.generationRows(ctx, in, g)
		}
	})
	if err != nil {
		return err
	}
	_, err = c.list(ctx, in, "wal/", ".arrow", func(f tablefs.Entry, position uint64) {
		if position > flushed && f.Size > fenceBytes {
			own.Entries++
			own.EntryBytes += f.Size
			c.entries.Go(func() error { return c.entry(ctx, in, f) })
		}
	})
	own.Shards = min(own.Entries+own.Generations, 1)
	c.add(own)
	return err
}

// shardManifest returns the newest one, or nil if there is none or it is not known which that is.
func (c *walCount) shardManifest(ctx context.Context, in tablefs.Folder) ([]byte, error) {
	var newest tablefs.Entry
	var version uint64
	all, err := c.list(ctx, in, "manifest/", ".binpb", func(f tablefs.Entry, n uint64) {
		if n > version {
			newest, version = f, n
		}
	})
	if err != nil || !all || version == 0 {
		return nil, err
	}
	return tablefs.ReadSmall(ctx, in, newest)
}

// list visits the numbered files of a folder. Their names are binary numbers with the lowest bit first.
func (c *walCount) list(ctx context.Context, in tablefs.Folder, sub, suffix string, visit func(tablefs.Entry, uint64)) (all bool, err error) {
	all = true
	err = in.Walk(ctx, sub, func(f tablefs.Entry) bool {
		if n, err := strconv.ParseUint(strings.TrimSuffix(path.Base(f.Path), suffix), 2, 64); err == nil {
			visit(f, bits.Reverse64(n))
		}
		all = c.listed.Add(1) <= maxWALListed
		return all
	})
	c.add(MemWAL{Partial: !all})
	return all, err
}

// generationRows opens a generation, which is a dataset, only if an older writer has not noted its rows.
func (c *walCount) generationRows(ctx context.Context, shard tablefs.Folder, g lance.Generation) (rows int64) {
	if g.HasRows {
		return g.Rows
	}
	name := g.Folder
	if !fs.ValidPath(name) || !c.affords(0) {
		c.add(MemWAL{Partial: true})
		return 0
	}
	d, err := OpenSource(ctx, shard.In(name), true)
	if err != nil {
		c.fail(lance.InPart("generation "+safetext.ShortEscape(name), err))
		return 0
	}
	for _, f := range d.Fragments {
		rows += f.Rows
	}
	return rows
}

func (c *walCount) entry(ctx context.Context, shard tablefs.Folder, f tablefs.Entry) error {
	if !c.affords(f.Size) {
		return nil
	}
	o, err := shard.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer o.Close()
	rows, err := lance.StreamRows(ctx, o)
	if err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	c.add(MemWAL{EntryRows: rows})
	return nil
}
