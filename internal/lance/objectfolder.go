package lance

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/storage"
)

// transferTime bounds the upload or download of a whole file.
const transferTime = 30 * time.Minute

// ObjectFolder is a folder of plain files in an object store, reached with this machine's credentials. Its errors are
// those of an [objectStore].
type ObjectFolder struct {
	store   writableStore
	prefix  string
	options storage.Options
}

type writableStore interface {
	objectStore
	creator
	remove(ctx context.Context, key string) error
}

// ObjectFolder connects to a folder, which need not exist.
func (r *Reader) ObjectFolder(ctx context.Context, at storage.Location) (*ObjectFolder, error) {
	f := &ObjectFolder{prefix: keyOf(at, "")}
	err := plainly(ctx, storeTime, func(ctx context.Context) (err error) {
		if f.options, err = r.resolve(ctx, at, nil); err != nil {
			return err
		}
		connected, err := r.connect(ctx, at, nil)
		if err != nil {
			return err
		}
		var ok bool
		if f.store, ok = connected.(writableStore); !ok {
			return errors.New("the store cannot be written")
		}
		return nil
	})
	return f, err
}

// plainly bounds a request, and keeps the next step of its error from naming a catalog.
func plainly(ctx context.Context, limit time.Duration, do func(context.Context) error) error {
	_, err := inTime(ctx, limit, "", func(ctx context.Context) (none struct{}, _ error) { return none, do(ctx) })
	if e, ok := errors.AsType[*Error](err); ok {
		return errors.New(remedy.Do("check the store's endpoint and credentials in the environment, and their permissions").After(e.Error()))
	}
	return err
}

// List returns the names of the files.
func (f *ObjectFolder) List(ctx context.Context) (names []string, err error) {
	err = plainly(ctx, blockTime, func(ctx context.Context) error {
		q := query{prefix: f.prefix}
		for {
			page, err := f.store.list(ctx, q)
			for _, o := range page.objects {
				names = append(names, strings.TrimPrefix(o.key, f.prefix))
			}
			if err != nil || page.next == "" {
				return err
			}
			q.from = page.next
		}
	})
	return names, err
}

// Read copies a file to w.
func (f *ObjectFolder) Read(ctx context.Context, name string, w io.Writer) error {
	return plainly(ctx, transferTime, func(ctx context.Context) error {
		o := storedObject{objectStore: f.store, key: f.prefix + name}
		page, err := f.store.list(ctx, query{prefix: o.key})
		if err != nil {
			return err
		}
		found := slices.IndexFunc(page.objects, func(listed object) bool { return listed.key == o.key })
		if found < 0 {
			return fs.ErrNotExist
		}
		size := page.objects[found].size
		for from := int64(0); from < size; from += blockSize {
			block, err := o.get(ctx, from, min(from+blockSize, size))
			if err != nil {
				return err
			}
			if _, err := w.Write(block); err != nil {
				return err
			}
		}
		return nil
	})
}

// Create writes a file, whole or not at all. It returns fs.ErrExist if the name is taken.
func (f *ObjectFolder) Create(ctx context.Context, name string, content *io.SectionReader) error {
	return plainly(ctx, transferTime, func(ctx context.Context) error { return f.store.create(ctx, f.prefix+name, content, f.options) })
}

// Remove deletes a file.
func (f *ObjectFolder) Remove(ctx context.Context, name string) error {
	return plainly(ctx, blockTime, func(ctx context.Context) error { return f.store.remove(ctx, f.prefix+name) })
}

func (b *s3Store) remove(ctx context.Context, key string) error {
	if _, err := inRegion(ctx, b.region, b.client.DeleteObject, &s3.DeleteObjectInput{Bucket: &b.name, Key: &key, RequestPayer: b.payer}); err != nil {
		return b.failure(ctx, err)
	}
	return nil
}

func (a *azureStore) remove(ctx context.Context, key string) error {
	if _, err := a.client.NewBlobClient(key).Delete(ctx, nil); err != nil {
		return a.failure(ctx, err)
	}
	return nil
}
