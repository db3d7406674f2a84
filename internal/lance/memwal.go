package lance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job/uri"
)

const (
	memWALIndex  = "__lance_mem_wal"
	memWALSuffix = "_mem_wal" // of its folder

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

// HasMemWAL reports whether a dataset that was read whole has one.
func (d *Dataset) HasMemWAL() bool { return d.memWAL != nil }

// MemWAL counts the backlog of a dataset that was read whole. It returns nil, without any request, if that has no MemWAL.
func (r *Reader) MemWAL(ctx context.Context, locator string, options map[string]string, d *Dataset) *MemWAL {
	if !d.HasMemWAL() {
		return nil
	}
	c := &walCount{remote: uri.Scheme(locator) != "file"}
	_, err := inTime(ctx, storeTime, locator, func(ctx context.Context) (any, error) {
		in, err := r.source(ctx, locator, options)
		if err != nil {
			return nil, err
		}
		return nil, c.count(ctx, in, d.memWAL)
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

func (c *walCount) count(ctx context.Context, table folder, details []byte) error {
	name, merged, err := memWALDetails(details)
	if err != nil {
		return err
	}
	root := table.in(name)
	list, err := root.folders(ctx, "")
	if CodeOf(err) == DatasetMissing { // no writer has started yet
		return nil
	}
	c.add(MemWAL{Partial: list.next != ""})
	var shards errgroup.Group
	shards.SetLimit(manifestsAtOnce)
	c.entries.SetLimit(manifestsAtOnce)
	for _, id := range list.names {
		shards.Go(func() error { return inPart("shard "+clip(id), c.shard(ctx, root.in(id), merged[id])) })
	}
	return cmp.Or(err, shards.Wait(), c.entries.Wait())
}

// memWALDetails returns the folder of a MemWAL, and for each shard the last generation that is merged into the table.
func memWALDetails(details []byte) (name string, merged map[string]uint64, err error) {
	const compacted, folderID = 9, 13
	name = memWALSuffix
	merged = map[string]uint64{}
	err = walkMessage(details, func(field int32, v value) error {
		if field == folderID && len(v.bytes) > 0 {
			name = "_" + string(v.bytes) + memWALSuffix
		}
		if field != compacted {
			return nil
		}
		progress, err := lastFields(v.bytes)
		if err != nil {
			return err
		}
		shard, err := uuid(progress[1], "")
		merged[shard] = progress[2].number
		return err
	})
	if !fs.ValidPath(name) {
		err = errors.New("its folder is outside of the table")
	}
	return name, merged, err
}

func (c *walCount) shard(ctx context.Context, in folder, merged uint64) error {
	const replayAfter, generations = 3, 8
	state, err := c.shardManifest(ctx, in)
	if err != nil || state == nil {
		return err
	}
	var own MemWAL
	var flushed uint64
	err = walkMessage(state, func(field int32, v value) error {
		if field == replayAfter {
			flushed = v.number
		}
		if field != generations {
			return nil
		}
		g, err := lastFields(v.bytes)
		if g[1].number > merged {
			own.Generations++
			own.GenerationRows += c.generationRows(ctx, in, g)
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = c.list(ctx, in, "wal/", ".arrow", func(f entry, position uint64) {
		if position > flushed && f.size > fenceBytes {
			own.Entries++
			own.EntryBytes += f.size
			c.entries.Go(func() error { return c.entry(ctx, in, f) })
		}
	})
	own.Shards = min(own.Entries+own.Generations, 1)
	c.add(own)
	return err
}

// shardManifest returns the newest one, or nil if there is none or it is not known which that is.
func (c *walCount) shardManifest(ctx context.Context, in folder) ([]byte, error) {
	var newest entry
	var version uint64
	all, err := c.list(ctx, in, "manifest/", ".binpb", func(f entry, n uint64) {
		if n > version {
			newest, version = f, n
		}
	})
	if err != nil || !all || version == 0 {
		return nil, err
	}
	return readSmall(ctx, in, newest)
}

// list visits the numbered files of a folder. Their names are binary numbers with the lowest bit first.
func (c *walCount) list(ctx context.Context, in folder, sub, suffix string, visit func(entry, uint64)) (all bool, err error) {
	all = true
	err = in.walk(ctx, sub, func(f entry) bool {
		if n, err := strconv.ParseUint(strings.TrimSuffix(path.Base(f.path), suffix), 2, 64); err == nil {
			visit(f, bits.Reverse64(n))
		}
		all = c.listed.Add(1) <= maxWALListed
		return all
	})
	c.add(MemWAL{Partial: !all})
	return all, err
}

// generationRows opens a generation, which is a dataset, only if an older writer has not noted its rows.
func (c *walCount) generationRows(ctx context.Context, shard folder, generation map[int32]value) (rows int64) {
	const folderName, physicalRows = 2, 4
	if noted, found := generation[physicalRows]; found {
		return max(signed(noted.number), 0)
	}
	name := string(generation[folderName].bytes)
	if !fs.ValidPath(name) || !c.affords(0) {
		c.add(MemWAL{Partial: true})
		return 0
	}
	d, err := openSource(ctx, shard.in(name), true)
	if err != nil {
		c.fail(inPart("generation "+clip(name), err))
		return 0
	}
	for _, f := range d.Fragments {
		rows += f.Rows
	}
	return rows
}

func (c *walCount) entry(ctx context.Context, shard folder, f entry) error {
	if !c.affords(f.size) {
		return nil
	}
	o, err := shard.openFile(ctx, f)
	if err != nil {
		return err
	}
	defer o.Close()
	rows, err := streamRows(ctx, o)
	if err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	c.add(MemWAL{EntryRows: rows})
	return nil
}
