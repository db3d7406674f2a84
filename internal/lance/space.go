package lance

import (
	"cmp"
	"context"
	"encoding/binary"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Space says what a table's files are for, in bytes. A file counts for the first of these fields that needs it. With more
// than 500 versions of one kind, the split between the kinds is an estimate.
type Space struct {
	Stored int64 `json:"stored_bytes" doc:"of all files, except those of branches, managed blobs and a MemWAL"`
	Live   int64 `json:"live_bytes" doc:"that the newest version needs, and what no cleanup removes"`

	Tags      int64 `json:"tag_bytes,omitzero"`
	Branches  int64 `json:"branch_bytes,omitzero"`
	Clones    int64 `json:"clone_bytes,omitzero"`
	Jobs      int64 `json:"job_bytes,omitzero" doc:"for unfinished jobs, with the checkpoints of builds"`
	Retention int64 `json:"retention_bytes,omitzero"`
	Handles   int64 `json:"open_handle_bytes,omitzero"`
	Expired   int64 `json:"expired_bytes,omitzero" doc:"of versions that nothing holds"`

	Orphans       int64 `json:"orphan_bytes,omitzero" doc:"that no version names, and that are old enough to go"`
	RecentOrphans int64 `json:"recent_orphan_bytes,omitzero" doc:"that no version names yet: a write may be in flight"`

	ExpiredVersions int64 `json:"expired_versions,omitzero"`
	DeletedRows     int64 `json:"deleted_row_bytes,omitzero" doc:"the part of live_bytes that deleted rows take, estimated"`
	Overhead        int64 `json:"fragment_overhead_bytes,omitzero" doc:"the part of live_bytes that merging its fragments would save, estimated"`
	Pinned          int64 `json:"pinned_bytes,omitzero" doc:"of rows and indexes that would stay after a compaction: in the source of a clone, or for a tag, a branch, a clone or a job"`
	DroppedColumns  bool  `json:"dropped_columns,omitzero" doc:"data files hold columns that were dropped; they count as live"`
	CompactionSaves bool  `json:"compaction_saves,omitzero" doc:"a compaction and a cleanup would make it smaller"`
}

// Dead is all that the rows and indexes of the newest version do not need.
func (s Space) Dead() int64 { return s.Stored - s.Live + s.DeletedRows }

// Removable is what a cleanup removes.
func (s Space) Removable() int64 { return s.Expired + s.Orphans }

// Compactable estimates what a compaction frees.
func (s Space) Compactable() int64 {
	if !s.CompactionSaves {
		return 0
	}
	return max(s.DeletedRows+s.Overhead-s.Pinned, 0)
}

// Holds are what keeps the old files of a table, beside its tags and branches.
type Holds struct {
	At           time.Time
	Keep         time.Duration
	FreshHandles bool
	JobsFrom     int64 // jobs need this version and all later ones; 0: none
	Clones       []Clone
	OrphanAge    time.Duration // orphans go once none was written for so long; 0: each after OrphanAge
}

// Space lists all files of a table, and says what holds them. health.CompactionSaves fills in that field.
func (r *Reader) Space(ctx context.Context, locator string, options map[string]string, h Holds) (Space, error) {
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (Space, error) {
		a := &account{holds: h, locator: locator}
		if err := a.list(ctx, in); err != nil {
			return Space{}, err
		}
		kinds, err := a.kinds(ctx)
		if err == nil {
			err = a.addVersions(ctx, kinds)
		}
		if err != nil {
			return Space{}, err
		}
		a.addUnnamed()
		d, err := openSource(ctx, in, true)
		if err == nil {
			d, err = r.withBlobs(ctx, in, d)
		}
		if err != nil {
			return Space{}, err
		}
		a.addFragments(d)
		newest, err := latestOutline(ctx, in, true)
		if err != nil {
			return Space{}, err
		}
		a.addBorrowed(newest)
		a.space.DroppedColumns = slices.ContainsFunc(newest.refs, func(r ref) bool { return holdsDropped(r, d) })
		return a.space, nil
	})
}

