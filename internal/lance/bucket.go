package lance

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	// firstPage is enough to find the newest V2 name behind a few temporary files.
	firstPage = 16
	// blockSize is how much of a manifest one request reads. Most fit into one block.
	blockSize = 8 << 20
	// maxResponse bounds what is read of any one answer of a store.
	maxResponse = 2 * blockSize
)

// objectStore is one bucket of an object store. What is not there is fs.ErrNotExist. Other errors are an [*Error], or the
// context's own.
type objectStore interface {
	list(context.Context, query) (listing, error)
	// get reads the bytes from one offset up to another. With a tag it fails if the object is another one by now.
	get(ctx context.Context, key string, from, to int64, tag string) (data []byte, newTag string, err error)
	// written returns when an object was written.
	written(ctx context.Context, key string) (time.Time, error)
	// sorted reports whether keys are listed in their order.
	sorted() bool
}

// query asks for the keys that begin with a prefix.
type query struct {
	prefix string
	deep   bool   // also those in folders below; else only the folders
	most   int32  // 0: what the store likes
	from   string // the next of the listing before
}

type listing struct {
	objects []object
	folders []string // whole prefixes, with a slash at the end
	next    string   // empty at the end
}

type object struct {
	key      string
	size     int64
	modified time.Time
}

// bucket is a folder in a store, mostly that of a dataset.
type bucket struct {
	objectStore
	locator string // of the bucket itself
	root    string // the folder, with a slash at the end; empty for the bucket itself
	newest  manifestName
	listed  object // the newest
}

// list has no answer that there is nothing: a listing is empty then. So a bare 404 comes from something else.
func (b *bucket) list(ctx context.Context, q query) (listing, error) {
	l, err := b.objectStore.list(ctx, q)
	if errors.Is(err, fs.ErrNotExist) {
		err = &Error{Code: Unreadable, Reason: "the store answered a listing with 404; check the endpoint"}
	}
	return l, err
}

func (b *bucket) versions() string { return b.root + versionsDir + "/" }

// Versions lists the version files. If the first manifest is known to be the newest, as V2 names sort, it lists only that.
func (b *bucket) Versions(ctx context.Context, visit func(string) error) error {
	b.newest = manifestName{}
	q := query{prefix: b.versions(), most: firstPage}
	for {
		page, err := b.list(ctx, q)
		if err != nil {
			return err
		}
		for _, o := range page.objects {
			name := strings.TrimPrefix(o.key, q.prefix)
			if err := visit(name); err != nil {
				return err
			}
			m, isManifest, _ := parseManifestName(name)
			if !isManifest || m.version <= b.newest.version {
				continue
			}
			b.newest, b.listed = m, o
			if b.sorted() && m.scheme == V2 {
				return nil
			}
		}
		if page.next == "" {
			return nil
		}
		q.from, q.most = page.next, 0
	}
}

// Open reads the end of the newest manifest, which mostly is all of it.
func (b *bucket) Open(ctx context.Context, name string) (Object, error) {
	if name != b.newest.name {
		return nil, fs.ErrNotExist
	}
	o := &storedObject{objectStore: b.objectStore, key: b.versions() + name, size: max(b.listed.size, 0)}
	from := max(o.size-windowSize, 0)
	data, err := o.get(ctx, from, o.size)
	return dated{&tail{Object: o, from: from, data: data}, b.listed.modified}, err
}

// dated is an object with the time of its listing.
type dated struct {
	Object
	modified time.Time
}

// stored is cut to seconds, as a request for one object tells it.
func (d dated) stored() time.Time { return d.modified.Truncate(time.Second) }

// written asks by a listing if the store refuses: to those who may list only some prefixes, S3 answers 403 for a missing key.
// And the answer to a listing says why, whereas that to a HEAD has no body.
func (b *bucket) written(ctx context.Context, name string) (time.Time, error) {
	key := b.versions() + name
	at, err := b.objectStore.written(ctx, key)
	if e, ok := errors.AsType[*Error](err); !ok || !e.Denied {
		return at, err
	}
	page, err := b.list(ctx, query{prefix: key, most: 1})
	if err != nil {
		return time.Time{}, err
	}
	if len(page.objects) == 0 || page.objects[0].key != key {
		return time.Time{}, fs.ErrNotExist
	}
	return page.objects[0].modified.Truncate(time.Second), nil
}

func (b *bucket) in(name string) folder {
	return &bucket{objectStore: b.objectStore, locator: b.locator, root: b.root + name + "/"}
}

func (b *bucket) folders(ctx context.Context, from string) (page, error) {
	list, err := b.list(ctx, query{prefix: b.root, from: from})
	marked := slices.ContainsFunc(list.objects, func(o object) bool { return o.key == b.root+deregisteredName })
	return page{names: names(list, b.root), next: list.next, deregistered: marked}, err
}

// names are those of the folders below a prefix. Whatever else a store may answer would lead in circles.
func names(l listing, prefix string) (names []string) {
	for _, f := range l.folders {
		if name := strings.TrimSuffix(strings.TrimPrefix(f, prefix), "/"); name != "" && !strings.Contains(name, "/") {
			names = append(names, name)
		}
	}
	return names
}

func (b *bucket) siblings(ctx context.Context) []string {
	folder := path.Dir(strings.TrimSuffix(b.root, "/")) + "/"
	if folder == "./" {
		folder = ""
	}
	list, err := b.list(ctx, query{prefix: folder})
	if err != nil {
		return nil
	}
	return names(list, folder)
}

// storedObject is one object, read in blocks.
type storedObject struct {
	objectStore
	key   string
	tag   string
	size  int64
	at    int64 // where the block begins
	block []byte
}

// Size is the object's length in bytes.
func (o *storedObject) Size() int64 { return o.size }

// Close has nothing to do.
func (o *storedObject) Close() error { return nil }

// ReadRange fills p from an offset.
func (o *storedObject) ReadRange(ctx context.Context, p []byte, off int64) error {
	if off < 0 || off+int64(len(p)) > o.size {
		return io.ErrUnexpectedEOF
	}
	for len(p) > 0 {
		if off < o.at || off >= o.at+int64(len(o.block)) {
			at := off - off%blockSize
			block, err := o.get(ctx, at, min(at+blockSize, o.size))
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
func (o *storedObject) get(ctx context.Context, from, to int64) (data []byte, err error) {
	if from == to {
		return nil, nil
	}
	data, o.tag, err = o.objectStore.get(ctx, o.key, from, to, o.tag)
	if err == nil && int64(len(data)) != to-from {
		return nil, &Error{Code: Unreadable, Reason: "the store did not answer with the part of the file that was asked for"}
	}
	return data, err
}
