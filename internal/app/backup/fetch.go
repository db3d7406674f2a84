package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// Source is a snapshot as a local file.
type Source struct {
	Name string // where it is from
	Path string // absolute
	// Incarnation is the highest of its cluster among the snapshots beside it in an archive; 0 if there are none.
	Incarnation int64
	copied      *os.File
}

// Close removes a copy that Fetch has made.
func (s Source) Close() {
	if s.copied != nil {
		discard(s.copied)
	}
}

// Named returns an error about the snapshot with its origin in the place of a copy's path.
func (s Source) Named(err error) error {
	if err == nil || s.copied == nil || !strings.Contains(err.Error(), s.Path) {
		return err
	}
	return errors.New(strings.ReplaceAll(err.Error(), s.Path, s.Name))
}

// Fetch finds a snapshot: a file or an object, the newest in a folder, or "-" for stdin. What is not a local file is
// copied into dir, or else into the directory for temporary files.
func Fetch(ctx context.Context, from string, stdin io.Reader, dir string) (s Source, err error) {
	if from == "-" {
		return spool("the standard input", dir, func(w io.Writer) error {
			_, err := io.Copy(w, reader{ctx, stdin})
			return err
		})
	}
	place, name := splitPlace(from)
	a, err := OpenArchive(ctx, place)
	if err != nil {
		return s, err
	}
	if name == "" {
		if name, err = a.newest(ctx); err != nil {
			return s, err
		}
	}
	highest, err := a.highestIncarnation(ctx, name)
	if err != nil {
		return s, err
	}
	if objects, inStore := a.folder.(*objectstore.Folder); inStore {
		s, err = spool(place+name, dir, func(w io.Writer) error { return objects.Read(ctx, name, w) })
	} else {
		s.Name = place + name
		s.Path, err = filepath.Abs(s.Name)
	}
	s.Incarnation = highest
	return s, err
}

func (a Archive) highestIncarnation(ctx context.Context, name string) (int64, error) {
	chosen, ok := parseArchived(name)
	if !ok {
		return 0, nil
	}
	all, err := a.list(ctx)
	if i := slices.IndexFunc(all, func(s archived) bool { return s.cluster == chosen.cluster }); i >= 0 {
		return all[i].incarnation, nil
	}
	return 0, err
}

// spool names its file so that a master's next start removes it from a data directory.
func spool(name, dir string, fetch func(io.Writer) error) (Source, error) {
	f, err := os.CreateTemp(dir, savingPrefix)
	if err != nil {
		return Source{}, fmt.Errorf("cannot copy %s: %w", name, err)
	}
	path, err := filepath.Abs(f.Name())
	if err == nil {
		err = fetch(f)
	}
	if err != nil {
		discard(f)
		return Source{}, fmt.Errorf("cannot read %s: %w", name, err)
	}
	return Source{Name: name, Path: path, copied: f}, nil
}
