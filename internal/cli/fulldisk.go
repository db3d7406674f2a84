package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

const (
	// journalRoom is what a journal needs on its disk for a few jobs.
	journalRoom = 1 << 20
	// temporaryRoom is what a worker needs for its code and its self-test, and a copy of a small journal.
	temporaryRoom = 16 << 20
)

// freeBytes returns the room on the disk of a folder, and whether its file system tells.
func freeBytes(dir string) (int64, bool) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil || disk.Blocks == 0 {
		return 0, false
	}
	return int64(disk.Bavail) * int64(disk.Bsize), true //nolint:unconvert // the types differ by system
}

// isTight reports whether the disk of a folder has no room for a journal to grow.
func isTight(dir string) bool {
	free, known := freeBytes(dir)
	return known && free < journalRoom
}

// hasRoom reports whether so many bytes fit into a folder, which need not exist. Only a trial tells of quotas and inodes.
func hasRoom(dir string, bytes int64) bool {
	for !isFolder(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	if free, known := freeBytes(dir); known && free < bytes {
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

// roomyTemp returns a temporary folder with room. The usual one is often on the disk that is full.
func (a *cli) roomyTemp() (string, error) {
	for _, dir := range []string{os.TempDir(), "/tmp", "/var/tmp", "/dev/shm", a.getenv("XDG_RUNTIME_DIR", "/run")} {
		if isWritable(dir) && hasRoom(dir, temporaryRoom) {
			return dir, nil
		}
	}
	return "", &statusError{status: exitFailed, message: "no temporary folder has 16 MB of room, not even /dev/shm", next: "name one on another disk in TMPDIR"}
}

// startOnCopy starts a master that knows the journal's rules and jobs, but writes elsewhere, and only cleans up.
func (s *folderSession) startOnCopy(ctx context.Context, root folder, data string) error {
	if err := s.makeScratch(); err != nil {
		return err
	}
	if err := datadir.Copy(s.apart.files(data), s.scratch); err != nil {
		return fmt.Errorf("the journal in %s has no room, and cannot be copied to %s: %w; name another folder in TMPDIR", data, s.scratch, err)
	}
	s.copied = true
	return s.startMaster(ctx, root, s.scratch)
}

// withReclaim adds the next step to an error that a full disk has caused. One of a master that dies may not say so.
func withReclaim(err error, data, command string) error {
	_, usage := errors.AsType[*usageError](err)
	status, said := errors.AsType[*statusError](err)
	if err == nil || command == "" || usage || said && (status.message == "" || status.status != exitFailed) {
		return err
	}
	if !isFull(err) && (data == "" || !isTight(data)) {
		return err
	}
	return &statusError{status: exitFailed, message: "the disk is full: " + parts(err)[0].Error(), next: command}
}

func reclaimCommand(f folder, flags string) string {
	return "lancemaster reclaim " + safetext.Quoted(f.String()) + flags
}

func dataFlag(data string) string {
	if data == "" {
		return ""
	}
	return " --data " + safetext.Quoted(data)
}

// reclaimCommand is the one for the session's folder, or nothing if it has none.
func (s *folderSession) reclaimCommand() string {
	if s.folder == "" {
		return ""
	}
	return reclaimCommand(s.folder, s.sameMaster())
}
