package local

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
)

// WriteFile writes a whole file durably before it appears: readers may be watching it, and half a backup is none.
// Without replace it never overwrites a file, not even one that appeared a moment ago.
func WriteFile(path string, mode fs.FileMode, replace bool, write func(*os.File) error) (err error) {
	switch info, err := os.Lstat(path); {
	case err == nil && !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file; name another", path)
	case err == nil && !replace:
		return Exists(path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*") // of mode 0600
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, errors.Unwrap(err)) // which names another file
	}
	defer func() { _ = os.Remove(f.Name()) }() // the name under which it was made
	if err := write(f); err != nil {
		return errors.Join(err, f.Close())
	}
	if err = errors.Join(f.Chmod(mode), f.Sync(), f.Close()); err == nil {
		if replace {
			err = os.Rename(f.Name(), path)
		} else {
			err = os.Link(f.Name(), path) // fails where something is there
		}
	}
	switch {
	case errors.Is(err, fs.ErrExist):
		return Exists(path)
	case err != nil:
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	return datadir.Sync(filepath.Dir(path))
}

// Exists is the error for a file that is not overwritten.
func Exists(path string) error {
	return exit.With(exit.Failed, "%s", path+" is there already, and was left as it is").
		Next("name another place, or give --force to replace it")
}

// ReadFile reads a file that a flag or a variable names, up to a bound.
func ReadFile(source, path string, most int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, exit.Usagef("%s: %v; name a file that can be read", source, err)
	}
	defer f.Close()
	var b bytes.Buffer
	n, err := io.Copy(&b, io.LimitReader(f, most+1))
	switch {
	case err != nil:
		return nil, exit.Usagef("%s: %v; name a file that can be read", source, err)
	case n > most:
		return nil, exit.Usagef("%s: %s is larger than %d bytes", source, path, most)
	}
	return b.Bytes(), nil
}
