package store

import (
	"bytes"
	"fmt"
	"slices"
	"sort"

	"go.etcd.io/bbolt"

	"github.com/lancemaster/lancemaster/internal/job"
)

// The memtable's size bounds memory, and the replay after a crash. At dueMemtable it should be flushed in the background.
// At maxMemtable a commit does it, and waits.
const dueMemtable, maxMemtable = 2 << 20, 8 << 20

// packedFill is how full bbolt leaves a page that it splits. Most blocks are appended, so its default of a half would
// double the file.
const packedFill = 0.9

// FlushDue reports whether the memtable has grown large.
func (s *Store) FlushDue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mem.size >= dueMemtable
}

// Flush makes all that was committed durable, in one synced transaction of bbolt. No Tx may be open.
func (s *Store) Flush() error { return s.BeginFlush()() }

// BeginFlush waits for an earlier flush and freezes the memtable. No Tx may be open during the call. The caller must call
// finish once, which does the writing; transactions may go on meanwhile.
func (s *Store) BeginFlush() (finish func() error) {
	s.flushing.Lock()
	var cluster job.Cluster
	var frozen memtable
	if s.failed == nil {
		s.failed = s.Read(func(r *Reader) (err error) {
			if frozen = r.mem; frozen.size > 0 {
				cluster, err = r.Cluster()
			}
			return err
		})
	}
	if s.failed != nil || frozen.size == 0 {
		err := s.failed
		s.flushing.Unlock()
		return func() error { return err }
	}
	s.update(func() { s.frozen, s.mem = frozen, memtable{} })
	return func() error {
		defer s.flushing.Unlock()
		err := s.db.Update(func(tx *bbolt.Tx) error {
			s.db.AllocSize = growth(tx.Size())
			return frozen.writeTo(tx, cluster.Level >= packLevel)
		})
		if err != nil {
			s.failed = fmt.Errorf("cannot write the state file: %w", err)
			return s.failed
		}
		// Until here a reader may get the frozen memtable with the new file, which shows the same as with the old one.
		s.update(func() { s.frozen = memtable{} })
		return nil
	}
}

func (m *memtable) writeTo(tx *bbolt.Tx, packed bool) (err error) {
	for n, tree := range m.trees {
		b, changes := tx.Bucket(bucketNames[n]), tree.appendTo(nil)
		if packed && packings[n].size > 0 {
			b.FillPercent = packedFill
			if changes, err = repack(b.Cursor(), n, changes); err != nil {
				return err
			}
		}
		for _, e := range changes {
			if e.value == nil {
				err = b.Delete(e.key)
			} else {
				err = b.Put(e.key, e.value)
			}
			if err != nil {
				return fmt.Errorf("bucket %s: %w", bucketNames[n], err)
			}
		}
	}
	return nil
}

// repack turns sorted changes of entries into changes of blocks. An entry belongs to the first block whose key is not
// below its own, or else to the last block.
func repack(c *bbolt.Cursor, bucket int, changes []entry) (blocks []entry, err error) {
	lastKey, lastValue := c.Last()
	var merged []entry
	for len(changes) > 0 {
		key, value := c.Seek(changes[0].key)
		n := len(changes)
		if key == nil || bytes.Equal(key, lastKey) {
			key, value = lastKey, lastValue
		} else {
			n = sort.Search(n, func(i int) bool { return bytes.Compare(changes[i].key, key) > 0 })
		}
		var stored []entry
		if key != nil {
			if stored, err = unpack(bucket, key, value); err != nil {
				return nil, err
			}
		}
		var changed bool
		merged, changed = merge(merged[:0], stored, changes[:n])
		changes = changes[n:]
		if !changed {
			continue
		}
		fresh := packings[bucket].pack(merged)
		if key != nil && !slices.ContainsFunc(fresh, func(e entry) bool { return bytes.Equal(e.key, key) }) {
			blocks = append(blocks, entry{key: key})
		}
		blocks = append(blocks, fresh...)
	}
	return blocks, nil
}

// merge appends the stored entries as they are after the changes. Deleting what was never stored changes nothing.
func merge(into, stored, changes []entry) (merged []entry, changed bool) {
	for _, c := range changes {
		i, found := slices.BinarySearchFunc(stored, c.key, func(e entry, key []byte) int { return bytes.Compare(e.key, key) })
		into, stored = append(into, stored[:i]...), stored[i:]
		if found {
			stored = stored[1:]
		}
		if c.value != nil {
			into = append(into, c)
		}
		changed = changed || found || c.value != nil
	}
	return append(into, stored...), changed
}
