package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	// lockPatience bounds the wait for the lock, since a process that was just killed may not be gone
	// entirely.
	lockPatience = 2 * time.Second
	lockPause    = 50 * time.Millisecond
)

// errLocked is what takeLock answers when another process holds the lock.
var errLocked = errors.New("the lock is held")

// InUseError says that another process has the directory.
type InUseError struct{ Dir, holder string }

func (e *InUseError) Error() string {
	return fmt.Sprintf("another process%s uses the data directory %s; stop that process, or use a directory of its own", e.holder, e.Dir)
}

// Lock takes the directory, which must exist, for this process until the file that it returns is closed.
// The file stays behind, empty of meaning: only the lock on it counts.
func Lock(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, LockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot lock the data directory: %w", err)
	}
	return lockOpened(f, dir)
}

// InUse reports whether another process has the directory now.
func InUse(dir string) bool {
	f, err := os.Open(filepath.Join(dir, LockFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(takeLock(f), errLocked)
}

func lockOpened(f *os.File, dir string) (_ *os.File, err error) {
	deadline := time.Now().Add(lockPatience)
	for err = takeLock(f); errors.Is(err, errLocked) && time.Now().Before(deadline); err = takeLock(f) {
		time.Sleep(lockPause) //sleep: at most lockPatience in all
	}
	switch {
	case errors.Is(err, errLocked):
		err = &InUseError{Dir: dir, holder: holder(f)}
	case err != nil:
		err = fmt.Errorf("cannot lock the data directory: %s: %w", f.Name(), err)
	}
	if err != nil {
		_ = f.Close() // nothing was written
		return nil, err
	}
	// Whom to name when somebody else comes; the lock holds without it.
	if err := f.Truncate(0); err == nil {
		_, _ = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	return f, nil
}

// holder names the process that holds the lock, if it is told.
func holder(f *os.File) string {
	text := make([]byte, 20)
	n, err := f.ReadAt(text, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return ""
	}
	pid, err := strconv.ParseUint(strings.TrimSpace(string(text[:n])), 10, 32)
	if err != nil {
		return ""
	}
	return fmt.Sprintf(" (pid %d)", pid)
}
