package tablefs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// FirstPage is enough to find the newest V2 name behind a few temporary files.
const FirstPage = 16

// bucket is a folder in a store, mostly that of a dataset.
type bucket struct {
	store   objectstore.Bucket
	cache   *Cache
	access  access
	locator string // of the bucket itself
	root    string // the folder, with a slash at the end; empty for the bucket itself
	newest  lance.ManifestName
	listed  objectstore.Object // the newest
}

// list has no answer that there is nothing: a listing is empty then. So a bare 404 comes from something else.
func (b *bucket) list(ctx context.Context, q objectstore.Query) (objectstore.Listing, error) {
	l, answered, err := listingOf(ctx).answer(ctx, b, q)
	if !answered {
		l, err = b.store.List(ctx, q)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = &lance.Error{Code: lance.Unreadable, Reason: "the store answered a listing with 404; check the endpoint"}
	}
	return l, fromStore(err)
}

func (b *bucket) versions() string { return b.root + lance.VersionsDir + "/" }

// Versions lists the version files. If the first manifest is known to be the newest, as V2 names sort, it visits only that,
// and the other kinds of files on its page.
func (b *bucket) Versions(ctx context.Context, visit func(string) error) error {
	b.newest = lance.ManifestName{}
	q := objectstore.Query{Prefix: b.versions(), Most: FirstPage}
	for {
		page, err := b.list(ctx, q)
		if err != nil {
			return err
		}
		settled := false
		for i, o := range page.Objects {
			if settled && q.Most > 0 && i >= FirstPage { // a shared listing has more, and must lead to the same verdict
				break
			}
			name := strings.TrimPrefix(o.Key, q.Prefix)
			m, isManifest, _ := lance.ParseManifestName(name)
			if settled && isManifest {
				continue
			}
			if err := visit(name); err != nil {
				return err
			}
			if isManifest && m.Version > b.newest.Version {
				b.newest, b.listed = m, o
				settled = b.Sorted() && m.Scheme == lance.V2
			}
		}
		if settled || page.Next == "" {
			return nil
		}
		q.From, q.Most = page.Next, 0
	}
}

// Open reads the end of the newest manifest, which mostly is all of it.
func (b *bucket) Open(ctx context.Context, name string) (lance.Object, error) {
	if name != b.newest.Name {
		return nil, fs.ErrNotExist
	}
	o := &storedObject{in: b, listed: b.entry(b.listed)}
	data, err := o.get(ctx, max(o.Size()-lance.WindowSize, 0), o.Size())
	return dated{lance.WithTail(o, data), b.listed.Modified}, err
}

// dated is an object with the time of its listing.
type dated struct {
	lance.Object
	modified time.Time
}

// Stored is cut to seconds, as a request for one object tells it.
func (d dated) Stored() time.Time { return d.modified.Truncate(time.Second) }

// Written asks by a listing if the store refuses: to those who may list only some prefixes, S3 answers 403 for a missing key.
// And the answer to a listing says why, whereas that to a HEAD has no body.
func (b *bucket) Written(ctx context.Context, name string) (time.Time, error) {
	key := b.versions() + name
	at, err := b.store.Written(ctx, key)
	if !objectstore.Denied(err) {
		return at, fromStore(err)
	}
	page, err := b.list(ctx, objectstore.Query{Prefix: key, Most: 1})
	if err != nil {
		return time.Time{}, err
	}
	if len(page.Objects) == 0 || page.Objects[0].Key != key {
		return time.Time{}, fs.ErrNotExist
	}
	return page.Objects[0].Modified.Truncate(time.Second), nil
}

func (b *bucket) In(name string) Folder {
	return &bucket{store: b.store, cache: b.cache, access: b.access, locator: b.locator, root: b.root + name + "/"}
}

func (b *bucket) Folders(ctx context.Context, from string) (Page, error) {
	list, err := b.list(ctx, objectstore.Query{Prefix: b.root, From: from})
	marked := slices.ContainsFunc(list.Objects, func(o objectstore.Object) bool { return o.Key == b.root+lance.DeregisteredName })
	return Page{Names: names(list, b.root), Next: list.Next, Deregistered: marked}, err
}

// names are those of the folders below a prefix. Whatever else a store may answer would lead in circles.
func names(l objectstore.Listing, prefix string) (names []string) {
	for _, f := range l.Folders {
		if name := strings.TrimSuffix(strings.TrimPrefix(f, prefix), "/"); name != "" && !strings.Contains(name, "/") {
			names = append(names, name)
		}
	}
	return names
}

func (b *bucket) Siblings(ctx context.Context) []string {
	folder := path.Dir(strings.TrimSuffix(b.root, "/")) + "/"
	if folder == "./" {
		folder = ""
	}
	list, err := b.list(ctx, objectstore.Query{Prefix: folder})
	if err != nil {
		return nil
	}
	return names(list, folder)
}

// storedObject is one object, read in blocks.
type storedObject struct {
	in     *bucket
	listed Entry
	tag    string // of the first answer
	whole  []byte // its content, if it is one for the cache and has been read
	at     int64  // where the block begins
	block  []byte
}

// Size is the object's length in bytes.
func (o *storedObject) Size() int64 { return o.listed.Size }

// Close has nothing to do.
func (o *storedObject) Close() error { return nil }

// ReadRange fills p from an offset.
func (o *storedObject) ReadRange(ctx context.Context, p []byte, off int64) error {
	if off < 0 || off+int64(len(p)) > o.Size() {
		return io.ErrUnexpectedEOF
	}
	for len(p) > 0 {
		if off < o.at || off >= o.at+int64(len(o.block)) {
			at := off - off%objectstore.BlockSize
			block, err := o.get(ctx, at, min(at+objectstore.BlockSize, o.Size()))
			if err != nil {
				return err
			}
			o.at, o.block = at, block
		}
		n := copy(p, o.block[off-o.at:])
		p, off = p[n:], off+int64(n)
	}
	return nil
}

// get reads the bytes from one offset up to another, always of the same object.
func (o *storedObject) get(ctx context.Context, from, to int64) ([]byte, error) {
	cache := o.in.cache
	if !cache.takes(o.listed) {
		return o.request(ctx, from, to)
	}
	id := identity{o.in.access, o.in.root + o.listed.Path, o.listed.Tag, o.listed.Size, o.listed.Modified.UnixNano()}
	if o.whole == nil {
		o.whole = cache.get(id)
	}
	if o.whole == nil {
		content, err := o.request(ctx, 0, o.Size())
		if err != nil {
			return nil, err
		}
		o.whole = content
		if tagOf(o.tag) == id.tag { // else it was replaced since its listing
			cache.put(id, content)
		}
	}
	return o.whole[from:to], nil
}

func (o *storedObject) request(ctx context.Context, from, to int64) (data []byte, err error) {
	data, o.tag, err = objectstore.GetExactly(ctx, o.in.store, o.in.root+o.listed.Path, from, to, o.tag)
	if err != nil { // the listing may be outdated, and a reader that tries again needs a new one
		ListAfresh(ctx)
	}
	return data, fromStore(err)
}

// fromStore says what a store's error means for a table. Other errors stay as they are.
func fromStore(err error) error {
	e, ok := errors.AsType[*objectstore.Error](err)
	if !ok {
		return err
	}
	code := lance.Unreadable
	if e.NoBucket {
		code = lance.DatasetMissing
	}
	return &lance.Error{Code: code, Reason: e.Reason, Err: e.Err, Step: e.Step, Down: e.Down, Denied: e.Denied, Archived: e.Archived, NoBucket: e.NoBucket}
}
