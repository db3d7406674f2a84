package liveness

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

const (
	// mostWitnesses is how many may stay in place of a barrier.
	mostWitnesses = 8
	// newColumns is for how long the last commit that fails appends stays after the columns were replaced. An append with the old
	// columns would make the table unreadable, and a barrier that conflicts with it would fail all appends.
	newColumns = 31 * 24 * time.Hour
	// columnsReplaced begins the name of an empty file that ends in that Unix time. It outlasts the version before the change.
	columnsReplaced = "_lancemaster/columns-replaced/"
	// recentCommits is how far back a writer is looked for that can see a barrier.
	recentCommits = 64
)

var (
	// An older Lance stops its check at the first version that is gone, and would not get to a barrier.
	seesBarriers = readers.Lance(0, 28)
	// From this Lance on, a commit that requires values in a column fails appends.
	checksNullability = readers.Lance(11, 0)
	// From this one on, an append fails if a later version is gone, so none has to stay.
	seesGaps = readers.Lance(15, 0)
)

// Witnesses says how the conflicts of old versions stay visible to stale handles; see [lance.Conflicts].
//
// A witness is a version that would go, and whose conflicts no later version has. Barriers can replace all of them, but like a
// compaction they fail the next add_columns or optimize() of a handle that does not refresh. So a few witnesses stay instead, if
// they hold no files of their own.
type Witnesses struct {
	Versions []int64         `json:"versions"` // that may go only after the barriers
	Barriers []lance.Barrier `json:"barriers"`
	// Unproven are those that would stay, were it known that they have no value which an erasure must remove.
	Unproven        []int64 `json:"unproven"`
	ForColumns      int64   `json:"for_columns"`      // stays, so that an append with the old columns fails
	ColumnsReplaced int64   `json:"columns_replaced"` // when, in Unix time; 0: not lately
}

// witnessSearch goes through the commits from the newest on.
type witnessSearch struct {
	*Plan
	Witnesses
	commits       []*Version
	retired       map[int64]bool
	withoutValues map[int64]bool
	oldestStaying int64
	reader        readers.LanceVersion
}

// KeepWitnesses keeps those that can stay, and returns the others. Call it again after other versions were kept. retired are the
// versions that are so now, and withoutValues matters only in an erasure.
func (p *Plan) KeepWitnesses(retired, withoutValues []int64) Witnesses {
	s := &witnessSearch{Plan: p, retired: setOf(retired), withoutValues: setOf(withoutValues), reader: p.oldestReader()}
	for _, v := range slices.Backward(p.versions) {
		if v.wasRead && v.Number > 1 { // no handle is older than the first version
			s.commits = append(s.commits, v)
		}
		if v.keeper != 0 {
			s.oldestStaying = v.Number
		}
	}
	s.keepColumnChange()
	s.keepOverwrite()
	if p.terms.ThroughDynamoDB {
		s.keepForBuilds()
	}
	found := s.find()
	switch {
	case len(found) <= mostWitnesses && s.mayStay(found...):
		p.keep(conflicts, found...)
	case s.isBarrierSeen():
		s.Versions = found
		s.Barriers = s.barriers()
	}
	return s.Witnesses
}

// oldestReader returns the oldest Lance that the table's application may use.
func (p *Plan) oldestReader() readers.LanceVersion {
	if p.terms.OldestReader != 0 {
		return p.terms.OldestReader
	}
	oldest := readers.CurrentLance
	for _, v := range p.versions {
		oldest = readers.Older(oldest, v.writer)
	}
	for _, f := range p.Files {
		oldest = readers.Older(oldest, inspect.ReaderMarkedBy(f.Path))
	}
	return oldest
}

func (v *Version) replacesAll() bool {
	return v.Operation == lance.OpOverwrite || v.Operation == lance.OpRestore
}

func (v *Version) failsAppends() bool {
	return v.replacesAll() || v.RequiresValues && v.writer >= checksNullability // an older one does not say
}

func (s *witnessSearch) conflictsOf(v *Version) lance.Conflicts {
	found := v.Conflicts(s.keyed)
	found.SomeBuilds = found.SomeBuilds || v.Operation == lance.OpOverwrite && s.oldestStaying < v.Number
	return found
}

func (s *witnessSearch) keepColumnChange() {
	replaced := s.columnsReplaced()
	if !replaced.After(s.terms.At.Add(-newColumns)) {
		return
	}
	s.ColumnsReplaced = replaced.Unix()
	if last := slices.IndexFunc(s.commits, (*Version).failsAppends); last >= 0 {
		s.ForColumns = s.commits[last].Number
		if !s.retired[s.ForColumns] {
			s.keep(columnChange, s.ForColumns)
		}
	}
}

