package liveness

import (
	"cmp"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"time"
	"unique"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Version is what a plan knows of one.
type Version struct {
	Number      int64
	File        tablefs.Entry // its manifest, as that was listed
	Retired     bool          // when the plan was made
	Transaction string        // the path of its file, if it has one
	Committed   time.Time     // at the latest; see clocks.go
	lance.Commit

	keeper   Keeper
	wasRead  bool      // a preview leaves out some manifests of a long history
	stamp    time.Time // by the clock of its writer
	believed bool      // no other time contradicts that
	writer   readers.LanceVersion
	isOurs   bool
	columns  unique.Handle[string]
	rows     uint64        // a hash of its fragments
	ignored  lance.Deletes // the part of its deletes that has had no effect
}

func (v *Version) keepIf(applies bool, why Keeper) {
	if applies {
		v.keeper |= why
	}
}

// span has the units of a fragment, an index segment or a transaction, and the range of versions that name them.
type span struct {
	units       []string
	first, last int64 // last is math.MaxInt64 while the newest version has them
}

// fragment is one of the last version that was read.
type fragment struct {
	encoded string
	id      uint64
	span    *span
}

// history says which versions name which files. A manifest repeats nearly all fragments of its predecessor, so a fragment is
// decoded only where it appears.
type history struct {
	versions     []*Version     // ascending
	inTable      map[int64]bool // the versions whose manifests the last listing had
	spans        []*span
	keyed        bool // the newest version has a primary key
	managedBlobs bool // in any version

	// Of the last version that was read.
	previous    *Version
	fragments   []fragment
	fragmentIDs map[uint64]bool
	segments    map[string]*span
	rows        uint64
}

var rowsSeed = maphash.MakeSeed()

// Versions returns all that the plan has read, ascending. Nobody may change them.
func (h *history) Versions() []*Version { return h.versions }

// InTable reports whether the table had the manifest of a version when it was last listed.
func (h *history) InTable(version int64) bool { return h.inTable[version] }

func (h *history) last() *Version { return h.versions[len(h.versions)-1] }

// version returns nil for one that is not known.
func (h *history) version(number int64) *Version {
	at, found := slices.BinarySearchFunc(h.versions, number, func(v *Version, n int64) int { return cmp.Compare(v.Number, n) })
	if !found {
		return nil
	}
	return h.versions[at]
}

func (h *history) numbers(wanted func(*Version) bool) (numbers []int64) {
	for _, v := range h.versions {
		if wanted(v) {
			numbers = append(numbers, v.Number)
		}
	}
	return numbers
}

// add takes in the next version. Its error means damage.
func (h *history) add(m inspect.Manifest, retired bool, d decoded) error {
	v := &Version{Number: m.Version, File: m.Entry, Retired: retired, Commit: d.commit}
	h.versions = append(h.versions, v)
	if d.Version == nil {
		return nil
	}
	v.wasRead = true
	v.Transaction = d.Transaction
	v.stamp = d.At
	v.writer = d.Writer
	v.isOurs = d.Guarded()
	v.columns = unique.Make(string(d.Columns))
	h.keyed = d.Keyed
	h.managedBlobs = h.managedBlobs || d.ManagedBlobs
	if v.Transaction != "" {
		h.begin(v, lance.Unit(v.Transaction)).last = v.Number
	}
	var missing []uint64 // of the fragments that it removes, those that its predecessor lacks
	if h.previous != nil && h.previous.Number == v.Number-1 && !h.previous.Retired {
		missing = slices.DeleteFunc(slices.Clone(v.Deletes.Removed), h.hasFragment)
	}
	if err := h.changeFragments(v, d.Fragments); err != nil {
		return err
	}
	if !v.isOurs { // a barrier names such fragments on purpose
		v.ignored = lance.Deletes{Masked: maps.Clone(v.Deletes.Masked), Removed: missing}
		maps.DeleteFunc(v.ignored.Masked, func(id uint64, _ string) bool { return retired || h.hasFragment(id) })
	}
	v.rows = h.rows
	h.changeSegments(v, d.Segments)
	h.previous = v
	return nil
}

func (h *history) hasFragment(id uint64) bool { return h.fragmentIDs[id] }

func (h *history) begin(v *Version, units ...string) *span {
	s := &span{units: units, first: v.Number, last: math.MaxInt64}
	h.spans = append(h.spans, s)
	return s
}

func (h *history) changeFragments(v *Version, encoded [][]byte) error {
	same := 0
	for same < min(len(encoded), len(h.fragments)) && h.fragments[same].encoded == string(encoded[same]) {
		same++
	}
	if h.fragmentIDs == nil {
		h.fragmentIDs = map[uint64]bool{}
	}
	gone := make(map[string]fragment, len(h.fragments)-same)
	for _, f := range h.fragments[same:] {
		gone[f.encoded] = f
	}
	h.fragments = h.fragments[:same]
	for _, bytes := range encoded[same:] {
		f, stays := gone[string(bytes)]
		if stays {
			delete(gone, f.encoded)
		} else {
			id, files, err := lance.DecodeFragment(bytes)
			if err != nil {
				return err
			}
			f = fragment{string(bytes), id, h.begin(v, unitsOf(files)...)}
			h.rows += maphash.Bytes(rowsSeed, bytes)
		}
		h.fragments = append(h.fragments, f)
	}
	for _, f := range gone {
		f.span.last = h.previous.Number
		h.rows -= maphash.String(rowsSeed, f.encoded)
		delete(h.fragmentIDs, f.id)
	}
	for _, f := range h.fragments[same:] {
		h.fragmentIDs[f.id] = true
	}
	return nil
}

func (h *history) changeSegments(v *Version, segments []lance.Segment) {
	now := make(map[string]*span, len(segments))
	for _, s := range segments {
		if now[s.UUID] = cmp.Or(now[s.UUID], h.segments[s.UUID]); now[s.UUID] == nil {
			now[s.UUID] = h.begin(v, lance.IndicesDir+s.UUID)
		}
	}
	for id, s := range h.segments {
		if now[id] == nil {
			s.last = h.previous.Number
		}
	}
	h.segments = now
}

func unitsOf(files []lance.Ref) []string {
	units := make([]string, len(files))
	for i, f := range files {
		units[i] = lance.Unit(f.Path)
	}
	return units
}