// Stored adds up the sizes of a table's files, and reads none.
func (r *Reader) Stored(ctx context.Context, locator string, options map[string]string) (int64, error) {
	return inDataset(ctx, r, locator, options, storedBytes)
}

// account is a Space while it is worked out.
type account struct {
	inventory
	holds   Holds
	locator string
	space   Space
	left    map[string]entry // by unit: the files that do not count yet, with their sum and their newest time
}

// kind is the versions that one thing holds.
type kind struct {
	bytes    *int64
	has      func(version int64) bool
	pins     bool // it outlasts a reclaim
	versions []manifest
}

// ofLance matches the files that a cleanup can remove, as the engine's maintenance/orphans.py does.
var ofLance = regexp.MustCompile(`^(data/[^/]+\.lance|data/[^/]+/[^/]+\.blob|_deletions/[^/]+\.(arrow|bin)|_transactions/[^/]+\.txn|` +
	`_indices/[0-9a-f-]{36}/.+|(data|_deletions)/(\.tmp[^/]+|[^/]+#\d+))$`)

// checkpointNote matches a note of a build's checkpoint. It has the folder of the notes, and that of a part.
var checkpointNote = regexp.MustCompile(`^_indices/([0-9a-f-]{36})/checkpoint-[a-z]+-([0-9a-f-]{36})\.json$`)

func (a *account) list(ctx context.Context, in folder) error {
	a.folder, a.there, a.left = in, map[string]bool{}, map[string]entry{}
	seen := map[string]bool{} // a walk follows only the link at which it starts
	add := func(f entry) bool {
		if seen[f.path] || !measured(f.path) {
			return true
		}
		seen[f.path] = true
		a.space.Stored += f.size
		if m, ok := asManifest(f); ok && folderOf(f.path) == versionsDir+"/" {
			a.manifests = append(a.manifests, m)
		} else if u := unit(f.path); ofLance.MatchString(f.path) {
			a.files, a.there[u] = append(a.files, f), true
			a.left[u] = entry{size: a.left[u].size + f.size, modified: times.Later(a.left[u].modified, f.modified)}
		} else {
			a.space.Live += f.size
		}
		return true
	}
	subs := []string{""}
	if !a.inStore() {
		subs = append(subs, dataDir, indicesDir, versionsDir+"/")
	}
	for _, sub := range subs {
		if err := in.walk(ctx, sub, add); err != nil {
			return err
		}
	}
	slices.SortFunc(a.manifests, func(x, y manifest) int { return cmp.Compare(x.version, y.version) })
	if len(a.manifests) == 0 {
		return &Error{Code: DatasetMissing, Reason: "it has no version"}
	}
	return nil
}

func (a *account) inStore() bool { return !strings.HasPrefix(a.locator, "file:") }

// kinds sorts the versions by what holds them, the strongest first.
func (a *account) kinds(ctx context.Context) ([]kind, error) {
	h, s, newest := a.holds, &a.space, a.manifests[len(a.manifests)-1].version
	tagged, err1 := referenced(ctx, a.folder, "tags/")
	forks, err2 := referenced(ctx, a.folder, "branches/")
	lent, err3 := a.lent(ctx, a.locator, h.Clones, nil)
	old, err4 := a.superseded(ctx, h.At.Add(-h.Keep))
	handles, err5 := lastWritten(ctx, a.folder, a.manifests)
	among := func(list []int64) func(int64) bool { return func(v int64) bool { return slices.Contains(list, v) } }
	kinds := []kind{
		{bytes: &s.Live, has: func(v int64) bool { return v == newest }},
		{bytes: &s.Tags, has: among(tagged), pins: true},
		{bytes: &s.Branches, has: among(forks), pins: true},
		{bytes: &s.Clones, has: among(lent), pins: true},
		{bytes: &s.Jobs, has: func(v int64) bool { return h.JobsFrom > 0 && v >= h.JobsFrom }, pins: true},
		{bytes: &s.Retention, has: func(v int64) bool { return v >= a.manifests[old].version }},
		{bytes: &s.Handles, has: func(v int64) bool { return !h.FreshHandles && v >= handles.Version }},
		{bytes: &s.Expired, has: func(int64) bool { return true }},
	}
	for _, m := range a.manifests {
		k := &kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.has(m.version) })]
		k.versions = append(k.versions, m)
		*k.bytes += m.size
	}
	s.ExpiredVersions = int64(len(kinds[len(kinds)-1].versions))
	return kinds, cmp.Or(err1, err2, err3, err4, err5)
}

