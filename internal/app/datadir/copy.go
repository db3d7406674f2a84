package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// copyTries bounds the copies of a directory that keeps changing.
	copyTries = 20
	// settleTime is longer than a tick of the clock that stamps files, so that no write hides behind an equal time.
	settleTime = 50 * time.Millisecond
)

// Copy fills an empty directory with the journal of another, as a power cut would leave it. That one may be in use.
func Copy(from fs.FS, to string) error {
	for range copyTries {
		before, err := journalFiles(from)
		if err != nil {
			return err
		}
		time.Sleep(settleTime) //sleep: see settleTime
		for name := range before {
			err = errors.Join(err, copyFile(from, name, filepath.Join(to, name)))
		}
		if after, _ := journalFiles(from); maps.Equal(before, after) {
			return err
		}
		for name := range before {
			_ = os.Remove(filepath.Join(to, name)) // it may not have been made
		}
	}
	return errors.New("it keeps changing")
}

type stamp struct{ size, modified int64 }

// journalFiles leaves out what belongs to a running process, and a private Python, which works in no other place.
func journalFiles(dir fs.FS) (map[string]stamp, error) {
	files := map[string]stamp{}
	return files, fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && strings.HasPrefix(name, "python"):
			return fs.SkipDir
		case !entry.Type().IsRegular(), name == LockFile, name == AddressFile:
			return nil
		}
		info, err := entry.Info()
		if err == nil {
			files[name] = stamp{info.Size(), info.ModTime().UnixNano()}
		}
		return err
	})
}

// copyFile leaves holes for zeros, of which the state file of an earlier release has 16 MB.
func copyFile(from fs.FS, name, to string) (err error) {
	source, err := from.Open(name)
	if err != nil {
		return err
	}
	defer source.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	block, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); ; {
		n, err := source.Read(block)
		if !bytes.Equal(block[:n], zeros[:n]) {
			if _, err := target.WriteAt(block[:n], at); err != nil {
				return err
			}
		}
		at += int64(n)
		if errors.Is(err, io.EOF) {
			return errors.Join(target.Truncate(at), target.Sync(), Sync(filepath.Dir(to)))
		}
		if err != nil {
			return err
		}
	}
}

// Move takes a journal out of an opened directory, which it leaves empty. After a crash, it can be called again.
func Move(from *os.Root, to string) error {
	f, err := from.OpenFile(LockFile, os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrNotExist) { // another process has moved it, and removed the directory
		return nil
	}
	if err == nil {
		f, err = lockOpened(f, from.Name())
	}
	if err != nil {
		return err
	}
	defer f.Close()
	identity, err := from.ReadFile(IdentityFile)
	if errors.Is(err, fs.ErrNotExist) { // it was moved, or never was a journal
		for name := range exclusions {
			_ = from.Remove(name) // it may have none
		}
		return from.Remove(LockFile)
	}
	if err == nil {
		err = arrive(from.FS(), identity, to)
	}
	if err != nil {
		return err
	}
	entries, err := fs.ReadDir(from.FS(), ".")
	for _, entry := range entries {
		if name := entry.Name(); name != IdentityFile && name != LockFile {
			err = errors.Join(err, from.RemoveAll(name))
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(from.Remove(IdentityFile), from.Remove(LockFile))
}

// arrive puts a whole copy in place, unless it is there already.
func arrive(from fs.FS, identity []byte, to string) error {
	if there, err := Read(to); err == nil {
		if !bytes.Contains(identity, []byte(there.InstanceID)) {
			return fmt.Errorf("%s has another journal of this folder; remove the one whose rules you do not want", to)
		}
		return nil
	}
	partial := to + ".partial"
	if err := errors.Join(os.RemoveAll(partial), Make(partial)); err != nil {
		return err
	}
	if err := Copy(from, partial); err != nil {
		return errors.Join(err, os.RemoveAll(partial))
	}
	if err := os.Rename(partial, to); err != nil {
		return err
	}
	return Sync(filepath.Dir(to))
}
