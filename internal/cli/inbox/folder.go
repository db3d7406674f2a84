package inbox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Folder is the inbox of a journal. All instances of learn add to one file, so it does not grow with time. A master first
// renames that, and so sends the same reports again after a crash.
type Folder string

const (
	openFile  = "open.json"
	takenFile = "taken.json"
)

// Of returns the inbox of the journal in a data directory.
func Of(data string) Folder { return Folder(filepath.Join(data, "inbox")) }

func (f Folder) path(file string) string { return filepath.Join(string(f), file) }

func (f Folder) has(file string) bool {
	_, err := os.Stat(f.path(file))
	return err == nil
}

// IsEmpty reports whether nothing waits for a master.
func (f Folder) IsEmpty() bool { return f == "" || !f.has(openFile) && !f.has(takenFile) }

// Adopts reports whether an entry that asks for a table's rule waits for a master.
func (f Folder) Adopts(table string) bool {
	if f.IsEmpty() {
		return false
	}
	open, _ := f.read(openFile) // first, since a master moves it to the other file
	taken, _ := f.read(takenFile)
	return slices.ContainsFunc(append(open, taken...), func(e Entry) bool { return e.Adopt && e.Table == table })
}

// errDamaged is that of a file which only a disk or a person can have made.
var errDamaged = errors.New("it is damaged")

func (f Folder) read(file string) (list Entries, _ error) {
	text, err := os.ReadFile(f.path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && json.Unmarshal(text, &list) != nil {
		return nil, errDamaged
	}
	return list, err
}

// Post adds entries, durably.
func (f Folder) Post(more Entries) error {
	if len(more) == 0 {
		return nil
	}
	if err := os.MkdirAll(string(f), 0o700); err != nil {
		return err
	}
	lock, err := datadir.Lock(string(f))
	if err != nil {
		return err
	}
	defer lock.Close()
	list, err := f.read(openFile)
	if err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	for _, e := range more {
		e.ID = client.NewRequestID() // a master may have seen the old one, and would then ignore all that is added here
		list = list.With(e)
	}
	text, err := json.Marshal(list)
	if err != nil {
		return err
	}
	next := f.path(openFile + ".new")
	if err := cmp.Or(os.WriteFile(next, text, 0o600), datadir.Sync(next)); err != nil {
		return err
	}
	return cmp.Or(os.Rename(next, f.path(openFile)), datadir.Sync(string(f)))
}

// TakeIn delivers the entries to the journal's master, whose tables are in root. What that refuses for good is discarded.
func (f Folder) TakeIn(ctx context.Context, c *client.Client, root string, r *Receipt) error {
	for range 2 { // a crash may have left both files
		if f.IsEmpty() {
			break
		}
		list, err := f.take(root)
		if err == nil {
			_, err = r.Deliver(ctx, c, list, false)
		}
		if err == nil || errors.Is(err, errDamaged) || isInvalid(err) {
			err = errors.Join(err, os.Remove(f.path(takenFile)))
		}
		if err != nil {
			return fmt.Errorf("what learn has left in %s was not taken in: %w", f, err)
		}
	}
	return nil
}

func (f Folder) take(root string) (list Entries, _ error) {
	if !f.has(takenFile) {
		lock, err := datadir.Lock(string(f))
		if err != nil {
			return nil, err
		}
		defer lock.Close()
		if err := os.Rename(f.path(openFile), f.path(takenFile)); err != nil {
			return nil, err
		}
	}
	posted, err := f.read(takenFile)
	for _, e := range posted {
		if !uri.Within(e.Root, root) {
			e.Table, _ = uri.Rebase(e.Table, e.Root, root)
		}
		list = list.With(e)
	}
	return list, err
}
