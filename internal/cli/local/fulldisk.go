package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

const (
	// journalRoom is what a journal needs on its disk for a few jobs.
	journalRoom = 1 << 20
	// temporaryRoom is what a worker needs for its code and its self-test, and a copy of a small journal.
	temporaryRoom = 16 << 20
)

// FreeBytes returns the room on the disk of a folder, and whether its file system reports that.
func FreeBytes(dir string) (int64, bool) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil || disk.Blocks == 0 {
		return 0, false
	}
	return int64(disk.Bavail) * int64(disk.Bsize), true //nolint:unconvert // the types differ by system
}

// IsTight reports whether the disk of a folder has no room for a journal to grow.
func IsTight(dir string) bool {
	free, known := FreeBytes(dir)
	return known && free < journalRoom
}

// hasRoom reports whether so many bytes fit into a folder, which need not exist. Only a trial detects quotas and inodes.
func hasRoom(dir string, bytes int64) bool {
	for !IsFolder(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	if free, known := FreeBytes(dir); known && free < bytes {
		return false
	}
	f, err := os.CreateTemp(dir, ".lancemaster-trial-")
	if err != nil {
		return !isFull(err)
	}
	_ = os.Remove(f.Name()) // it lasts until it is closed
	_, err = f.Write(make([]byte, min(bytes, journalRoom)))
	return !isFull(errors.Join(err, f.Close()))
}

// isFull goes by the text, since the error may have come through a library or the API.
func isFull(err error) bool {
	if err == nil {
		return false
	}
	text := strings.ToLower(err.Error())
	return strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, "quota exceeded")
}

// RoomyTemp returns a temporary folder with room. The usual one is often on the disk that is full.
func (h *Host) RoomyTemp() (string, error) {
	for _, dir := range []string{os.TempDir(), "/tmp", "/var/tmp", "/dev/shm", h.Getenv("XDG_RUNTIME_DIR", "/run")} {
		if isWritable(dir) && hasRoom(dir, temporaryRoom) {
			return dir, nil
		}
	}
	return "", exit.With(exit.Failed, "no temporary folder has 16 MB of room, not even /dev/shm").Next("name one on another disk in TMPDIR")
}

// startOnCopy starts a master that knows the journal's rules and jobs, but writes elsewhere, and only cleans up.
func (s *Session) startOnCopy(ctx context.Context, root Folder, data string) error {
	if err := s.makeTemporaryJournal(); err != nil {
		return err
	}
	if err := datadir.Copy(s.outside.files(data), s.Data); err != nil {
		return fmt.Errorf("the journal in %s has no room, and cannot be copied to %s: %w; name another folder in TMPDIR", data, s.Data, err)
	}
	s.Copied = true
	return s.startMaster(ctx, root, s.Data)
}

// withReclaim adds the next step to an error that a full disk has caused. One of a master that dies may not say so.
func withReclaim(err error, data string, reclaim remedy.Command) error {
	_, usage := errors.AsType[*exit.UsageError](err)
	failure, explained := errors.AsType[*exit.Error](err)
	if err == nil || reclaim == nil || usage || explained && (failure.Error() == "" || failure.Status != exit.Failed) {
		return err
	}
	if !isFull(err) && (data == "" || !IsTight(data)) {
		return err
	}
	return exit.With(exit.Failed, "the disk is full: %v", exit.Parts(err)[0]).Next("", reclaim...)
}
