package lance

import (
	"cmp"
	"context"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// historyTime bounds work that reads many versions of a dataset, or lists all its files.
	historyTime = 10 * time.Minute
	// manifestsAtOnce is how many manifests of one dataset are read at once.
	manifestsAtOnce = 16
	// localTurn is how many manifests on a local disk are worth a goroutine.
	localTurn = 16
)

// manifest is the file of one version.
type manifest struct {
	entry
	manifestName
}

// inDataset runs such work on the dataset at a locator.
func inDataset[T any](ctx context.Context, r *Reader, locator string, options map[string]string, work func(context.Context, folder) (T, error)) (T, error) {
	return inTime(ctx, historyTime, locator, func(ctx context.Context) (none T, _ error) {
		in, err := r.source(ctx, locator, options)
		if err != nil {
			return none, err
		}
		return work(ctx, in)
	})
}

func asManifest(f entry) (manifest, bool) {
	name, ok, err := parseManifestName(path.Base(f.path))
	return manifest{f, name}, ok && err == nil && path.Base(path.Dir(f.path)) == versionsDir
}

// listManifests lists up to so many of the newest versions, ascending.
func listManifests(ctx context.Context, in folder, most int) (list []manifest, err error) {
	err = in.walk(ctx, versionsDir+"/", func(f entry) bool {
		m, ok := asManifest(f)
		if ok {
			list = append(list, m)
		}
		return len(list) < most || !in.sorted() || m.scheme != V2
	})
	slices.SortFunc(list, func(a, b manifest) int { return cmp.Compare(a.version, b.version) })
	return list[max(len(list)-most, 0):], err
}

// eachOutline visits manifests one at a time, in any order. It skips those that are gone or damaged: Lance cannot open
// such a version either.
func eachOutline(ctx context.Context, in folder, list []manifest, withRefs bool, visit func(*outline)) error {
	var mu sync.Mutex
	return inTurns(ctx, in, len(list), func(ctx context.Context, i int) error {
		o, err := readOutline(ctx, in, list[i].entry, withRefs)
		if o != nil {
			mu.Lock()
			defer mu.Unlock()
			visit(o)
		}
		if CodeOf(err) == ManifestDamaged {
			return nil
		}
		return err
	})
}

// inTurns reads n files of a dataset, several at once, until one fails. To read a small local file takes less than to start a
// goroutine, so each takes many.
func inTurns(ctx context.Context, in folder, n int, read func(ctx context.Context, i int) error) error {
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
	if _, onDisk := in.(dir); onDisk {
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

// latestOutline reads the newest version that is whole. The outline is empty if there is none.
func latestOutline(ctx context.Context, in folder, withRefs bool) (*outline, error) {
	for range maxListings {
		list, err := listManifests(ctx, in, firstPage)
		if err != nil {
			return nil, err
		}
		removed := false
		for i, m := range slices.Backward(list) {
			o, err := readOutline(ctx, in, m.entry, withRefs)
			if o != nil {
				o.newest = i == len(list)-1
			}
			if o != nil || err != nil && CodeOf(err) != ManifestDamaged {
				return o, err
			}
			removed = removed || err == nil
		}
		if !removed {
			return &outline{}, nil
		}
	}
	return nil, &Error{Code: Unreadable, Reason: "its versions were removed faster than they could be read"}
}

// sample returns up to n manifests, evenly spread from the first to the last.
func sample(list []manifest, n int) []manifest {
	if len(list) <= n {
		return list
	}
	some := make([]manifest, n)
	for i := range some {
		some[i] = list[i*(len(list)-1)/(n-1)]
	}
	return some
}
