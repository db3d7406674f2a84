package lance

import (
	"context"
	"io/fs"
	"strings"
	"time"
)

// entry is one file of a dataset.
type entry struct {
	path     string // from the dataset's folder, with forward slashes
	size     int64
	modified time.Time
	arrived  time.Time // here, at the latest; a copy can backdate only the other time
}

func (b *bucket) walk(ctx context.Context, sub string, visit func(entry) bool) error {
	for q := (query{prefix: b.root + sub, deep: true}); ; {
		list, err := inTime(ctx, storeTime, b.locator+"/"+b.root, func(ctx context.Context) (listing, error) { return b.list(ctx, q) })
		if err != nil {
			return err
		}
		for _, o := range list.objects {
			if !visit(entry{strings.TrimPrefix(o.key, b.root), max(o.size, 0), o.modified, o.modified}) {
				return nil
			}
		}
		if q.from = list.next; q.from == "" {
			return nil
		}
	}
}

func (dir) sorted() bool { return true }

func (b *bucket) openFile(_ context.Context, f entry) (Object, error) {
	return &storedObject{objectStore: b.objectStore, key: b.root + f.path, size: f.size}, nil
}

func (d dir) openPath(ctx context.Context, path string) (Object, error) {
	return d.openFile(ctx, entry{path: path})
}

// openPath learns the size from a listing of that one name.
func (b *bucket) openPath(ctx context.Context, path string) (Object, error) {
	var first entry
	if err := b.walk(ctx, path, func(f entry) bool { first = f; return false }); err != nil {
		return nil, err
	}
	if first.path != path {
		return nil, fs.ErrNotExist
	}
	return b.openFile(ctx, first)
}

// readSmall reads a file that holds one message.
func readSmall(ctx context.Context, in folder, f entry) ([]byte, error) {
	if f.size <= 0 || f.size > maxMessage {
		return nil, tooMuch("%s is %d bytes long", clip(f.path), f.size)
	}
	o, err := in.openFile(ctx, f)
	if err != nil {
		return nil, err
	}
	defer o.Close()
	data := make([]byte, f.size)
	return data, o.ReadRange(ctx, data, 0)
}

// listFiles returns the files in and below some subfolders.
func listFiles(ctx context.Context, in folder, subs ...string) (files []entry, err error) {
	for _, sub := range subs {
		if err := in.walk(ctx, sub, func(f entry) bool { files = append(files, f); return true }); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// storedBytes adds up the sizes of a dataset's files.
func storedBytes(ctx context.Context, in folder) (sum int64, err error) {
	err = in.walk(ctx, "", func(f entry) bool {
		if measured(f.path) {
			sum += f.size
		}
		return true
	})
	return sum, err
}

// The subfolders of a dataset.
const (
	dataDir         = "data/"
	deletionsDir    = "_deletions/"
	indicesDir      = "_indices/"
	transactionsDir = "_transactions/"
	refsDir         = "_refs/"
	managedBlobsDir = "_blobs/"
	branchesDir     = "tree/"
)

// hintFile names the newest version that its last writer knew.
const hintFile = versionsDir + "/latest_version_hint.json"

// unit names what a file is kept or removed with: all files of an index segment are one, and so are a data file and its
// blobs. Lance draws these names at random, so they tell files apart across datasets.
func unit(path string) string {
	if strings.HasPrefix(path, deletionsDir) {
		return path
	}
	top, rest, _ := strings.Cut(path, "/")
	name, _, _ := strings.Cut(rest, "/")
	return top + "/" + strings.TrimSuffix(name, Suffix)
}
