package liveness

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// account is a Space while it is worked out. It predicts the engine's safety/liveness.py and safety/orphans.py, and
// TestTheForecastIsWhatACleanupRemoves compares the two.
type account struct {
	inventory
	keep     Keep
	locator  string
	space    Space
	sizes    map[string]int64     // by unit
	left     map[string]time.Time // the units that do not count yet, and when their last file arrived
	alive    map[string]bool      // units
	unpinned map[string]bool      // the units of the newest version that no kind pins
	old      int64                // versions that the retention does not keep

	branches        []inspect.Manifest // of all branches
	detached        []inspect.Manifest // and conflict copies, and those of tables inside this one
	retired         []inspect.Manifest
	repairs         []tablefs.Entry // their records
	refs            map[string]bool // the files of tags and branches
	marks           map[string]bool // of late deletes
	commits         []lance.Commit  // a sample, from the newest on
	dates           []date          // a sample, ascending
	head            *lance.Outline
	linked          []string // folders that another table may share
	hint            tablefs.Entry
	unlisted        bool // the version of a tag is missing
	columnsReplaced time.Time
	oldestReader    readers.LanceVersion
}

// kind is the versions that one thing holds.
type kind struct {
	bytes    *int64
	has      func(version int64) bool
	pins     bool // it outlasts a reclaim
	versions []inspect.Manifest
	others   []inspect.Manifest // whose own size counts elsewhere
	files    []string           // that it holds without a version
}

// ofLance matches the files that a cleanup can remove.
var ofLance = regexp.MustCompile(`^(data/[^/]+\.lance|data/[^/]+/[^/]+\.blob|_deletions/[^/]+\.(arrow|bin)|_transactions/[^/]+\.txn|` +
	`_indices/[0-9a-f-]{36}/.+|(data|data/[^/]+|_deletions|_transactions|_versions)/(\.tmp[^/]+|[^/]+#\d+))$`)

// checkpointNote matches a note of a build's checkpoint. It has the folder of the notes, and that of a part.
var checkpointNote = regexp.MustCompile(`^_indices/([0-9a-f-]{36})/checkpoint-[a-z]+-([0-9a-f-]{36})\.json$`)

// foreignIndex matches a file in a folder that is no index of Lance, as the engine's safety/readers.py does.
func foreignIndex(path string) (folder string, found bool) {
	rest, isIndex := strings.CutPrefix(path, lance.IndicesDir)
	name, _, inFolder := strings.Cut(rest, "/")
	return lance.IndicesDir + name, isIndex && inFolder && !ofLance.MatchString(path) && strings.IndexAny(name, ".@") != 0
}

var anyManifest = regexp.MustCompile(`^(.+/)?_versions/d?\d+\.manifest$`)

// isRoot reports whether a file is a manifest of the table, of a branch, or of a table inside it. A MemWAL's own tables
// borrow only blobs.
func isRoot(path string) bool {
	return strings.HasSuffix(path, lance.ManifestSuffix) && anyManifest.MatchString(path) && !lance.InMemWAL(path) && !strings.HasPrefix(path, "_lancemaster")
}

// count lists all files of a table, and counts each for the first thing that holds it.
func count(ctx context.Context, in tablefs.Folder, locator string, h Keep) (*account, error) {
	a := &account{keep: h, locator: locator, sizes: map[string]int64{}, left: map[string]time.Time{}, alive: map[string]bool{}}
	if err := a.list(ctx, in); err != nil {
		return nil, err
	}
	if err := a.readHistory(ctx); err != nil {
		return nil, err
	}
	kinds, err := a.kinds(ctx)
	if err != nil {
		return nil, err
	}
	if err := a.addVersions(ctx, kinds); err != nil {
		return nil, err
	}
	a.addUnnamed(a.unlisted || a.hinted(ctx) > a.newest())
	return a, nil
}

