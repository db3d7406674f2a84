package dispatch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/lancemaster/lancemaster/internal/smallfile"
)

// References resolves file:PATH and env:NAME on this machine. A file's trailing
// newline is not part of its secret. Nothing is cached: a credential that was
// rotated counts from the next send.
type References struct {
	mu    sync.Mutex
	reads map[string]*secretRead
}

// NewReferences returns a resolver.
func NewReferences() *References { return &References{reads: make(map[string]*secretRead)} }

// maxSecret bounds what is read of a file.
const maxSecret = 64 << 10

// secretRead is a read of one file that has not returned yet.
type secretRead struct {
	done  chan struct{}
	value string
	err   error
}

var errReference = errors.New("the reference is neither file:PATH nor env:NAME; correct the catalog")

// Resolve returns the secret that a reference names. Its errors never hold any
// part of the secret.
func (r *References) Resolve(ctx context.Context, reference string) (string, error) {
	kind, name, ok := strings.Cut(reference, ":")
	switch {
	case !ok || name == "":
		return "", errReference
	case kind == "env":
		value := os.Getenv(name)
		if value == "" {
			return "", fmt.Errorf("the environment variable %s is not set on this master; set it and restart the master", name)
		}
		return value, nil
	case kind == "file":
		return r.read(ctx, name)
	default:
		return "", errReference
	}
}

// read reads a file within the context's bound. A read on a file system that hangs cannot be cancelled. So all who ask
// for one file share one read, and retries cannot pile up.
func (r *References) read(ctx context.Context, path string) (string, error) {
	r.mu.Lock()
	read := r.reads[path]
	if read == nil {
		read = &secretRead{done: make(chan struct{})}
		r.reads[path] = read
		go func() {
			read.value, read.err = readSecret(path)
			r.mu.Lock()
			delete(r.reads, path)
			r.mu.Unlock()
			close(read.done)
		}()
	}
	r.mu.Unlock()
	select {
	case <-read.done:
		return read.value, read.err
	case <-ctx.Done():
		return "", fmt.Errorf("the file %s could not be read in time on this master: %w", path, ctx.Err())
	}
}

func readSecret(path string) (string, error) {
	content, _, err := smallfile.Read(path, maxSecret)
	if err != nil {
		return "", fmt.Errorf("this master cannot read the secret's file: %w", err)
	}
	value := strings.TrimSuffix(strings.TrimSuffix(string(content), "\n"), "\r")
	if value == "" {
		return "", fmt.Errorf("the file %s is empty; write the secret into it", path)
	}
	return value, nil
}
