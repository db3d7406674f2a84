package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// format is the layout described in doc.go. Another layout gets another number.
const format byte = 1

// initialMapSize is address space, not memory or disk. When the file outgrows its map, bbolt waits for all read
// transactions before it maps the file again. A snapshot may stream for minutes, and nothing would be applied
// meanwhile. So the map is larger than the file will ever be. On 32-bit systems, where address space is scarce, 1 GiB
// has to do.
const initialMapSize = int(1<<30) << (4 * (^uint(0) >> 63))

// lockTimeout bounds the wait for the file's lock. It is above 0 because a process
// that has just been killed may not be gone entirely.
const lockTimeout = time.Second

// restoreSuffix marks a snapshot that is being received beside the state file.
const restoreSuffix = ".restore"

// BarrierBucket is no part of the state. A file that has anything in it is refused by the releases that do not know it.
const BarrierBucket = "converted to a newer format"

// Store is an open state file.
type Store struct {
	db *bbolt.DB

	// flushing is held from the begin of a flush to its end, and guards failed. After a failure nothing more is flushed:
	// the file would have a gap.
	flushing sync.Mutex
	failed   error

	// mu makes a reader get memtables and a state of the file that belong together. mem lies on top of frozen, which is
	// being flushed.
	mu          sync.Mutex
	mem, frozen memtable
}

func (s *Store) update(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// Open opens or creates the state file, and removes what an interrupted restore
// left beside it. Its directory must exist.
func Open(path string) (*Store, error) {
	if err := os.Remove(path + restoreSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("cannot remove what an interrupted restore left: %w", err)
	}
	s, err := openFile(path)
	if err != nil {
		return nil, err
	}
	if err := syncDir(filepath.Dir(path)); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// growth is by how much a state file of some size is extended. bbolt's 16 MB would be most of a copy of a small folder of tables.
func growth(size int64) int { return int(min(max(size/4, 32<<10), 16<<20)) }

func openFile(path string) (s *Store, err error) {
	// bbolt panics on some damaged files instead of returning an error. Reading beyond the end of a truncated file
	// faults, which would end the process without a message.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	// After a panic the file stays mapped and locked until the process ends. It does end, since it cannot run without
	// its state.
	defer func() {
		if fault := recover(); fault != nil {
			s, err = nil, damaged(path, fmt.Errorf("%v", fault))
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{
		Timeout:         lockTimeout,
		InitialMmapSize: initialMapSize,
		// The list of free pages is kept as a map. With an array, a commit takes longer the more retention has freed.
		// The list is not written with each commit, since a large one would make commits slow. Close writes it once,
		// and opening after a crash walks the pages instead.
		FreelistType:   bbolt.FreelistMapType,
		NoFreelistSync: true,
		NoStatistics:   true,
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("another process uses this data directory: it holds the lock of %s;"+
			" stop that process, or give this one a directory of its own (%w)", path, err)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum),
		errors.Is(err, bolterrors.ErrVersionMismatch):
		return nil, damaged(path, err)
	case err != nil:
		return nil, fmt.Errorf("cannot open the state file: %w", err)
	}
	db.AllocSize = growth(0)
	s = &Store{db: db}
	if err := s.prepare(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

func damaged(path string, cause error) error {
	return fmt.Errorf("the state file %s is damaged: %w; move it away and start again:"+
		" the node rebuilds it from its Raft log and snapshots", path, cause)
}

// prepare makes a new file's buckets, or checks the format of an old one. It does not touch files of another version or
// another program. A file from an older build of the same format gets the buckets that it lacks.
func (s *Store) prepare() error {
	empty, lacks := false, false
	err := s.db.View(func(tx *bbolt.Tx) error {
		if info, err := os.Stat(s.db.Path()); err != nil {
			return fmt.Errorf("cannot open the state file: %w", err)
		} else if info.Size() < tx.Size() {
			return damaged(s.db.Path(), fmt.Errorf("it is cut off after %d of %d bytes", info.Size(), tx.Size()))
		}
		meta := tx.Bucket(bucketNames[bucketMeta])
		if meta == nil {
			first, _ := tx.Cursor().First()
			if empty = first == nil; !empty {
				return fmt.Errorf("%s is not a state file of lancemaster; look at the configured data directory", s.db.Path())
			}
			return nil
		}
		for _, name := range bucketNames {
			lacks = lacks || tx.Bucket(name) == nil
		}
		return CheckFormat(tx)
	})
	if err != nil || !empty && !lacks {
		return err
	}
	return s.db.Update(func(tx *bbolt.Tx) error {
		for _, name := range bucketNames {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return fmt.Errorf("cannot prepare the state file: %w", err)
			}
		}
		return tx.Bucket(bucketNames[bucketMeta]).Put(metaFormat, []byte{format})
	})
}

// CheckFormat refuses a state file that a newer build has written. It only reads.
func CheckFormat(tx *bbolt.Tx) error {
	meta := tx.Bucket(bucketNames[bucketMeta])
	if meta == nil {
		return nil
	}
	if have := meta.Get(metaFormat); !bytes.Equal(have, []byte{format}) {
		return fmt.Errorf("the state file %s has format %v, this build knows format %d;"+
			" start the version that wrote it", tx.DB().Path(), have, format)
	}
	return checkForeign(tx)
}

// checkForeign refuses data in buckets that this build does not know. A newer build may create its buckets at once, but
// fills them only when its feature level is in force.
func checkForeign(tx *bbolt.Tx) error {
	return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
		known := slices.ContainsFunc(bucketNames[:], func(n []byte) bool { return bytes.Equal(n, name) })
		if known || string(name) == BarrierBucket {
			return nil
		}
		if first, _ := b.Cursor().First(); first == nil {
			return nil
		}
		return &journal.UnsupportedError{
			What: fmt.Sprintf("the state file %s", tx.DB().Path()), Why: fmt.Sprintf("what bucket %q holds is not known here", name),
		}
	})
}

// Close flushes, and ends the use of the file. No transaction may be open. It writes the list of free pages, so that the
// next Open need not search the whole file for them.
func (s *Store) Close() error {
	flushing := s.Flush()
	s.db.NoFreelistSync = false
	err := s.db.Update(func(*bbolt.Tx) error { return nil })
	return errors.Join(flushing, err, s.db.Close())
}

// syncDir makes a directory's entries durable.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("cannot open the data directory: %w", err)
	}
	err = d.Sync()
	if closing := d.Close(); err == nil {
		err = closing
	}
	if err != nil {
		return fmt.Errorf("cannot make the data directory durable: %w", err)
	}
	return nil
}