func (a *account) readHistory(ctx context.Context) (err error) {
	a.head, err = inspect.LatestOutline(ctx, a.Folder, true)
	if err == nil && (len(a.manifests) > 1 || a.newest() > 1 && a.head.Operation != lance.OpAppend) {
		a.commits, err = a.readCommits(ctx, a.head.Keyed)
	}
	if err != nil {
		return err
	}
	return a.readDates(ctx)
}

func (a *account) newest() int64 { return a.manifests[len(a.manifests)-1].Version }

func (a *account) hinted(ctx context.Context) int64 {
	var hint struct{ Version int64 }
	if a.hint.Size > 0 {
		_ = readJSON(ctx, a.Folder, a.hint, &hint) // Lance does without it, too
	}
	return hint.Version
}

func (a *account) list(ctx context.Context, in tablefs.Folder) error {
	a.Folder, a.there = in, map[string]bool{}
	a.refs = map[string]bool{}
	a.marks = map[string]bool{}
	subs := []string{""}
	if local, onDisk := in.(tablefs.Dir); onDisk {
		subs = append(subs, local.Links()...) // a walk follows only the link at which it starts
		a.linked = local.OutsideLinks()
	}
	for _, sub := range subs {
		if err := in.Walk(ctx, sub, a.add); err != nil {
			return err
		}
	}
	a.manifests = inspect.ByVersion(a.manifests)
	if len(a.manifests) == 0 {
		return &lance.Error{Code: lance.DatasetMissing, Reason: "it has no version"}
	}
	return nil
}

func (a *account) add(f tablefs.Entry) bool {
	m, isManifest := inspect.AsManifest(f)
	retired, isRetired := inspect.AsRetired(f)
	isVersion := isManifest && lance.FolderOf(f.Path) == lance.VersionsDir+"/"
	switch {
	case !isManifest && lance.IsManifestCopy(f.Path):
		a.detached = append(a.detached, m)
	case isVersion, !isRoot(f.Path):
	case strings.HasPrefix(f.Path, lance.BranchesDir):
		a.branches = append(a.branches, m)
	default:
		a.detached = append(a.detached, m)
	}
	if !lance.Measured(f.Path) {
		return true
	}
	a.space.Stored += f.Size
	switch u := lance.Unit(f.Path); {
	case isRetired:
		a.retired = append(a.retired, retired)
	case isVersion:
		a.manifests = append(a.manifests, m)
	case ofLance.MatchString(f.Path):
		a.files = append(a.files, f)
		a.there[u] = true
		a.sizes[u] += f.Size
		a.left[u] = times.Later(a.left[u], f.Arrived)
	default:
		a.space.Live += f.Size
		a.noteMarker(f.Path)
		a.noteOther(f)
	}
	return true
}

// noteOther takes in a file that no cleanup removes, if it bears on a cleanup or a compaction.
func (a *account) noteOther(f tablefs.Entry) {
	switch index, foreign := foreignIndex(f.Path); {
	case foreign:
		a.space.ForeignIndex = cmp.Or(a.space.ForeignIndex, index)
	case f.Path == lance.HintFile:
		a.hint = f
	case isRepairRecord(f.Path):
		a.repairs = append(a.repairs, f)
	case strings.HasPrefix(f.Path, lance.RefsDir):
		a.refs[f.Path] = true
	case strings.HasPrefix(f.Path, lateMarks):
		a.marks[f.Path] = true
	}
}

func (a *account) lacks(version int64) bool {
	return !slices.ContainsFunc(a.manifests, func(m inspect.Manifest) bool { return m.Version == version })
}

