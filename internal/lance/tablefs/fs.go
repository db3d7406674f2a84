package tablefs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// FS opens the folders of tables on local disks and in object stores. The zero value is ready for use, also by several at once.
type FS struct {
	// Cache saves requests for the same metadata; it may be nil.
	Cache *Cache

	stores objectstore.Client
}

// Open returns the folder at a normalized locator, which need not exist. The options are Lance's storage options.
func (f *FS) Open(ctx context.Context, locator string, options map[string]string) (Folder, error) {
	at, inStore := storage.Parse(locator)
	if !inStore {
		path, err := localPath(locator)
		return Dir(path), err
	}
	store, err := f.stores.Connect(ctx, at, options)
	if err != nil {
		return nil, fromStore(err)
	}
	top, root := splitLocator(locator, at)
	return &bucket{store: objectstore.Metered(store), cache: f.Cache, access: accessOf(top, options), locator: top, root: root}, nil
}

// splitLocator returns the locator of the bucket, and the prefix of the keys in the folder.
func splitLocator(locator string, at storage.Location) (bucket, root string) {
	return strings.TrimSuffix(locator, at.Path), strings.TrimPrefix(uri.UnescapePath(at.Path)+"/", "/")
}

// Stores returns the client by which the object stores are reached.
func (f *FS) Stores() *objectstore.Client { return &f.stores }

// ForWorker returns the options with which a worker reaches a table as this machine does.
func (f *FS) ForWorker(ctx context.Context, locator string, given map[string]string, sameMachine bool) map[string]string {
	at, inStore := storage.Parse(locator)
	if !inStore {
		return given
	}
	return f.stores.HandOver(ctx, at, lance.VersionsDir+"/", given, sameMachine)
}

// tryTime bounds the trial of an access. A person waits for it.
const tryTime = 5 * time.Second

// Try lists a little of a folder, and returns why that fails. If it works, but not as the options say, the remark tells.
func (f *FS) Try(ctx context.Context, locator string, given map[string]string) (remark string, err error) {
	_, err = InTime(ctx, tryTime, locator, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, f.listOne(ctx, locator, given)
	})
	at, inStore := storage.Parse(locator)
	if err != nil || !inStore {
		return "", err
	}
	remark, err = f.stores.Remark(ctx, at, given)
	return remark, fromStore(err)
}

func (f *FS) listOne(ctx context.Context, locator string, given map[string]string) error {
	src, err := f.Open(ctx, locator, given)
	if err != nil {
		return err
	}
	switch s := src.(type) {
	case *bucket:
		_, err = s.list(ctx, objectstore.Query{Prefix: s.root, Most: 1})
	case Dir:
		err = s.listable()
	}
	return err
}

func (d Dir) listable() error {
	f, err := os.OpenFile(string(d), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &lance.Error{Code: lance.DatasetMissing, Reason: "there is no such folder on this master", Step: remedy.Do("create or mount it, or correct the root")}
	case err != nil:
		return &lance.Error{Code: lance.Unreadable, Reason: "cannot list the folder", Err: lance.WithoutPath(err), Step: remedy.Do("let the master's user read it, or correct the root")}
	}
	return f.Close()
}
