package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// needs are what a journal asks of its file system, each with a trial on a new file.
var needs = []struct {
	what string
	try  func(*os.File) error
}{
	{"lock a file", takeLock},
	{"map a file into memory", tryMapping},
	{"sync a file", (*os.File).Sync},
	{"sync a folder", func(f *os.File) error { return Sync(filepath.Dir(f.Name())) }},
	{"change the mode of a file", tryClosing},
}

// Probe returns why a directory cannot hold a journal, as on some pooled disks and network shares. The directory need not
// exist, and nothing is left behind. A full disk is no such reason.
func Probe(dir string) error {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	f, err := os.CreateTemp(dir, ".lancemaster-trial-")
	if err != nil {
		return lacking("create a file", err)
	}
	defer os.Remove(f.Name()) //nolint:errcheck // it is empty and hidden
	defer f.Close()
	for _, need := range needs {
		if err := need.try(f); err != nil {
			return lacking(need.what, err)
		}
	}
	return nil
}

func lacking(what string, err error) error {
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return nil
	}
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err
	}
	return fmt.Errorf("cannot %s there: %w", what, err)
}

// tryMapping maps a file as bbolt does.
func tryMapping(f *os.File) error {
	mapped, err := unix.Mmap(int(f.Fd()), 0, os.Getpagesize(), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	return unix.Munmap(mapped)
}

// tryClosing does what [Make] does where the mount's options decide the mode of a new file.
func tryClosing(f *os.File) error {
	info, err := f.Stat()
	if err != nil || info.Mode().Perm()&0o077 == 0 {
		return err
	}
	return f.Chmod(0o600)
}
