package inspect

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// lateDepth is how many of the new versions are read for late deletes. A verification finds those in older ones.
const lateDepth = 256

// Since says which versions are new: those after Version, or if that is 0, those that were not stored before At.
type Since struct {
	Version int64
	At      time.Time
}

// LateDelete returns the transaction file of the newest commit whose delete Lance has ignored, or nothing. It reads one
// manifest for each new version, and more only for a delete from a fragment that d, the newest version, lacks.
func (r *Reader) LateDelete(ctx context.Context, locator string, options map[string]string, d *lance.Dataset, since Since) (string, error) {
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (string, error) {
		list, err := newManifests(ctx, in, d, since)
		if err != nil {
			return "", err
		}
		live := map[uint64]bool{}
		for _, f := range d.Fragments {
			live[uint64(f.ID)] = true
		}
		isLive := func(id uint64) bool { return live[id] }
		found := make([]string, len(list))
		err = InTurns(ctx, in, len(list), func(ctx context.Context, i int) error {
			w, err := readWrite(ctx, in, list[i])
			if err != nil || w.Ours {
				return err
			}
			ignored, err := Ignored(ctx, in, list[i], w.Deletes.Without(isLive, isLive))
			if !ignored.IsZero() {
				found[i] = path.Base(w.Transaction)
			}
			return err
		})
		found = slices.DeleteFunc(found, func(name string) bool { return name == "" })
		if err != nil || len(found) == 0 {
			return "", err
		}
		return found[len(found)-1], nil
	})
}

// newManifests lists them in a store, which tells their sizes. On a disk the names follow from the versions.
func newManifests(ctx context.Context, in tablefs.Folder, d *lance.Dataset, since Since) (list []Manifest, _ error) {
	if _, onDisk := in.(tablefs.Dir); !onDisk || since.Version == 0 {
		all, err := ListManifests(ctx, in, lateDepth)
		return slices.DeleteFunc(all, func(m Manifest) bool {
			return m.Version <= since.Version || m.Version > d.Version || since.Version == 0 && m.Arrived.Before(since.At)
		}), err
	}
	for version := max(since.Version, d.Version-lateDepth) + 1; version <= d.Version; version++ {
		list = append(list, manifestOf(d.NamingScheme, version))
	}
	return list, nil
}

// manifestOf returns one whose size is not known.
func manifestOf(scheme lance.NamingScheme, version int64) Manifest {
	m, _ := AsManifest(tablefs.Entry{Path: lance.VersionsDir + "/" + scheme.Manifest(version)})
	return m
}

func (m Manifest) open(ctx context.Context, in tablefs.Folder) (lance.Object, error) {
	if m.Size == 0 {
		return in.OpenPath(ctx, m.Path)
	}
	return in.OpenFile(ctx, m.Entry)
}

// Ignored returns the part of a version's deletes that is proven to have had no effect.
func Ignored(ctx context.Context, in tablefs.Folder, m Manifest, d lance.Deletes) (_ lance.Deletes, err error) {
	var after, before map[uint64]bool
	if len(d.Masked) > 0 {
		after, err = fragmentIDs(ctx, in, m)
	}
	if len(d.Removed) > 0 && m.Version > 1 && err == nil {
		before, err = fragmentIDs(ctx, in, manifestOf(m.Scheme, m.Version-1))
	}
	return d.Without(func(id uint64) bool { return after == nil || after[id] }, func(id uint64) bool { return before == nil || before[id] }), err
}

// fragmentIDs returns nil for a version that is gone or damaged.
func fragmentIDs(ctx context.Context, in tablefs.Folder, m Manifest) (map[uint64]bool, error) {
	object, err := m.open(ctx, in)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, lance.ReadError(ctx, err, m.Name)
	}
	defer object.Close()
	ids, err := lance.FragmentIDs(ctx, object)
	switch {
	case err == nil:
		return ids, nil
	case lance.IsIOError(err) && !errors.Is(err, fs.ErrNotExist):
		return nil, lance.ReadError(ctx, err, m.Name)
	}
	return nil, ctx.Err()
}
