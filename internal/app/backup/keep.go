package backup

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/lancemaster/lancemaster/internal/compat"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Keep stores a snapshot file that fetch writes, which may be another master's, and checks it. It has no name, and is gone
// when it is closed.
func (s *Snapshots) Keep(ctx context.Context, fetch func(io.Writer) error) (kept compat.AdminSnapshot, err error) {
	f, err := namelessFile(s.dir)
	if err != nil {
		return kept, diskError(err)
	}
	sum := sha256.New()
	out := &steadyWriter{ctx: ctx, file: sparing{f, s}}
	err = fetch(io.MultiWriter(out, sum))
	if out.err != nil && ctx.Err() == nil {
		err = out.err
	}
	kept = compat.AdminSnapshot{File: f, Size: out.size, SHA256: hex.EncodeToString(sum.Sum(nil))}
	if err == nil {
		err = s.look(ctx, &kept)
	}
	if err != nil {
		_ = f.Close() // what was written is of no use
		return compat.AdminSnapshot{}, diskError(err)
	}
	return kept, nil
}

// look unpacks a snapshot for a moment, to tell what it holds.
func (s *Snapshots) look(ctx context.Context, kept *compat.AdminSnapshot) error {
	s.making.Lock()
	defer s.making.Unlock()
	if err := s.room(kept.Size); err != nil {
		return err
	}
	in := reader{ctx, io.NewSectionReader(kept.File, 0, kept.Size)}
	d, err := readDescription(in)
	if err != nil {
		return fmt.Errorf("the snapshot that arrived is refused: %w", err)
	}
	received, err := store.Receive(filepath.Join(s.dir, savingPrefix+rand.Text()), in)
	if err != nil {
		return err
	}
	kept.Header, kept.NodeID, kept.CreatedAt = received.Header, d.NodeID, d.CreatedAt
	return errors.Join(received.Store.Read(func(r *store.Reader) error {
		counts, err := r.StateCounts()
		for _, c := range counts {
			kept.Jobs += c.Jobs
		}
		return err
	}), received.Discard())
}

// room refuses to take the disk's reserve.
func (s *Snapshots) room(need int64) error {
	if free, known := s.free(s.dir); known && free < uint64(need)+snapshotReserve {
		return noRoom(fmt.Sprintf("%d bytes are free in the data directory, and %d must stay free for the journal", free, snapshotReserve))
	}
	return nil
}

// sparing writes a file whose size is not known beforehand, for as long as there is room.
type sparing struct {
	file interface {
		io.Writer
		Sync() error
	}
	in *Snapshots
}

func (w sparing) Write(data []byte) (int, error) {
	if err := w.in.room(int64(len(data))); err != nil {
		return 0, err
	}
	return w.file.Write(data)
}

func (w sparing) Sync() error { return w.file.Sync() }
