// Package holdfile reads and writes the lease files by which a batch job holds a table.
//
// A holder keeps ID.hold fresh, and a worker keeps ID.commit fresh around each commit that a hold forbids. Each writes its own
// file first and then lists the folder, so at least one of them sees the other.
package holdfile

import (
	"context"
	"encoding/json"
	"path"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// Folder is where a table has its lease files. The engine has the same names.
	Folder = "_lancemaster/holds"
	// lastFile says for how long the last hold stood, and by its time when that ended.
	lastFile = "_lancemaster/last-hold.json"

	holdSuffix   = ".hold"
	commitSuffix = ".commit"
	maxContent   = 4 << 10
)

// Content is what a hold's file says.
type Content struct {
	Holder  string `json:"holder"`
	SinceMS int64  `json:"since_ms"`
}

// Entry is a lease file, as it was listed.
type Entry struct{ tablefs.Entry }

// ID is the file's name without its suffix.
func (e Entry) ID() string { return strings.TrimSuffix(path.Base(e.Path), path.Ext(e.Path)) }

// IsHold tells a holder's file from a worker's.
func (e Entry) IsHold() bool { return path.Ext(e.Path) == holdSuffix }

// Expired reports whether the lease has ended at a time of the store.
func (e Entry) Expired(now time.Time) bool { return now.Sub(e.Modified) > hold.Term }

// List returns the lease files of a table, also the expired ones.
func List(ctx context.Context, table tablefs.Folder) (files []Entry, _ error) {
	err := table.Walk(ctx, Folder+"/", func(f tablefs.Entry) bool {
		suffix := path.Ext(f.Path)
		if path.Dir(f.Path) == Folder && (suffix == holdSuffix || suffix == commitSuffix) {
			files = append(files, Entry{f})
		}
		return true
	})
	return files, err
}

// Standing returns the holds of a table, for a reader that cannot write and so does not know the store's time. A file counts
// if its time is near the given one. With a wrong clock none does, which leaves the decision to a worker.
func Standing(ctx context.Context, table tablefs.Folder, scope hold.Scope, now time.Time) (holds hold.List, _ error) {
	files, err := List(ctx, table)
	for _, e := range files {
		if !e.IsHold() || now.Sub(e.Modified).Abs() > hold.Term || len(holds) == hold.MaxScopes {
			continue
		}
		c := read(ctx, table, e)
		if hold.CheckHolder(c.Holder) != nil {
			c.Holder = "an unknown holder"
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
