// Package holdfile reads and writes the lease files by which a batch job holds a table, and a command keeps a pin.
//
// A holder keeps ID.hold fresh, and a worker keeps ID.commit fresh around each commit that a hold forbids. Each writes its own
// file first and then lists the folder, so at least one of them sees the other. A pin's ID.pin is kept like a hold's file, but stops no maintenance.
package holdfile

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

const (
	// Folder is where a table has its lease files. The engine has the same names.
	Folder = "_lancemaster/holds"
	// lastFile says for how long the last hold stood, and by its time when that ended.
	lastFile = "_lancemaster/last-hold.json"

	holdSuffix   = ".hold"
	commitSuffix = ".commit"
	pinSuffix    = ".pin"
	maxContent   = 4 << 10

	unknownHolder = "an unknown holder"
)

// Content is what the file of a hold or a pin says.
type Content struct {
	Pin     string `json:"pin,omitzero"` // its name
	Holder  string `json:"holder"`
	SinceMS int64  `json:"since_ms"`
}

// Entry is a lease file, as it was listed.
type Entry struct{ tablefs.Entry }

// ID is the file's name without its suffix.
func (e Entry) ID() string { return strings.TrimSuffix(path.Base(e.Path), path.Ext(e.Path)) }

// IsHold tells a holder's file from a worker's.
func (e Entry) IsHold() bool { return path.Ext(e.Path) == holdSuffix }

// IsCommit reports whether the file is that of a commit.
func (e Entry) IsCommit() bool { return path.Ext(e.Path) == commitSuffix }

// IsPin reports whether the file is that of a pin.
func (e Entry) IsPin() bool { return path.Ext(e.Path) == pinSuffix }

// Expired reports whether the lease has ended at a time of the store.
func (e Entry) Expired(now time.Time) bool { return now.Sub(e.Modified) > hold.Term }

// List returns the lease files of a table, also the expired ones.
func List(ctx context.Context, table tablefs.Folder) (files []Entry, _ error) {
	err := table.Walk(ctx, Folder+"/", func(f tablefs.Entry) bool {
		if e := (Entry{f}); path.Dir(f.Path) == Folder && (e.IsHold() || e.IsCommit() || e.IsPin()) {
			files = append(files, e)
		}
		return true
	})
	return files, err
}

// Standing returns the holds of a table, for a reader that cannot write and so does not know the store's time. A file counts
// if its time is near the given one. With a wrong clock none does, which leaves the decision to a worker.
// For an erasure of rows, the commands of pins count as holds too.
func Standing(ctx context.Context, table tablefs.Folder, scope hold.Scope, now time.Time, withPins bool) (holds hold.List, _ error) {
	files, err := List(ctx, table)
	for _, e := range files {
		counts := e.IsHold() || withPins && e.IsPin()
		if !counts || now.Sub(e.Modified).Abs() > hold.Term || len(holds) == hold.MaxScopes {
			continue
		}
		c := read(ctx, table, e)
		if hold.CheckHolder(c.Holder) != nil {
			c.Holder = unknownHolder
		}
		if e.IsPin() {
			c.Holder = "the pin " + safetext.Printable(c.Pin) + " of " + c.Holder
		}
		since := times.MillisOf(e.Modified)
		if c.SinceMS > 0 && times.Millis(c.SinceMS) < times.MillisOf(now.Add(hold.Term)) {
			since = times.Millis(c.SinceMS)
		}
		holds = append(holds, hold.Hold{ID: safetext.Printable(e.ID()), Holder: c.Holder, Since: since, Scopes: []hold.Scope{scope}})
	}
	return holds, err
}

// read returns what a hold's file says. A file that cannot be read holds all the same, so it only lacks a holder.
func read(ctx context.Context, table tablefs.Folder, e Entry) (c Content) {
	if e.Size > maxContent {
		return c
	}
	text, err := tablefs.ReadSmall(ctx, table, e.Entry)
	if err != nil || json.Unmarshal(text, &c) != nil {
		return Content{}
	}
	return c
}

// PinLease is the lease file of a pin's command.
type PinLease struct {
	Entry
	Content
}

// IsFor reports whether the lease may be that of a pin. One whose file is just being written may be that of any.
func (l PinLease) IsFor(name string) bool { return l.Pin == name || l.Pin == "" }

// PinLeases reads those among some listed files, also the expired ones.
func PinLeases(ctx context.Context, table tablefs.Folder, files []Entry) ([]PinLease, error) {
	files = slices.DeleteFunc(slices.Clone(files), func(e Entry) bool { return !e.IsPin() })
	leases := make([]PinLease, len(files))
	var reading errgroup.Group
	reading.SetLimit(objectstore.AtOnce)
	for i, e := range files {
		reading.Go(func() (err error) {
			leases[i], err = readPinLease(ctx, table, e)
			return err
		})
	}
	err := reading.Wait()
	return slices.DeleteFunc(leases, func(l PinLease) bool { return l.Path == "" }), err
}

// readPinLease returns the zero value for a file that is gone.
func readPinLease(ctx context.Context, table tablefs.Folder, e Entry) (PinLease, error) {
	l := PinLease{Entry: e}
	if e.Size > 0 && e.Size <= maxContent {
		text, err := tablefs.ReadSmall(ctx, table, e.Entry)
		if errors.Is(err, fs.ErrNotExist) {
			return PinLease{}, nil
		}
		if err != nil {
			return PinLease{}, err
		}
		if json.Unmarshal(text, &l.Content) != nil {
			l.Content = Content{}
		}
	}
	if hold.CheckHolder(l.Holder) != nil {
		l.Holder = unknownHolder
	}
	return l, nil
}