// columnsReplaced returns when a commit that fails appends last changed the columns, as far as the table shows that.
func (s *witnessSearch) columnsReplaced() (marked time.Time) {
	for _, f := range s.Files {
		if name, isMarker := strings.CutPrefix(f.Path, columnsReplaced); isMarker {
			seconds, _ := strconv.ParseInt(name, 10, 64) // 0 for any other name
			marked = times.Later(marked, time.Unix(seconds, 0))
		}
	}
	if s.reader >= seesGaps {
		return marked
	}
	var later *Version
	for _, v := range slices.Backward(s.versions) {
		if !v.wasRead {
			continue
		}
		if later != nil && later.failsAppends() && later.columns != v.columns {
			return times.Later(marked, later.Committed)
		}
		later = v
	}
	return marked
}

// keepOverwrite keeps the last overwrite or restore. Only that fails an index which a stale handle builds on an older version.
func (s *witnessSearch) keepOverwrite() {
	last := slices.IndexFunc(s.commits, (*Version).replacesAll)
	if last < 0 {
		return
	}
	v := s.commits[last]
	isOlder := func(other *Version) bool { return other.keeper != 0 && other.Number < v.Number }
	if v.keeper == 0 && slices.ContainsFunc(s.versions, isOlder) && s.mayStay(v.Number) {
		s.keep(conflicts, v.Number)
	}
}

// keepForBuilds keeps the last commit that replaced each column of a live fragment, where no barrier can stop a build.
func (s *witnessSearch) keepForBuilds() {
	var later lance.Conflicts
	for _, v := range s.commits {
		if later.ReplacesMore(s.conflictsOf(v), s.fragmentIDs) && !s.retired[v.Number] {
			s.keep(conflicts, v.Number)
		}
		later.Add(s.conflictsOf(v))
	}
}

func (s *witnessSearch) find() (found []int64) {
	var later lance.Conflicts
	afterBarrier := false
	for _, v := range s.commits {
		own := s.conflictsOf(v)
		// The cleanup that has retired a version has seen to its conflicts, and the barrier for writes comes last.
		isReplaced := s.retired[v.Number] && (v.Operation == 0 || afterBarrier && later.CoversWrites(own))
		afterBarrier = afterBarrier || v.IsBarrier
		if isReplaced || v.keeper == 0 && later.Covers(own) {
			continue
		}
		if v.keeper == 0 {
			found = append(found, v.Number)
		}
		later.Add(own)
	}
	return found
}

// mayStay reports whether versions can stay at no cost. An erasure leaves no predicate, and no file that stays only for another
// version.
func (s *witnessSearch) mayStay(versions ...int64) bool {
	for _, number := range versions {
		if s.retired[number] || s.keepsFiles(s.version(number)) {
			return false
		}
	}
	proven := true
	for _, number := range versions {
		if s.terms.Erases && !s.withoutValues[number] {
			s.Unproven = append(s.Unproven, number)
			proven = false
		}
	}
	return proven
}

// keepsFiles reports whether a version has rows or indexes in files that would go without it.
func (p *Plan) keepsFiles(v *Version) bool {
	if p.managedBlobs && (v.rows != p.last().rows || v.columns != p.last().columns) { // other rows may have other blobs
		return true
	}
	keepers := p.weigh()
	goes := func(unit string) bool { return lance.Rewritable(unit) && keepers[unit] == 0 }
	return slices.ContainsFunc(p.spans, func(s *span) bool {
		return s.first <= v.Number && v.Number <= s.last && slices.ContainsFunc(s.units, goes)
	})
}

// isBarrierSeen reports whether a barrier can protect one of the table's writers.
func (s *witnessSearch) isBarrierSeen() bool {
	writes := []int32{lance.OpAppend, lance.OpDelete, lance.OpUpdate, lance.OpOverwrite, lance.OpMerge}
	return s.reader >= seesBarriers || slices.ContainsFunc(s.commits[:min(len(s.commits), recentCommits)], func(v *Version) bool {
		return !v.isOurs && v.writer >= seesBarriers && slices.Contains(writes, v.Operation)
	})
}

// barriers also stand for the versions that expire later, so that an idle table needs no further ones.
func (s *witnessSearch) barriers() []lance.Barrier {
	var combined lance.Conflicts
	witnesses, someBuilds := setOf(s.Versions), false
	for _, v := range s.commits {
		own := s.conflictsOf(v)
		combined.Add(own)
		someBuilds = someBuilds || own.SomeBuilds && witnesses[v.Number]
	}
	if s.terms.ThroughDynamoDB {
		return []lance.Barrier{combined.AppliedBarrier(s.fragmentIDs)}
	}
	combined.SomeBuilds = someBuilds
	return combined.Barriers(s.fragmentIDs)
}
