package tablefs

import (
	"context"
	"io/fs"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// Entry is one file of a dataset.
type Entry struct {
	Path     string // from the dataset's folder, with forward slashes
	Size     int64
	Modified time.Time
	Arrived  time.Time // here, at the latest; a copy can backdate only the other time
	Tag      Tag       // in an object store
}

func (b *bucket) entry(o objectstore.Object) Entry {
	return Entry{Path: strings.TrimPrefix(o.Key, b.root), Size: max(o.Size, 0), Modified: o.Modified, Arrived: o.Modified, Tag: tagOf(o.Tag)}
}

func (b *bucket) Walk(ctx context.Context, sub string, visit func(Entry) bool) error {
	for q := (objectstore.Query{Prefix: b.root + sub, Deep: true}); ; {
		list, err := InTime(ctx, StoreTime, b.locator+"/"+b.root, func(ctx context.Context) (objectstore.Listing, error) { return b.list(ctx, q) })
		if err != nil {
			return err
		}
		for _, o := range list.Objects {
			if !visit(b.entry(o)) {
				return nil
			}
		}
		if q.From = list.Next; q.From == "" {
			return nil
		}
	}
}

func (b *bucket) Sorted() bool { return b.store.Sorted() }

// Sorted is true: a walk sorts the names.
func (Dir) Sorted() bool { return true }

func (b *bucket) OpenFile(_ context.Context, f Entry) (lance.Object, error) {
	return &storedObject{in: b, listed: f}, nil
}

// OpenPath opens a file that was not listed.
func (d Dir) OpenPath(ctx context.Context, path string) (lance.Object, error) {
	return d.OpenFile(ctx, Entry{Path: path})
}

// OpenPath learns the size from a listing of that one name.
func (b *bucket) OpenPath(ctx context.Context, path string) (lance.Object, error) {
	var first Entry
	if err := b.Walk(ctx, path, func(f Entry) bool { first = f; return false }); err != nil {
		return nil, err
	}
	if first.Path != path {
		return nil, fs.ErrNotExist
	}
	return b.OpenFile(ctx, first)
}

// WithSize asks a store for the size of a file, unless it is known. A local file tells its own when it is opened.
func WithSize(ctx context.Context, in Folder, f Entry) (Entry, error) {
	if b, remote := in.(*bucket); remote && f.Size == 0 {
		list, err := b.list(ctx, objectstore.Query{Prefix: b.root + f.Path, Deep: true, Most: 1})
		if err != nil {
			return f, err
		}
		if len(list.Objects) > 0 && list.Objects[0].Key == b.root+f.Path {
			return b.entry(list.Objects[0]), nil
		}
	}
	return f, nil
}

// ReadSmall reads a file that holds one message.
func ReadSmall(ctx context.Context, in Folder, f Entry) ([]byte, error) {
	if f.Size <= 0 || f.Size > lance.MaxMessage {
		return nil, lance.TooMuch("%s is %d bytes long", safetext.ShortEscape(f.Path), f.Size)
	}
	o, err := in.OpenFile(ctx, f)
	if err != nil {
		return nil, err
	}
	defer o.Close()
	data := make([]byte, f.Size)
	return data, o.ReadRange(ctx, data, 0)
}

// ReadWhole reads a manifest, a transaction or another file that describes a table. One without a size is looked up first.
func ReadWhole(ctx context.Context, in Folder, f Entry) ([]byte, error) {
	open := in.OpenFile
	if f.Size == 0 {
		open = func(ctx context.Context, f Entry) (lance.Object, error) { return in.OpenPath(ctx, f.Path) }
	}
	o, err := open(ctx, f)
	if err != nil {
		return nil, err
	}
	defer o.Close()
	if o.Size() > lance.MaxManifest {
		return nil, lance.TooMuch("%s is %d bytes long; the limit is %d", safetext.ShortEscape(f.Path), o.Size(), lance.MaxManifest)
	}
	data := make([]byte, o.Size())
	return data, o.ReadRange(ctx, data, 0)
}

// ListFiles returns the files in and below some subfolders.
func ListFiles(ctx context.Context, in Folder, subs ...string) (files []Entry, err error) {
	for _, sub := range subs {
		if err := in.Walk(ctx, sub, func(f Entry) bool { files = append(files, f); return true }); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// StoredBytes adds up the sizes of a dataset's files.
func StoredBytes(ctx context.Context, in Folder) (sum int64, err error) {
	err = in.Walk(ctx, "", func(f Entry) bool {
		if lance.Measured(f.Path) {
			sum += f.Size
		}
		return true
	})
	return sum, err
}
