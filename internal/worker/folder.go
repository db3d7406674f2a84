package worker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

const folderPrefix = "lancemaster-worker-"

// folder is where a worker's processes have their temporary files. It is locked while the worker lives.
type folder struct {
	path   string
	remove func() error
}

// newFolder makes a folder in another, and removes there what killed workers have left.
func newFolder(in string) (*folder, error) {
	if in == "" {
		in = os.TempDir()
	}
	path, handle, err := lockedFolder(in)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(in)
	for _, entry := range entries {
		old := filepath.Join(in, entry.Name())
		if !entry.IsDir() || !strings.HasPrefix(entry.Name(), folderPrefix) || old == path {
			continue
		}
		if free, err := lock(old); err == nil {
			_ = os.RemoveAll(old) // it may be another user's
			_ = free.Close()
		}
	}
	return &folder{path: path, remove: sync.OnceValue(func() error { return errors.Join(os.RemoveAll(path), handle.Close()) })}, err
}

// lockedFolder makes a folder and locks it. Another worker that starts may remove it before it is locked, as a
// leftover. Then it makes another one.
func lockedFolder(in string) (path string, handle *os.File, err error) {
	const tries = 10
	for range tries {
		if path, err = os.MkdirTemp(in, folderPrefix); err != nil {
			return "", nil, err
		}
		if handle, err = lock(path); err != nil {
			continue
		}
		locked, err1 := handle.Stat()
		there, err2 := os.Stat(path)
		if err = errors.Join(err1, err2); err == nil && os.SameFile(locked, there) {
			return path, handle, nil
		}
		_ = handle.Close()
	}
	return "", nil, fmt.Errorf("cannot lock a folder in %s: %w", in, err)
}

// lock takes a folder for this process, until the file is closed or the process ends.
func lock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0) // a pipe would hang
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
