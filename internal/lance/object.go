package lance

import (
	"context"
	"io"
)

// Object is one open, immutable file.
type Object interface {
	// Size is the file's length in bytes.
	Size() int64
	// ReadRange fills p from offset off. A file too short for it is
	// io.ErrUnexpectedEOF.
	ReadRange(ctx context.Context, p []byte, off int64) error
	Close() error
}

// inMemory is a file that has been read whole.
type inMemory []byte

func (m inMemory) Size() int64 { return int64(len(m)) }

func (m inMemory) Close() error { return nil }

func (m inMemory) ReadRange(_ context.Context, p []byte, off int64) error {
	if off < 0 || off > m.Size() || copy(p, m[off:]) < len(p) {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// ReadFile gives a decoder the content of a file that a manifest names. The size is 0 if the manifest does not note it.
type ReadFile func(path string, size int64) ([]byte, error)
