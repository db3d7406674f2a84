package holdfile

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// Access calls work with the storage options of a table, and again if the store has refused a vended key. A nil Access stands for
// this machine's credentials.
type Access func(ctx context.Context, work func(options map[string]string) error) error

// Table is one in which small files are written.
type Table struct {
	Files   *tablefs.FS
	Locator string
	Access  Access
}

// Writer changes the files of one table, by their paths in it.
type Writer interface {
	// Write is for a file that can be lost, or be read while it is empty.
	Write(ctx context.Context, name string, content []byte) error
	// Create writes a file whole and durably. It returns fs.ErrExist if the name is taken.
	Create(ctx context.Context, name string, content []byte) error
	// Replace is Create for a file that may exist.
	Replace(ctx context.Context, name string, content []byte) error
	Remove(ctx context.Context, name string) error
}

// In does some work on a table within a time limit, also on a disk that hangs.
func In[T any](ctx context.Context, t Table, limit time.Duration, work func(context.Context, tablefs.Folder, Writer) (T, error)) (T, error) {
	return tablefs.InTime(ctx, limit, t.Locator, func(ctx context.Context) (answer T, err error) {
		with := func(options map[string]string) error {
			folder, w, err := t.open(ctx, options)
			if err == nil {
				answer, err = work(ctx, folder, w)
			}
			return err
		}
		if t.Access == nil {
			err = with(nil)
		} else {
			err = t.Access(ctx, with)
		}
		return answer, err
	})
}

func (t Table) open(ctx context.Context, options map[string]string) (tablefs.Folder, Writer, error) {
	folder, err := t.Files.Open(ctx, t.Locator, options)
	if err != nil {
		return nil, nil, err
	}
	if dir, local := folder.(tablefs.Dir); local {
		return folder, onDisk(dir), nil
	}
	at, _ := storage.Parse(t.Locator)
	stored, err := t.Files.Stores().FolderWith(ctx, at, options)
	return folder, inStore{stored}, err
}

// inStore is a table's folder in an object store, where each write is whole and durable.
type inStore struct{ *objectstore.Folder }

func (s inStore) Create(ctx context.Context, name string, content []byte) error {
	return s.Folder.Create(ctx, name, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content))))
}

func (s inStore) Replace(ctx context.Context, name string, content []byte) error {
	return s.Write(ctx, name, content)
}
