package liveness

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// OrphanAge is when a cleanup removes a file that no version names, as in Lance.
const OrphanAge = 7 * 24 * time.Hour

// Orphans returns those of some unnamed files that go. A write or a copy that is still in flight has just such files, so only
// their age tells them apart. In any doubt, all stay.
func (p *Plan) Orphans(ctx context.Context, in tablefs.Folder, now time.Time, unnamed []tablefs.Entry) []tablefs.Entry {
	arrived := map[string]time.Time{} // by unit
	for _, f := range unnamed {
		arrived[lance.Unit(f.Path)] = times.Later(arrived[lance.Unit(f.Path)], f.Arrived)
	}
	limit := now.Add(-max(OrphanAge, p.terms.Retention))
	if p.terms.OrphanAge != nil {
		quiet := now.Add(-*p.terms.OrphanAge)
		// A long write has old files and new ones. A commit that has lost leaves a transaction behind, and is over.
		isBeingWritten := func(f tablefs.Entry) bool {
			return f.Arrived.After(quiet) && lance.FolderOf(f.Path) != lance.TransactionsDir
		}
		if !slices.ContainsFunc(unnamed, isBeingWritten) {
			limit = times.Later(limit, quiet)
		}
	}
	var old []tablefs.Entry
	for _, f := range unnamed {
		if !arrived[lance.Unit(f.Path)].After(limit) && (p.terms.ByLance || !p.mayBeOfAnother(f.Path)) {
			old = append(old, f)
		}
	}
	if len(old) == 0 || p.mayLackVersion(ctx, in) {
		return nil
	}
	return old
}

// mayBeOfAnother reports whether a file is in a folder that another table may link to as well.
func (p *Plan) mayBeOfAnother(path string) bool {
	return slices.Contains(p.linked, lance.FolderOf(path))
}

// mayLackVersion reports whether a manifest may be lost. A repair, a tag or a clone may need its files. A branch does not, since
// its own manifests name them.
func (p *Plan) mayLackVersion(ctx context.Context, in tablefs.Folder) bool {
	needed := setOf(p.terms.Lent)
	for _, r := range p.refs {
		if !r.isTag {
			delete(needed, r.onMain())
		}
	}
	for _, r := range p.refs {
		if r.isTag && r.onMain() > 0 {
			needed[r.onMain()] = true
		}
	}
	for number := range needed {
		if p.version(number) == nil {
			return true
		}
	}
	content, err := readWhole(ctx, in, tablefs.Entry{Path: lance.HintFile})
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	var hint struct{ Version int64 }
	_ = json.Unmarshal(content, &hint) // Lance does without a damaged one, too
	return hint.Version > p.last().Number
}

// checkpointNote matches a note of a build's checkpoint. It has the folder of the notes, and that of a part.
var checkpointNote = regexp.MustCompile(`^_indices/([0-9a-f-]{36})/checkpoint-[a-z]+-([0-9a-f-]{36})\.json$`)

// SplitCheckpoints sets apart the files of builds that can be resumed. They are no orphans: the engine removes them once their
// build is abandoned.
func (p *Plan) SplitCheckpoints(unnamed []tablefs.Entry) (others, checkpoints []tablefs.Entry) {
	folders := map[string]bool{}
	for _, f := range p.Files {
		if lance.FolderOf(f.Path) != lance.IndicesDir {
			continue
		}
		if note := checkpointNote.FindStringSubmatch(f.Path); note != nil {
			folders[lance.IndicesDir+note[1]] = true
			folders[lance.IndicesDir+note[2]] = true
		}
	}
	for _, f := range unnamed {
		if folders[lance.Unit(f.Path)] {
			checkpoints = append(checkpoints, f)
		} else {
			others = append(others, f)
		}
	}
	return others, checkpoints
}
