package liveness

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// A cleanup keeps all versions while a late delete is open, or may be on its way. The engine's maintenance/evidence.py
// decides that, and explains it.
const (
	lateMarks = "_lancemaster/late-deletes/"
	awaited   = 24 * time.Hour
)

var deletionFile = regexp.MustCompile(`^_deletions/(\d+)-(\d+)-\d+\.(arrow|bin)$`)

// evidence is what stays for late deletes.
type evidence struct {
	all   bool     // versions
	files []string // that no version names
}

func (a *account) evidence(ctx context.Context) (found evidence, _ error) {
	for _, c := range a.commits {
		mark := fmt.Sprintf("%s%d-%s", lateMarks, c.Version, path.Base(c.Transaction))
		if c.Guarded() || c.Deletes.IsZero() || a.marks[mark+".applied"] || a.marks[mark+".given-up"] {
			continue
		}
		at, _ := slices.BinarySearchFunc(a.manifests, c.Version, func(m inspect.Manifest, v int64) int { return cmp.Compare(m.Version, v) })
		ignored, err := inspect.Ignored(ctx, a.Folder, a.manifests[at], c.Deletes)
		if err != nil {
			return found, err
		}
		found.all = found.all || !ignored.IsZero()
		found.files = slices.AppendSeq(found.files, maps.Values(ignored.Masked))
	}
	overtaken := a.overtaken()
	if found.all || len(overtaken) == 0 {
		return found, nil
	}
	named, err := a.unitsOf(ctx, a.manifests, a.retired)
	found.all = slices.ContainsFunc(overtaken, func(file string) bool { return !named[lance.Unit(file)] })
	return found, err
}

// overtaken returns the young deletion files of the fragments that were compacted after them, and after the last delete.
func (a *account) overtaken() (files []string) {
	replaced := map[uint64]time.Time{}
	for _, c := range a.commits { // from the newest on
		if !c.Guarded() && (c.Operation == lance.OpDelete || c.Operation == lance.OpUpdate) {
			break
		}
		for _, id := range c.Replaced() {
			replaced[id] = c.At
		}
	}
	young := a.keep.At.Add(-min(awaited, cmp.Or(a.keep.OrphanAge, awaited)))
	for _, f := range a.files {
		if name := deletionFile.FindStringSubmatch(f.Path); name != nil && f.Arrived.After(young) {
			id, _ := strconv.ParseUint(name[1], 10, 64) // too large a number is that of no fragment
			read, _ := strconv.ParseInt(name[2], 10, 64)
			if !f.Modified.After(replaced[id]) && !a.hasChanged(id, read) {
				files = append(files, f.Path)
			}
		}
	}
	return files
}

// hasChanged reports whether a delete has changed a fragment after a version. Another from that version was rebased, or lost.
func (a *account) hasChanged(fragment uint64, since int64) bool {
	return slices.ContainsFunc(a.commits, func(c lance.Commit) bool {
		return c.Version > since && !c.Guarded() && c.Deletes.Masked[fragment] != ""
	})
}
