package objectstore

import (
	"bytes"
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

// Folder is a folder of plain files in an object store. Its errors are those of a [Bucket].
type Folder struct {
	store   writableStore
	prefix  string
	options storage.Options
}

type writableStore interface {
	Bucket
	creator
	replace(ctx context.Context, key string, content *io.SectionReader, options storage.Options) error
	remove(ctx context.Context, key string) error
}

// Folder connects to a folder, which need not exist, with this machine's credentials.
func (c *Client) Folder(ctx context.Context, at storage.Location) (*Folder, error) {
	return c.FolderWith(ctx, at, nil)
}

// FolderWith is [Client.Folder] with Lance's storage options, which come before the machine's.
func (c *Client) FolderWith(ctx context.Context, at storage.Location, given map[string]string) (*Folder, error) {
	f := &Folder{prefix: keyOf(at, "")}
	err := plainly(ctx, ReadTime, func(ctx context.Context) (err error) {
		if f.options, err = c.resolve(ctx, at, given); err != nil {
			return err
		}
		connected, err := c.Connect(ctx, at, given)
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
	_, err := inTime(ctx, limit, func(ctx context.Context) (none struct{}, _ error) { return none, do(ctx) })
	if e, ok := errors.AsType[*Error](err); ok {
		step := remedy.Do("check the store's endpoint and credentials in the environment, and their permissions")
		return plainError{text: step.After(e.Error()), down: e.Down}
	}
	return err
}

// ErrDown matches the errors of a [Folder] whose store did not answer, or said that it cannot serve now.
var ErrDown = errors.New("the store is down")

// plainError has its next step in its text.
type plainError struct {
	text string
	down bool
}

func (e plainError) Error() string { return e.text }

func (e plainError) Is(target error) bool { return e.down && target == ErrDown }

// List returns the names of the files.
func (f *Folder) List(ctx context.Context) (names []string, err error) {
	err = plainly(ctx, blockTime, func(ctx context.Context) error {
		q := Query{Prefix: f.prefix}
		for {
			page, err := f.store.List(ctx, q)
			for _, o := range page.Objects {
				names = append(names, strings.TrimPrefix(o.Key, f.prefix))
			}
			if err != nil || page.Next == "" {
				return err
			}
			q.From = page.Next
		}
	})
	return names, err
}

// Read copies a file to w.
func (f *Folder) Read(ctx context.Context, name string, w io.Writer) error {
	return plainly(ctx, transferTime, func(ctx context.Context) error {
		key := f.prefix + name
		page, err := f.store.List(ctx, Query{Prefix: key})
		if err != nil {
			return err
		}
		found := slices.IndexFunc(page.Objects, func(listed Object) bool { return listed.Key == key })
		if found < 0 {
			return fs.ErrNotExist
		}
		size := page.Objects[found].Size
		var tag string
		for from := int64(0); from < size; from += BlockSize {
			var block []byte
			block, tag, err = GetExactly(ctx, f.store, key, from, min(from+BlockSize, size), tag)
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
func (f *Folder) Create(ctx context.Context, name string, content *io.SectionReader) error {
	return plainly(ctx, transferTime, func(ctx context.Context) error { return f.store.create(ctx, f.prefix+name, content, f.options) })
}

// Write writes a small file, whether or not there is one of that name.
func (f *Folder) Write(ctx context.Context, name string, content []byte) error {
	return plainly(ctx, ReadTime, func(ctx context.Context) error {
		return f.store.replace(ctx, f.prefix+name, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content))), f.options)
	})
}

// Remove deletes a file.
func (f *Folder) Remove(ctx context.Context, name string) error {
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
