package tablefs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Walk visits the files in and below a subfolder, until visit returns false. A folder that is not there has none. It follows
// only the link at which it starts.
func (d Dir) Walk(ctx context.Context, sub string, visit func(Entry) bool) error {
	return (&walker{visit: visit}).start(ctx, d, sub)
}

// Links says what a walk does with the symbolic links on a disk. Each function gets the path of one.
type Links struct {
	Follows  func(path string) bool  // is asked about those to folders; nil: all are followed
	Dangling func(path string) error // it leads nowhere; an error ends the walk
}

// WalkLinked is Walk as Lance sees a table: on a disk it follows links, and visits only regular files.
func WalkLinked(ctx context.Context, in Folder, sub string, visit func(Entry) bool, links Links) error {
	d, onDisk := in.(Dir)
	if !onDisk {
		return in.Walk(ctx, sub, visit)
	}
	w := &walker{visit: visit, links: &links, linked: make([]unix.Stat_t, 1)}
	path := filepath.Join(string(d), sub)
	if err := unix.Stat(path, &w.linked[0]); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Lstat(path); err == nil {
			return links.Dangling(strings.TrimSuffix(sub, "/"))
		}
	}
	return w.start(ctx, d, sub)
}

// walker names each file relative to its open folder, which takes half the time of filepath.WalkDir.
type walker struct {
	visit  func(Entry) bool
	links  *Links        // nil: none is followed
	linked []unix.Stat_t // the first folder, and those that links have led to on the way to the present one
}

func (w *walker) start(ctx context.Context, d Dir, sub string) error {
	err := w.folder(ctx, unix.AT_FDCWD, filepath.Join(string(d), sub), 0, sub)
	if errors.Is(err, fs.SkipAll) {
		return nil
	}
	return err
}

func (w *walker) folder(ctx context.Context, parent int, name string, flags int, prefix string) error {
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
			err = w.folder(ctx, folder, name, unix.O_NOFOLLOW, prefix+name+"/")
		case info.Mode&unix.S_IFMT == unix.S_IFLNK && w.links != nil:
			err = w.link(ctx, folder, name, prefix+name)
		default:
			err = w.file(ctx, prefix+name, &info)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *walker) link(ctx context.Context, folder int, name, path string) error {
	var target unix.Stat_t
	err := uninterrupted(func() error { return unix.Fstatat(folder, name, &target, 0) })
	switch {
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.ELOOP):
		return w.links.Dangling(path)
	case err != nil:
		return unlisted(err)
	case target.Mode&unix.S_IFMT != unix.S_IFDIR:
		return w.file(ctx, path, &target)
	case w.links.Follows != nil && !w.links.Follows(path):
		return nil
	case slices.ContainsFunc(w.linked, func(above unix.Stat_t) bool { return above.Dev == target.Dev && above.Ino == target.Ino }):
		return nil // it leads in a circle
	}
	w.linked = append(w.linked, target)
	defer func() { w.linked = w.linked[:len(w.linked)-1] }()
	return w.folder(ctx, folder, name, 0, path+"/")
}

func (w *walker) file(ctx context.Context, path string, info *unix.Stat_t) error {
	isSkipped := w.links != nil && info.Mode&unix.S_IFMT != unix.S_IFREG
	if !isSkipped && !w.visit(localEntry(path, info)) {
		return fs.SkipAll
	}
	return ctx.Err()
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
