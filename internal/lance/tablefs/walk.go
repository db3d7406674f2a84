package tablefs

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Walk visits the files in and below a subfolder, until visit returns false. A folder that is not there has none. It follows
// only the link at which it starts.
//
// It names each file relative to its open folder, which takes half the time of filepath.WalkDir.
func (d Dir) Walk(ctx context.Context, sub string, visit func(Entry) bool) error {
	err := walkFolder(ctx, unix.AT_FDCWD, filepath.Join(string(d), sub), 0, sub, visit)
	if errors.Is(err, fs.SkipAll) {
		return nil
	}
	return err
}

func walkFolder(ctx context.Context, parent int, name string, flags int, prefix string, visit func(Entry) bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	var folder int
	err := uninterrupted(func() (err error) {
		folder, err = unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC|flags, 0)
		return err
	})
	if err != nil {
		return unlessGone(err)
	}
	defer unix.Close(folder) //nolint:errcheck // it was only read
	names, err := namesIn(folder)
	if err != nil {
		return unlessGone(err)
	}
	slices.Sort(names)
	for _, name := range names {
		var info unix.Stat_t
		err := uninterrupted(func() error { return unix.Fstatat(folder, name, &info, unix.AT_SYMLINK_NOFOLLOW) })
		switch {
		case err != nil:
			err = unlessGone(err)
		case info.Mode&unix.S_IFMT == unix.S_IFDIR:
			err = walkFolder(ctx, folder, name, unix.O_NOFOLLOW, prefix+name+"/", visit)
		case !visit(localEntry(prefix+name, &info)):
			err = fs.SkipAll
		default:
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var listBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

func namesIn(folder int) (names []string, _ error) {
	buffer, _ := listBuffers.Get().(*[32 << 10]byte)
	defer listBuffers.Put(buffer)
	for {
		var n int
		err := uninterrupted(func() (err error) {
			n, err = unix.ReadDirent(folder, buffer[:])
			return err
		})
		if err != nil || n <= 0 {
			return names, err
		}
		_, _, names = unix.ParseDirent(buffer[:n], -1, names)
	}
}

// uninterrupted repeats a system call that a signal has interrupted, as happens on network file systems.
func uninterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func unlessGone(err error) error {
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	return unlisted(err)
}

func localEntry(path string, info *unix.Stat_t) Entry {
	modified := time.Unix(info.Mtim.Unix())
	return Entry{Path: path, Size: info.Size, Modified: modified, Arrived: times.Later(modified, time.Unix(info.Ctim.Unix()))}
}
