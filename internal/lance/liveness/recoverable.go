package liveness

import (
	"bytes"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// undoable is for how long after the return of a dropped file all versions since its repair stay.
const undoable = 31 * 24 * time.Hour

// recoverable is what a cleanup keeps once somebody has restored a file whose rows a repair has dropped. The engine's
// maintenance/recoverable.py decodes such a file, and this forecast goes by its time and its footer.
type recoverable struct {
	files    []string
	versions []int64 // from before each repair
	from     int64   // this one and all later ones
}

func (r recoverable) has(version int64) bool {
	return version >= r.from || slices.Contains(r.versions, version)
}

func (a *account) recoverable(ctx context.Context, records []repairRecord) (recoverable, error) {
	found := recoverable{from: math.MaxInt64}
	for _, record := range records {
		files, err := a.returned(ctx, record)
		if err != nil {
			return found, err
		}
		before := record.before()
		for _, f := range files {
			found.files = append(found.files, f.Path)
			found.versions = append(found.versions, before)
			if !a.lacks(before) && f.Arrived.After(a.keep.At.Add(-undoable)) {
				found.from = min(found.from, before)
			}
		}
	}
	return found, nil
}

// returned lists the dropped files of a repair that have arrived since, and that the newest version lacks.
func (a *account) returned(ctx context.Context, record repairRecord) (files []tablefs.Entry, _ error) {
	dropped := map[string]bool{}
	for _, file := range record.Dropped {
		path, _ := file[0].(string)
		dropped[path] = true
	}
	for _, f := range a.files {
		if dropped[f.Path] && !f.Arrived.Before(record.written) && a.looksWhole(ctx, f) {
			files = append(files, f)
		}
	}
	if len(files) == 0 {
		return nil, nil
	}
	current, err := a.unitsOf(ctx, a.manifests[len(a.manifests)-1:])
	return slices.DeleteFunc(files, func(f tablefs.Entry) bool { return current[lance.Unit(f.Path)] }), err
}

func (a *account) looksWhole(ctx context.Context, f tablefs.Entry) bool {
	end := make([]byte, len(lance.Magic))
	if f.Size < int64(len(end)) || !strings.HasSuffix(f.Path, lance.Suffix) {
		return f.Size >= int64(len(end))
	}
	object, err := a.OpenFile(ctx, f)
	if err != nil {
		return false
	}
	defer object.Close()
	return object.ReadRange(ctx, end, f.Size-int64(len(end))) == nil && bytes.Equal(end, []byte(lance.Magic))
}
