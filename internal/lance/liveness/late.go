package liveness

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	// lateMarks has an empty file for each late delete, whose name ends in what has become of it.
	lateMarks = "_lancemaster/late-deletes/"
	// awaited is for how long the writer of a deletion file may still commit it.
	awaited = 24 * time.Hour
)

var deletionFile = regexp.MustCompile(`^_deletions/(\d+)-(\d+)-\d+\.(arrow|bin)$`)

// Evidence says why the whole history stays. A late delete names a fragment that a compaction has replaced, so Lance ignores it.
// A repair follows its rows through all versions since that compaction, and it is rare. So no version goes at all.
type Evidence struct {
	Open    []LateDelete `json:"open"`    // neither applied nor given up
	Awaited []string     `json:"awaited"` // deletion files that a compaction has overtaken, and that may yet be committed
}

// LateDelete has the fragments whose part of a delete Lance has ignored.
type LateDelete struct {
	Version int64    `json:"version"`
	Masked  []uint64 `json:"masked"`  // it had a new deletion file for these
	Removed []uint64 `json:"removed"` // it was to remove these
}

// KeepEvidence keeps all versions and the ignored deletion files, if a late delete is open or on its way.
func (p *Plan) KeepEvidence() (found Evidence) {
	for _, v := range p.versions {
		if v.ignored.IsZero() {
			continue
		}
		mark := fmt.Sprintf("%s%d-%s", lateMarks, v.Number, path.Base(v.Transaction))
		if p.has(mark+".applied") || p.has(mark+".given-up") {
			continue
		}
		found.Open = append(found.Open, LateDelete{v.Number, slices.Sorted(maps.Keys(v.ignored.Masked)), v.ignored.Removed})
		for _, file := range v.ignored.Masked {
			p.keepFile(lateDeletes, file)
		}
	}
	found.Awaited = p.overtaken()
	if len(found.Open) > 0 || len(found.Awaited) > 0 {
		p.keep(lateDeletes, p.numbers(func(*Version) bool { return true })...)
	}
	return found
}

// overtaken returns the young, uncommitted deletion files of the fragments that were compacted after them, and after the last
// delete. A writer that tries again would have committed.
func (p *Plan) overtaken() (files []string) {
	replaced := map[uint64]time.Time{}
	for _, v := range slices.Backward(p.versions) {
		if v.isOurs {
			continue
		}
		if v.Operation == lance.OpDelete || v.Operation == lance.OpUpdate {
			break
		}
		for id := range v.Replaced() {
			if _, later := replaced[id]; !later {
				replaced[id] = v.Committed
			}
		}
	}
	if len(replaced) == 0 {
		return nil
	}
	young := p.terms.At.Add(-awaited)
	if age := p.terms.OrphanAge; age != nil && *age < awaited {
		young = p.terms.At.Add(-*age)
	}
	for _, f := range p.Files {
		if _, named := p.keeperOf(f.Path); named || !f.Arrived.After(young) {
			continue
		}
		if name := deletionFile.FindStringSubmatch(f.Path); name != nil {
			id, _ := strconv.ParseUint(name[1], 10, 64) // too large a number is that of no fragment
			read, _ := strconv.ParseInt(name[2], 10, 64)
			if !f.Modified.After(replaced[id]) && !p.hasChanged(id, read) {
				files = append(files, f.Path)
			}
		}
	}
	return files
}

// hasChanged reports whether a delete has changed a fragment after a version. Another from that version was rebased, or lost.
func (p *Plan) hasChanged(fragment uint64, since int64) bool {
	return slices.ContainsFunc(p.versions, func(v *Version) bool {
		return v.Number > since && !v.isOurs && v.Deletes.Masked[fragment] != ""
	})
}