// addVersions counts each file for the first kind of versions that names it.
func (a *account) addVersions(ctx context.Context, kinds []kind) error {
	newest := kinds[0].versions[0].version
	unpinned := map[string]int64{} // the data files and indexes of the newest version
	for i, k := range kinds {
		units, err := a.unitsOf(ctx, k.versions)
		if err != nil {
			return err
		}
		for u := range units {
			if i == 0 && rewritable(u) {
				unpinned[u] = a.left[u].size
			}
			*k.bytes += a.left[u].size
			delete(a.left, u)
		}
		for u, size := range unpinned {
			if k.pins && (units[u] || k.has(newest)) {
				a.space.Pinned += size
				delete(unpinned, u)
			}
		}
		if len(k.versions) > expirySamples {
			a.addSkipped(k)
		}
	}
	return nil
}

// addSkipped counts the files of versions that the sample has left out, by the time at which they were written.
func (a *account) addSkipped(k kind) {
	first, last := k.versions[0].modified, k.versions[len(k.versions)-1].modified
	for u, f := range a.left {
		if !f.modified.Before(first) && !f.modified.After(last) {
			*k.bytes += f.size
			delete(a.left, u)
		}
	}
}

// addUnnamed counts the files that no version names.
func (a *account) addUnnamed() {
	for _, f := range a.files {
		note := checkpointNote.FindStringSubmatch(f.path)
		for _, id := range note[min(len(note), 1):] {
			a.space.Jobs += a.left[indicesDir+id].size
			delete(a.left, indicesDir+id)
		}
	}
	limit := a.holds.At.Add(-max(a.holds.Keep, OrphanAge))
	quiet, writing := a.holds.At.Add(-a.holds.OrphanAge), a.holds.OrphanAge == 0
	for u, f := range a.left {
		writing = writing || folderOf(u) != transactionsDir && f.modified.After(quiet)
	}
	if !writing {
		limit = times.Later(limit, quiet)
	}
	for _, f := range a.left {
		if f.modified.After(limit) {
			a.space.RecentOrphans += f.size
		} else {
			a.space.Orphans += f.size
		}
	}
}

// rewritable reports whether a compaction may write the content of a file again.
func rewritable(path string) bool { return folderOf(path) == dataDir || folderOf(path) == indicesDir }

// addBorrowed counts the files that a compaction would copy from the source of a clone. One without a noted size
// may outweigh any saving.
func (a *account) addBorrowed(newest *outline) {
	for _, r := range newest.refs {
		if r.borrowed && newest.bases[r.base].dataset && rewritable(r.path) {
			a.space.Pinned += cmp.Or(r.size, a.space.Stored+1)
		}
	}
}

func holdsDropped(r ref, d *Dataset) bool {
	for rest := []byte(r.fieldIDs); len(rest) > 0; {
		id, n := binary.Uvarint(rest)
		if n <= 0 {
			return false
		}
		if !slices.ContainsFunc(d.Fields, func(f Field) bool { return int64(f.ID) == signed(id) }) {
			return true
		}
		rest = rest[n:]
	}
	return false
}

// columnOverhead is the least that a column adds to each data file, in metadata and padding.
const columnOverhead = 150

func (a *account) addFragments(d *Dataset) {
	own := a.space.Live
	for _, f := range d.Fragments {
		if f.Deleted <= 0 || f.Rows <= 0 {
			continue
		}
		size := float64(f.Bytes)
		if f.Bytes == BytesUnknown {
			size = float64(own) / float64(len(d.Fragments))
		}
		a.space.DeletedRows += int64(size * float64(f.Deleted) / float64(f.Rows))
	}
	a.space.DeletedRows = min(a.space.DeletedRows, own)
	a.space.Overhead = min(int64(max(len(d.Fragments)-1, 0)*len(d.Fields)*columnOverhead), own-a.space.DeletedRows)
}