// kinds sorts the versions by what holds them, the strongest first.
func (a *account) kinds(ctx context.Context) ([]kind, error) {
	h, s := a.keep, &a.space
	tagged, err1 := referenced(ctx, a.Folder, "tags/")
	forks, err2 := referenced(ctx, a.Folder, "branches/")
	all := a.inventory
	all.manifests = inspect.ByVersion(slices.Concat(a.manifests, a.retired))
	lent, err3 := all.lent(ctx, a.locator, h.Clones, nil)
	old, err4 := a.superseded(ctx, h.At.Add(-h.Keep))
	handles, err5 := lastWritten(ctx, a.Folder, a.manifests)
	repairs, err6 := a.readRepairs(ctx)
	back, err7 := a.recoverable(ctx, repairs)
	late, err8 := a.evidence(ctx)
	lost, maybeTagged := a.lostTags(repairs)
	s.RecoverableFiles = back.files
	s.LostTagNames = lost
	a.unlisted = slices.ContainsFunc(tagged, a.lacks)
	among := func(list []int64) func(int64) bool { return func(v int64) bool { return slices.Contains(list, v) } }
	kinds := []kind{
		{bytes: &s.Live, has: among([]int64{a.newest()})},
		{bytes: &s.Tags, has: among(tagged), pins: true},
		{bytes: &s.Branches, has: among(forks), pins: true, others: a.branches},
		{bytes: &s.Clones, has: among(slices.Concat(lent, h.lent)), pins: true},
		{bytes: &s.Detached, has: among(nil), pins: true, others: a.detached},
		{bytes: &s.Recoverable, has: back.has, pins: true, files: back.files},
		{bytes: &s.LostTags, has: func(v int64) bool { return v <= maybeTagged }, pins: true},
		{bytes: &s.Jobs, has: func(v int64) bool { return h.JobsFrom > 0 && v >= h.JobsFrom }, pins: true},
		{bytes: &s.Retention, has: func(v int64) bool { return v >= a.manifests[old].Version }},
		{bytes: &s.Handles, has: func(v int64) bool { return !h.FreshHandles && v >= handles.Version }},
		{bytes: &s.LateDeletes, has: func(int64) bool { return late.all }, pins: true, files: late.files},
		{bytes: &s.Expired, has: func(int64) bool { return true }},
	}
	for _, m := range a.manifests {
		k := &kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.has(m.Version) })]
		k.versions = append(k.versions, m)
	}
	needed := among(slices.Concat(tagged, forks, lent, h.lent))
	for _, m := range a.retired {
		k := &kinds[len(kinds)-1]
		if needed(m.Version) || late.all { // the next cleanup puts it back
			k = &kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.has(m.Version) })]
		}
		k.others = append(k.others, m)
		*k.bytes += m.Size
	}
	a.old = int64(old)
	return kinds, cmp.Or(err1, err2, err3, err4, err5, err6, err7, err8)
}

// addVersions counts each file for the first kind of versions that names it.
func (a *account) addVersions(ctx context.Context, kinds []kind) error {
	expired := kinds[len(kinds)-1]
	for _, k := range kinds[:len(kinds)-1] {
		if err := a.addKind(ctx, k); err != nil {
			return err
		}
	}
	going, err := a.addWitnesses(ctx, expired.versions)
	if err != nil {
		return err
	}
	expired.versions = going
	a.space.ExpiredVersions = int64(len(going))
	return a.addKind(ctx, expired)
}

// addWitnesses counts the expired versions that stay for stale handles, and returns the others.
func (a *account) addWitnesses(ctx context.Context, going []inspect.Manifest) ([]inspect.Manifest, error) {
	if len(a.manifests) == 1 {
		return going, nil
	}
	replacement, err := a.lastReplacement(ctx, a.commits)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(a.manifests, func(m inspect.Manifest) bool { return m.Version == replacement }); i >= 0 {
		a.space.ColumnChangeVersion = replacement
		staying := kind{bytes: &a.space.ColumnChange, pins: true, others: a.manifests[i : i+1]}
		if slices.Contains(going, a.manifests[i]) {
			staying.versions = staying.others
		}
		if err := a.addKind(ctx, staying); err != nil {
			return nil, err
		}
		going = without(going, staying.versions)
	}
	witnesses, err := a.witnesses(ctx, a.commits, going, a.head)
	if err != nil {
		return nil, err
	}
	return without(going, witnesses), a.addKind(ctx, kind{bytes: &a.space.Conflicts, versions: witnesses})
}

