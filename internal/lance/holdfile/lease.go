package holdfile

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// ErrNoTable says that a table does not exist. It gets no lease file, whose folder would keep Lance from creating it.
var ErrNoTable = errors.New("there is no such table")

// NewID returns a random one for a lease.
func NewID() string { return strings.ToLower(rand.Text()[:16]) }

// Lease is one holder's file in one table. It is that of a pin if its content names one.
type Lease struct {
	Files   *tablefs.FS
	Table   string // its locator
	Access  Access
	ID      string
	Content Content

	commits bool // it is the file of a Lock

	// version names a version file that the table had when it was last checked. It is atomic because work on a table
	// may outlast its time limit.
	version atomic.Pointer[string]
}

// TableExists reports whether the last renewal has found the table.
func (l *Lease) TableExists() bool { return l.version.Load() != nil }

// Renew writes the file, be it for the first time.
func (l *Lease) Renew(ctx context.Context) error {
	content, err := json.Marshal(l.Content)
	if err != nil {
		return err
	}
	return l.inTable(ctx, func(ctx context.Context, table tablefs.Folder, w Writer) error {
		if err := l.checkExists(ctx, table); err != nil {
			return err
		}
		return w.Write(ctx, l.path(), content)
	})
}

func (l *Lease) path() string {
	suffix := holdSuffix
	if l.commits {
		suffix = commitSuffix
	} else if l.Content.Pin != "" {
		suffix = pinSuffix
	}
	return path.Join(Folder, l.ID+suffix)
}

// checkExists keeps a write from bringing back the folder of a table that was dropped. It lists the versions only if the
// one that it knows is gone, since S3 charges twelve times as much for a listing as for a HEAD.
func (l *Lease) checkExists(ctx context.Context, table tablefs.Folder) error {
	if known := l.version.Load(); known != nil {
		if _, err := table.Written(ctx, *known); err == nil {
			return nil
		}
	}
	var found *string
	err := table.Versions(ctx, func(name string) error {
		found = &name
		return fs.SkipAll
	})
	l.version.Store(found)
	switch {
	case found != nil:
		return nil
	case err == nil, lance.CodeOf(err) == lance.DatasetMissing:
		return ErrNoTable
	}
	return err
}

// NoteEnd tells workers that the commits of the last while were made under a hold. They then need not guess that writer's pauses.
func (l *Lease) NoteEnd(ctx context.Context, held time.Duration) error {
	return l.inTable(ctx, func(ctx context.Context, table tablefs.Folder, w Writer) error {
		if err := l.checkExists(ctx, table); err != nil {
			return err
		}
		if _, local := w.(onDisk); local {
			_ = w.Remove(ctx, lastFile) // it may be longer, or another user's
		}
		return w.Write(ctx, lastFile, fmt.Appendf(nil, `{"held_ms":%d}`, held.Milliseconds()))
	})
}

// Granted reports whether no commit is under way, right after a Renew. It deletes the files that have expired.
func (l *Lease) Granted(ctx context.Context) (bool, error) {
	errCommitting := errors.New("a commit is under way")
	err := l.inTable(ctx, func(ctx context.Context, table tablefs.Folder, w Writer) error {
		files, now, err := l.list(ctx, table)
		if err != nil {
			return err
		}
		for _, e := range files {
			if e.Expired(now) {
				_ = w.Remove(ctx, e.Path) // it binds nobody
			} else if e.IsCommit() {
				err = errCommitting
			}
		}
		return err
	})
	if errors.Is(err, errCommitting) {
		return false, nil
	}
	return err == nil, err
}

// list returns the lease files right after a Renew, and the store's time.
func (l *Lease) list(ctx context.Context, table tablefs.Folder) (files []Entry, now time.Time, err error) {
	if files, err = List(ctx, table); err != nil {
		return nil, now, err
	}
	own := slices.IndexFunc(files, func(e Entry) bool { return e.Path == l.path() })
	if own < 0 {
		return nil, now, errors.New("the store does not list the lease file that was just written")
	}
	return files, files[own].Modified, nil
}

// ClockAhead renews the lease, and returns how far the store's clock is ahead of this machine's.
func (l *Lease) ClockAhead(ctx context.Context) (time.Duration, error) {
	if err := l.Renew(ctx); err != nil {
		return 0, err
	}
	written := time.Now()
	stored := make(chan time.Time, 1) // the work may outlast its time limit
	err := l.inTable(ctx, func(ctx context.Context, table tablefs.Folder, _ Writer) error {
		_, now, err := l.list(ctx, table)
		stored <- now
		return err
	})
	if err != nil {
		return 0, err
	}
	return (<-stored).Sub(written), nil
}

// Release deletes the file, if it is there.
func (l *Lease) Release(ctx context.Context) error {
	return l.inTable(ctx, func(ctx context.Context, _ tablefs.Folder, w Writer) error {
		err := w.Remove(ctx, l.path())
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

func (l *Lease) inTable(ctx context.Context, work func(context.Context, tablefs.Folder, Writer) error) error {
	table := Table{Files: l.Files, Locator: l.Table, Access: l.Access}
	_, err := In(ctx, table, tablefs.StoreTime, func(ctx context.Context, folder tablefs.Folder, w Writer) (none struct{}, _ error) {
		return none, work(ctx, folder, w)
	})
	return err
}
