package lance

import "context"

// Object is one open, immutable file.
type Object interface {
	// Size is the file's length in bytes.
	Size() int64
	// ReadRange fills p from offset off. A file too short for it is
	// io.ErrUnexpectedEOF.
	ReadRange(ctx context.Context, p []byte, off int64) error
	Close() error
}

// ReadFile gives a decoder the content of a file that a manifest names. The size is 0 if the manifest does not note it.
type ReadFile func(path string, size int64) ([]byte, error)
