package liveness

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// undoable is for how long after the return of a dropped file all versions since its repair stay, as an undo reads them.
const undoable = 31 * 24 * time.Hour

// DroppedFile is a damaged file whose rows a repair has taken out of the table.
type DroppedFile struct {
	Path     string
	Repaired time.Time // by the clock of its worker
	recorded time.Time // by that of the store
}

// Recovery has the dropped files of one repair that somebody has restored.
type Recovery struct {
	Files    []string `json:"files"`
	Job      int64    `json:"job"`
	Before   int64    `json:"before"` // the last version with their rows; 0: it is gone
	Undoable bool     `json:"undoable"`
	Versions []int64  `json:"versions"` // that stay for them
}

// Dropped returns the dropped files that the newest version still lacks. Only Lance can tell whether one is whole again.
func (p *Plan) Dropped() (files []DroppedFile) {
	for _, record := range p.repairs {
		for _, file := range record.dropped() {
			if keeper, _ := p.keeperOf(file.path); keeper&newest == 0 && !strings.HasPrefix(file.path, lance.BranchesDir) {
				files = append(files, DroppedFile{file.path, record.Time, record.written})
			}
		}
	}
	return files
}

// KeepReturned keeps the dropped files that are whole again, and the versions through which their rows can come back.
func (p *Plan) KeepReturned(whole []string) (found []Recovery) {
	isWhole := setOf(whole)
	for _, record := range p.repairs {
		var r Recovery
		for _, file := range record.dropped() {
			if !isWhole[file.path] {
				continue
			}
			listed, known := p.byPath[file.path]
			r.Undoable = r.Undoable || !known || listed.Arrived.After(p.terms.At.Add(-undoable))
			r.Files = append(r.Files, file.path)
			r.Job = file.job
			p.keepFile(recoverable, file.path)
		}
		if len(r.Files) == 0 {
			continue
		}
		if before := p.version(record.before()); before != nil && !before.Retired {
			r.Before = before.Number
		}
		r.Undoable = r.Undoable && r.Before > 0
		r.Versions = p.numbers(func(v *Version) bool {
			return !v.Retired && (v.Number == r.Before || r.Undoable && v.Number > r.Before)
		})
		p.keep(recoverable, r.Versions...)
		found = append(found, r)
	}
	return found
}

// guessReturned stands in for the engine in a preview. It goes by the time of a file, and by its footer.
func (p *Plan) guessReturned(ctx context.Context, in tablefs.Folder) (whole []string) {
	for _, dropped := range p.Dropped() {
		f, listed := p.byPath[dropped.Path]
		if listed && !f.Arrived.Before(dropped.recorded) && looksWhole(ctx, in, f) {
			whole = append(whole, f.Path)
		}
	}
	slices.Sort(whole)
	return slices.Compact(whole)
}

func looksWhole(ctx context.Context, in tablefs.Folder, f tablefs.Entry) bool {
	end := make([]byte, len(lance.Magic))
	if f.Size < int64(len(end)) || !strings.HasSuffix(f.Path, lance.Suffix) {
		return f.Size >= int64(len(end))
	}
	object, err := in.OpenFile(ctx, f)
	if err != nil {
		return false
	}
	defer object.Close()
	return object.ReadRange(ctx, end, f.Size-int64(len(end))) == nil && bytes.Equal(end, []byte(lance.Magic))
}
