package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/format1"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// A snapshot file is a description followed by the snapshot of the state, as package store writes it. The snapshot
// names its cluster and position, and ends with its own SHA-256 sum. All numbers are big-endian:
//
//	offset  0   8 bytes  "LMSAVED" and a format byte
//	        8   u32      length n of the description
//	       12   n bytes  the description, JSON
//	       12+n u32      CRC-32C of the bytes before
//	       16+n          the snapshot, to the end of the file
const (
	savedMagic  = "LMSAVED"
	savedFormat = 1
	savedFixed  = 12 // bytes before the description
	// maxDescription bounds the description, in bytes.
	maxDescription = 4096
)

// Description is what the snapshot of the state does not say itself.
type Description struct {
	CreatedAt times.Millis `json:"created_at_ms"`
	NodeID    string       `json:"node_id"` // whose state it is
	Version   string       `json:"version"` // of the program that wrote it
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (d Description) encode() ([]byte, error) {
	text, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	if len(text) > maxDescription {
		return nil, fmt.Errorf("the description of a snapshot has %d bytes, at most %d are allowed", len(text), maxDescription)
	}
	b := append([]byte(savedMagic), savedFormat)
	b = binary.BigEndian.AppendUint32(b, uint32(len(text))) //nolint:gosec // bounded above
	b = append(b, text...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), nil
}

// write writes a whole snapshot file.
func write(w io.Writer, d Description, e *fsm.Export) error {
	head, err := d.encode()
	if err != nil {
		return err
	}
	if _, err := w.Write(head); err != nil {
		return err
	}
	return e.Write(w)
}

// readDescription reads what a snapshot file begins with; the snapshot of the state follows.
func readDescription(r io.Reader) (Description, error) {
	head := make([]byte, savedFixed)
	if _, err := io.ReadFull(r, head); err != nil {
		return Description{}, notSaved(err)
	}
	if !bytes.HasPrefix(head, []byte(savedMagic)) {
		return Description{}, errors.New("it is not a file that lancemaster snapshot save has written")
	}
	if format := head[len(savedMagic)]; format != savedFormat {
		return Description{}, fmt.Errorf("it has format %d, this build knows format %d; use the version that wrote it or a later one", format, savedFormat)
	}
	n := binary.BigEndian.Uint32(head[len(savedMagic)+1:])
	if n > maxDescription {
		return Description{}, fmt.Errorf("it is damaged: its description would have %d bytes, more than the %d that are allowed", n, maxDescription)
	}
	rest := make([]byte, n+4)
	if _, err := io.ReadFull(r, rest); err != nil {
		return Description{}, notSaved(err)
	}
	text, sum := rest[:n], rest[n:]
	if crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, text) != binary.BigEndian.Uint32(sum) {
		return Description{}, errors.New("it is damaged: its description does not match its checksum")
	}
	var d Description
	if err := json.Unmarshal(format1.TodaysDescription(text), &d); err != nil {
		return Description{}, fmt.Errorf("it is damaged: its description cannot be read: %w", err)
	}
	return d, nil
}

func notSaved(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("it is cut off, or is not a file that lancemaster snapshot save has written")
	}
	return err
}

// file is a snapshot file that is open for reading.
type file struct {
	*os.File
	Description
	start int64             // of the snapshot of the state
	sum   [sha256.Size]byte // the snapshot's, with which the file ends
}

// open reads what a snapshot file says of itself. Nothing of the state is read yet.
func open(path string) (f *file, err error) {
	f = &file{}
	if f.File, err = os.Open(path); err != nil { //nolint:gosec,nolintlint // the operator names the file; seen only from its callers
		return nil, fmt.Errorf("cannot read the snapshot file: %w", err)
	}
	if err := f.describe(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s is refused: %w", path, err), f.Close())
	}
	return f, nil
}

func (f *file) describe() (err error) {
	if f.Description, err = readDescription(f); err != nil {
		return err
	}
	if f.start, err = f.Seek(0, io.SeekCurrent); err != nil {
		return err
	}
	if err := store.CheckSnapshotFormat(f); err != nil {
		return err
	}
	if _, err = f.Seek(-int64(len(f.sum)), io.SeekEnd); err == nil {
		_, err = io.ReadFull(f, f.sum[:])
	}
	return err
}

// unpack holds all of the file to its checksums, and puts the state in it into a directory.
func (f *file) unpack(ctx context.Context, dir string) error {
	if err := f.receive(ctx, dir); err != nil {
		return fmt.Errorf("cannot unpack %s to %s: %w", f.Name(), dir, err)
	}
	return nil
}

func (f *file) receive(ctx context.Context, dir string) error {
	if _, err := f.Seek(f.start, io.SeekStart); err != nil {
		return err
	}
	received, err := store.ReceiveWith(filepath.Join(dir, datadir.StateFile), reader{ctx, f}, func(path string) error {
		return format1.ConvertState(ctx, path)
	})
	if err != nil {
		return err
	}
	return errors.Join(received.Install(), received.Store.Close())
}

// reader ends with a context.
type reader struct {
	ctx context.Context // io.Reader has no argument for it
	io.Reader
}

func (r reader) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
