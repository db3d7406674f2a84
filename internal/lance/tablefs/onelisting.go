package tablefs

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

const (
	// smallTable is up to how many files a table is listed as a whole. A larger one has cost one request in vain.
	smallTable = 256
	// listingAge is for how long a shared listing answers, from its request on.
	listingAge = 3 * time.Second
)

type listingKey struct{}

// sharedListing is the listing of all files of one small table in an object store.
type sharedListing struct {
	bucket, root string

	mu      sync.Mutex
	off     bool // each reading lists for itself
	access  access
	asked   time.Time // zero: not yet
	objects []objectstore.Object
}

// WithOneListing returns a context in which the readings of a small table in an object store share one listing. They then
// see the table as it was up to a few seconds ago, so this is for plans and forecasts, and never for what permits a delete.
func WithOneListing(ctx context.Context, locator string) context.Context {
	at, inStore := storage.Parse(locator)
	if !inStore {
		return ctx
	}
	bucket, root := splitLocator(locator, at)
	if l := listingOf(ctx); l != nil && l.bucket == bucket && l.root == root {
		return ctx
	}
	return context.WithValue(ctx, listingKey{}, &sharedListing{bucket: bucket, root: root})
}

// WithoutListing returns a context that neither uses nor ends the shared listing of its parent.
func WithoutListing(ctx context.Context) context.Context {
	return context.WithValue(ctx, listingKey{}, (*sharedListing)(nil))
}

// ListAfresh ends the effect of [WithOneListing], and reports whether a shared listing had been made. A store does not list
// all files at one instant, so call it before you conclude that one is missing.
func ListAfresh(ctx context.Context) (wasShared bool) {
	l := listingOf(ctx)
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	wasShared = !l.asked.IsZero()
	l.off = true
	l.asked = time.Time{}
	l.objects = nil
	return wasShared
}

func listingOf(ctx context.Context) *sharedListing {
	l, _ := ctx.Value(listingKey{}).(*sharedListing)
	return l
}

// answer returns all that a query matches in one page, whatever its limit. If it has not answered, the store must be asked.
func (l *sharedListing) answer(ctx context.Context, b *bucket, q objectstore.Query) (page objectstore.Listing, answered bool, _ error) {
	if l == nil || q.From != "" || b.locator != l.bucket || !strings.HasPrefix(q.Prefix, l.root) {
		return page, false, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.off && (l.access != b.access || time.Since(l.asked) > listingAge) {
		if err := l.fetch(ctx, b); err != nil {
			return page, true, err
		}
	}
	if l.off {
		return page, false, nil
	}
	for _, o := range l.objects {
		rest, matches := strings.CutPrefix(o.Key, q.Prefix)
		name, _, below := strings.Cut(rest, "/")
		switch {
		case !matches:
		case q.Deep || !below:
			page.Objects = append(page.Objects, o)
		case !slices.Contains(page.Folders, q.Prefix+name+"/"):
			page.Folders = append(page.Folders, q.Prefix+name+"/")
		}
	}
	return page, true, nil
}

// fetch lists the table. It turns sharing off for a large one, and for a key that may list only some of its folders.
func (l *sharedListing) fetch(ctx context.Context, b *bucket) error {
	asked := time.Now()
	all, err := b.store.List(ctx, objectstore.Query{Prefix: l.root, Deep: true, Most: smallTable})
	switch {
	case objectstore.Denied(err), err == nil && all.Next != "":
		l.off = true
		l.objects = nil
	case err != nil:
		return err
	default:
		l.access = b.access
		l.asked = asked
		l.objects = all.Objects
	}
	return nil
}
