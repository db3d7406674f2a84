package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
)

const (
	// savingPrefix begins the names of files in the data directory from which snapshots are read.
	savingPrefix = "snapshot-being-read-"
	// maxReaders bounds the disk that snapshots take while they are read.
	maxReaders = 2
	// snapshotReserve is what a snapshot leaves free on the disk, in bytes. The journal is on the same disk, and a node
	// that cannot write its journal stops.
	snapshotReserve = 64 << 20
	// unsynced bounds, in bytes, how much of a snapshot may wait to be written to the disk. More would
	// be in the way of the journal's own writes, which wait for each other's on some file systems.
	unsynced = 4 << 20
)

// Snapshots makes snapshots of the state for those who save them elsewhere.
//
// A snapshot is copied to a file beside the state and read from there. Reading the state itself would hold a read
// transaction open for a slow reader, and the state file would grow. The file has no name, so it disappears with the
// process.
type Snapshots struct {
	dir      string
	export   func() (*fsm.Export, error)
	describe func() Description
	free     func(dir string) (bytes uint64, known bool)

	readers chan struct{} // a token for each that is read
	making  sync.Mutex    // one is written at a time, so that what is free is free
}

// NewSnapshots also removes what a process that was killed may have left in the data directory.
func NewSnapshots(dir string, export func() (*fsm.Export, error), describe func() Description) (*Snapshots, error) {
	left, err := filepath.Glob(filepath.Join(dir, savingPrefix+"*"))
	for _, path := range left {
		err = errors.Join(err, os.Remove(path))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot remove an old snapshot file: %w", err)
	}
	return &Snapshots{dir: dir, export: export, describe: describe, free: freeBytes, readers: make(chan struct{}, maxReaders)}, nil
}

// Make makes a snapshot of the state as it is now. The caller reads and closes it.
func (s *Snapshots) Make(ctx context.Context) (snapshot io.ReadCloser, size int64, err error) {
	select {
	case s.readers <- struct{}{}:
	default:
		return nil, 0, &refuse.Refusal{Code: refuse.CodeInUse, Message: fmt.Sprintf("%d snapshots are being read from this master already", maxReaders),
			Step: remedy.Do("try again when they have been read")}
	}
	file, size, err := s.copy(ctx)
	if err != nil {
		<-s.readers
		return nil, 0, err
	}
	return &reading{File: file, end: sync.OnceFunc(func() { <-s.readers })}, size, nil
}

// reading is a snapshot that is being read.
type reading struct {
	*os.File
	end func()
}

// Close lets go of the disk.
func (r *reading) Close() error {
	defer r.end()
	return r.File.Close()
}

// copy copies the state to a file without a name.
func (s *Snapshots) copy(ctx context.Context) (*os.File, int64, error) {
	s.making.Lock()
	defer s.making.Unlock()
	e, err := s.export()
	if err != nil {
		return nil, 0, err
	}
	defer e.Release()
	if e.Header.ClusterID == 0 || e.Header.Applied.Index == 0 {
		return nil, 0, &refuse.Refusal{Code: refuse.CodeNotFormed, Message: "no snapshot was made: this master does not know of the cluster's formation yet",
			Step: remedy.Do("try again when it does, or ask another master")}
	}
	need := uint64(e.Header.SnapshotSize())
	if free, known := s.free(s.dir); known && free < need+snapshotReserve {
		return nil, 0, noRoom(fmt.Sprintf("it needs %d bytes in the data directory and %d are free; %d must stay free for the journal", need, free, snapshotReserve))
	}
	file, err := namelessFile(s.dir)
	if err != nil {
		return nil, 0, diskError(err)
	}
	out := &steadyWriter{ctx: ctx, file: file}
	err = write(out, s.describe(), e)
	if out.err != nil {
		err = out.err // what bbolt makes of it is only text
	}
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = file.Close() // what was written is of no use
		return nil, 0, diskError(err)
	}
	return file, out.size, nil
}

// namelessFile makes a file that is gone when it is closed, however the process ends.
func namelessFile(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, savingPrefix) // mode 0600
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// diskError tells a full disk from other faults.
func diskError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return noRoom("the disk of the data directory is full; what was written of the snapshot has been removed")
	}
	return err
}

func noRoom(message string) error {
	return &refuse.Refusal{
		Code: refuse.CodeInternal, Message: "no snapshot was made: " + message,
		Step: remedy.Do("free space on that disk, or ask another master with --stale"),
	}
}

// steadyWriter writes a file at the disk's own pace, and stops with its context.
type steadyWriter struct {
	ctx      context.Context // io.Writer has no argument for it
	file     io.Writer
	size     int64
	unsynced int64
	err      error // the first one
}

func (w *steadyWriter) Write(data []byte) (written int, err error) {
	for len(data) > 0 && w.err == nil {
		n := w.write(data[:min(len(data), unsynced)])
		written, data = written+n, data[n:]
	}
	return written, w.err
}

func (w *steadyWriter) write(data []byte) (n int) {
	if w.err = context.Cause(w.ctx); w.err != nil {
		return 0
	}
	n, w.err = w.file.Write(data)
	w.size += int64(n)
	w.unsynced += int64(n)
	if f, ok := w.file.(interface{ Sync() error }); ok && w.err == nil && w.unsynced >= unsynced {
		w.unsynced, w.err = 0, f.Sync()
	}
	return n
}