func without(list, some []inspect.Manifest) []inspect.Manifest {
	left := map[int64]bool{}
	for _, m := range some {
		left[m.Version] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(m inspect.Manifest) bool { return left[m.Version] })
}

func (a *account) addKind(ctx context.Context, k kind) error {
	units, err := a.unitsOf(ctx, k.versions, k.others)
	if err != nil {
		return err
	}
	for _, m := range k.versions {
		*k.bytes += m.Size
	}
	for _, path := range k.files {
		units[lance.Unit(path)] = true
	}
	for u := range units {
		a.take(u, k.bytes)
		a.alive[u] = true
	}
	a.addPinned(k, units)
	if len(a.sample(k.versions)) < len(k.versions) {
		return a.addSkipped(ctx, k)
	}
	return nil
}

// addPinned counts the data files and indexes of the newest version that a compaction would not release.
func (a *account) addPinned(k kind, units map[string]bool) {
	if k.bytes == &a.space.Live {
		a.unpinned = units
		return
	}
	all := k.has != nil && k.has(a.newest())
	for u := range a.unpinned {
		if k.pins && lance.Rewritable(u) && (units[u] || all) {
			a.space.Pinned += a.sizes[u]
			delete(a.unpinned, u)
		}
	}
}

// take counts a unit, unless that is done.
func (a *account) take(unit string, bytes *int64) {
	if _, left := a.left[unit]; left {
		*bytes += a.sizes[unit]
		delete(a.left, unit)
	}
}

// addSkipped counts the files of versions that the sample has left out, by the time at which they were written. Where a copy
// has changed those times, each file that is left counts as expired, so that no cleanup deletes more than was announced.
func (a *account) addSkipped(ctx context.Context, k kind) error {
	first, last := k.versions[0], k.versions[len(k.versions)-1]
	dated, err := a.keepTheirTimes(ctx, first, last)
	for _, f := range a.files {
		meanwhile := !f.Modified.Before(first.Modified) && !f.Modified.After(last.Modified)
		if dated && meanwhile || !dated && k.bytes == &a.space.Expired {
			a.take(lance.Unit(f.Path), k.bytes)
		}
	}
	return err
}

// storeDelay is by how much the time of a manifest's file may differ from that of its commit.
const storeDelay = time.Minute

// keepTheirTimes reports whether the files of some versions still have the times of their commits.
func (a *account) keepTheirTimes(ctx context.Context, versions ...inspect.Manifest) (bool, error) {
	for _, m := range versions {
		o, err := inspect.ReadOutline(ctx, a.Folder, m.Entry, false)
		if lance.CodeOf(err) == lance.ManifestDamaged {
			return false, nil
		}
		if o == nil || o.At.Sub(m.Modified).Abs() > storeDelay {
			return false, err
		}
	}
	return true, nil
}

// addUnnamed counts the files that no version names. None goes if a version may be lost.
func (a *account) addUnnamed(doubt bool) {
	for _, f := range a.files {
		note := checkpointNote.FindStringSubmatch(f.Path)
		for _, id := range note[min(len(note), 1):] {
			a.take(lance.IndicesDir+id, &a.space.Jobs)
		}
	}
	limit := a.keep.At.Add(-max(a.keep.Keep, OrphanAge))
	quiet, writing := a.keep.At.Add(-a.keep.OrphanAge), a.keep.OrphanAge == 0
	for u, arrived := range a.left {
		writing = writing || lance.FolderOf(u) != lance.TransactionsDir && arrived.After(quiet)
	}
	if !writing {
		limit = times.Later(limit, quiet)
	}
	for u, arrived := range a.left {
		switch {
		case slices.Contains(a.linked, lance.FolderOf(u)): // it may be of another table, and never goes
			a.space.Live += a.sizes[u]
		case doubt || arrived.After(limit):
			a.space.RecentOrphans += a.sizes[u]
		default:
			a.space.Orphans += a.sizes[u]
		}
	}
}
