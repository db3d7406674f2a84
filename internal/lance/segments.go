package lance

import (
	"maps"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// Segment is an index segment in an outline.
type Segment struct {
	UUID, Name string
	BuiltFrom  int64 // the version of the table
	empty      bool
	FullText   bool            // the one type whose optimize by a worker never notes the present version, as a build does
	Tails      int             // partitions of a full-text index that are not full
	Bytes      uint64          // of all its partitions
	Covers     *roaring.Bitmap // the fragments of a full-text segment that a commit adds or removes; nil: not known
}

// fullPartition is less than the files of a full-text partition that Lance has closed at its limit, 2 GiB of memory.
const fullPartition = 128 << 20

func (o *outliner) segment(v value) Segment {
	f := o.flat(v)
	kind := o.flat(f[6])
	details := Index{TypeURL: kind.text(1)}
	id, _ := uuid(f[1], "") // the index section is checked where it is read
	s := Segment{
		UUID: id, Name: f.text(3), BuiltFrom: signed(f.number(4)), empty: len(f[5].bytes) == emptyBitmap,
		FullText: indextype.OfDetails(details.details()) == indextype.Inverted,
	}
	return s
}

// changedSegment is segment with what tells a build of a full-text index from its optimize.
func (o *outliner) changedSegment(segment value) Segment {
	s := o.segment(segment)
	if !s.FullText {
		return s
	}
	f := o.fields(segment)
	sizes := map[string]uint64{}
	for _, v := range f[10] {
		file := o.fields(v)
		if rest, found := strings.CutPrefix(file.text(1), "part_"); found {
			partition, _, _ := strings.Cut(rest, "_")
			sizes[partition] += file.number(2)
		}
	}
	for _, size := range sizes {
		s.Bytes += size
		if size < fullPartition {
			s.Tails++
		}
	}
	s.Covers, _ = readBitmap(f.last(5).bytes) // the index section is checked where it is read
	return s
}

// extends reports whether a segment is an old one with new rows. Only from Lance 10 on does it keep the old one's version.
func (s Segment) extends(old Segment) bool {
	return old.Name == s.Name && old.BuiltFrom == s.BuiltFrom
}

// hasOnlyNewRows reports whether all rows of an old segment were gone. An optimize then writes just what a build does. Such a
// commit follows a write of the application, so its handle is fresh either way.
func (s Segment) hasOnlyNewRows(old Segment) bool {
	return old.Name == s.Name && s.Covers != nil && old.Covers != nil && !s.Covers.Intersects(old.Covers)
}

// joinsBlankRows reports whether a segment has new rows, and they or the old ones seem to have no token. An optimize of Lance 4
// to 9 then writes one partition, as a build does.
func (s Segment) joinsBlankRows(old Segment) bool {
	if old.Name != s.Name || s.Covers == nil || old.Covers == nil || roaring.AndNot(s.Covers, old.Covers).IsEmpty() {
		return false
	}
	switch {
	case old.Bytes == 0:
		return true
	case old.Tails > 1: // merged, they can take a little more
		return s.Bytes <= old.Bytes+old.Bytes/4
	case !roaring.AndNot(old.Covers, s.Covers).IsEmpty(): // an optimize may drop the rows of whole fragments
		return s.Bytes <= old.Bytes
	}
	return s.Bytes == old.Bytes
}

// createIndex takes in the operation of that name.
func (o *outliner) createIndex(f fields) {
	for _, v := range f[1] {
		o.Added = append(o.Added, o.changedSegment(v))
	}
	for _, v := range f[2] {
		o.Removed = append(o.Removed, o.changedSegment(v))
	}
}

// Guarded reports whether a build, a drop, a repair or an undo made the commit. Those derive the transaction's id, where Lance draws one.
func (o *Outline) Guarded() bool {
	const versionDigit = len("ec29f218-1194-")
	id := transactionID(strings.TrimPrefix(o.Transaction, TransactionsDir))
	return id != "" && id[versionDigit] == '5'
}

func (o *Outline) adds(s Segment) bool {
	return slices.ContainsFunc(o.Added, func(added Segment) bool { return added.UUID == s.UUID })
}

// OnlyOptimizeCan reports whether no create_index makes such a commit: it writes one index, and before Lance 4 it does not
// list the segments that it replaces. A build of Lance 4 to 9 merges the unfinished full-text partitions of its threads into one,
// while an optimize keeps the new rows apart from the old ones.
func (o *Outline) OnlyOptimizeCan() bool {
	several := slices.ContainsFunc(o.Added, func(s Segment) bool { return s.Name != o.Added[0].Name })
	apart := slices.ContainsFunc(o.Added, func(s Segment) bool { return s.Tails > 1 }) && o.Writer.Before(readers.Lance(10, 0))
	return several || apart || len(o.Removed) > 0 && o.Writer.Before(readers.Lance(4, 0))
}

// Built returns a segment of each index that the commit has built from all rows. After an optimize an old segment remains, or
// the new one extends the segment that it replaces.
func (o *Outline) Built() []Segment {
	found := map[string]Segment{}
	for _, s := range o.Added {
		remains := slices.ContainsFunc(o.Segments, func(old Segment) bool { return old.Name == s.Name && !o.adds(old) })
		optimized := remains || slices.ContainsFunc(o.Removed, s.extends) || slices.ContainsFunc(o.Removed, s.hasOnlyNewRows)
		blank := o.Writer.Before(readers.Lance(10, 0)) && slices.ContainsFunc(o.Removed, s.joinsBlankRows)
		if !s.empty && !optimized && !blank && !strings.HasPrefix(s.Name, indextype.ReservedPrefix) {
			found[s.Name] = s
		}
	}
	return slices.Collect(maps.Values(found))
}
