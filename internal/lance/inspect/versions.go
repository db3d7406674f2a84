package inspect

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// manifestsAtOnce is how many manifests of one dataset are read at once.
	manifestsAtOnce = 16
	// localTurn is how many manifests on a local disk are worth a goroutine.
	localTurn = 16
)

// Manifest is the file of one version.
type Manifest struct {
	tablefs.Entry
	lance.ManifestName
}

// AsManifest reports whether a file is the manifest of a version, of the table or of a branch.
func AsManifest(f tablefs.Entry) (Manifest, bool) {
	name, ok, err := lance.ParseManifestName(path.Base(f.Path))
	return Manifest{f, name}, ok && err == nil && path.Base(path.Dir(f.Path)) == lance.VersionsDir
}

// ListManifests lists up to so many of the newest versions, ascending.
func ListManifests(ctx context.Context, in tablefs.Folder, most int) ([]Manifest, error) {
	return listManifestsUpTo(ctx, in, most, func(Manifest) bool { return false })
}

// listManifestsUpTo is ListManifests, but may end with the newest one that is known. That saves most of a long history.
func listManifestsUpTo(ctx context.Context, in tablefs.Folder, most int, known func(Manifest) bool) (list []Manifest, err error) {
	err = in.Walk(ctx, lance.VersionsDir+"/", func(f tablefs.Entry) bool {
		m, ok := AsManifest(f)
		if ok {
			list = append(list, m)
		}
		newestFirst := in.Sorted() && m.Scheme == lance.V2
		return !newestFirst || len(list) < most && (!ok || !known(m))
	})
	slices.SortFunc(list, func(a, b Manifest) int { return cmp.Compare(a.Version, b.Version) })
	return list[max(len(list)-most, 0):], err
}

// EachOutline visits manifests one at a time, in any order. It skips those that are gone or damaged: Lance cannot open
// such a version either.
func EachOutline(ctx context.Context, in tablefs.Folder, list []Manifest, withRefs bool, visit func(*lance.Outline)) error {
	var mu sync.Mutex
	return InTurns(ctx, in, len(list), func(ctx context.Context, i int) error {
		o, err := ReadOutline(ctx, in, list[i].Entry, withRefs)
		if o != nil {
			mu.Lock()
			defer mu.Unlock()
			visit(o)
		}
		if lance.CodeOf(err) == lance.ManifestDamaged {
			return nil
		}
		return err
	})
}

// InTurns reads n files of a dataset, several at once, until one fails. To read a small local file takes less than to start a
// goroutine, so each takes many.
func InTurns(ctx context.Context, in tablefs.Folder, n int, read func(ctx context.Context, i int) error) error {
	var next atomic.Int64
	work := func(ctx context.Context) error {
		for ctx.Err() == nil {
			i := int(next.Add(1)) - 1
			if i >= n {
				break
			}
			if err := read(ctx, i); err != nil {
				return err
			}
		}
		return ctx.Err()
	}
	readers := n
	if _, onDisk := in.(tablefs.Dir); onDisk {
		readers = n / localTurn
	}
	if readers <= 1 {
		return work(ctx)
	}
	reading, within := errgroup.WithContext(ctx)
	for range min(readers, manifestsAtOnce) {
		reading.Go(func() error { return work(within) })
	}
	return reading.Wait()
}

// LatestOutline reads the newest version that is whole. The outline is empty if there is none.
func LatestOutline(ctx context.Context, in tablefs.Folder, withRefs bool) (*lance.Outline, error) {
	for range maxListings {
		list, err := ListManifests(ctx, in, tablefs.FirstPage)
		if err != nil {
			return nil, err
		}
		removed := false
		for i, m := range slices.Backward(list) {
			o, err := ReadOutline(ctx, in, m.Entry, withRefs)
			if o != nil {
				o.Newest = i == len(list)-1
			}
			if o != nil || err != nil && lance.CodeOf(err) != lance.ManifestDamaged {
				return o, err
			}
			removed = removed || err == nil
		}
		if !removed {
			return &lance.Outline{}, nil
		}
	}
	return nil, &lance.Error{Code: lance.Unreadable, Reason: "its versions were removed faster than they could be read"}
}

// Sample returns up to n manifests, evenly spread from the first to the last.
func Sample(list []Manifest, n int) []Manifest {
	if len(list) <= n {
		return list
	}
	some := make([]Manifest, n)
	for i := range some {
		some[i] = list[i*(len(list)-1)/(n-1)]
	}
	return some
}

// ReadOutline reads a manifest, with or without its refs. The outline is nil if the file has been removed.
func ReadOutline(ctx context.Context, in tablefs.Folder, f tablefs.Entry, withRefs bool) (o *lance.Outline, _ error) {
	object, err := in.OpenFile(ctx, f)
	if err == nil {
		defer object.Close()
		o, err = lance.DecodeOutline(ctx, object, f.Path, withRefs)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, lance.ReadError(ctx, err, strings.TrimPrefix(f.Path, lance.VersionsDir+"/"))
	}
	return o, nil
}
