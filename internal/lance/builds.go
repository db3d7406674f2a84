package lance

import (
	"maps"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// segment is an index segment in an outline.
type segment struct {
	uuid, name string
	builtFrom  int64 // the version of the table
	empty      bool
	fullText   bool            // the one type whose optimize by a worker never notes the present version, as a build does
	tails      int             // partitions of a full-text index that are not full
	covers     *roaring.Bitmap // the fragments of a full-text segment that a commit adds or removes; nil: not known
}

// fullPartition is less than the files of a full-text partition that Lance has closed at its limit, 2 GiB of memory.
const fullPartition = 128 << 20

func (o *outliner) segment(f fields) segment {
	details := Index{TypeURL: o.fields(f.last(6)).text(1)}
	id, _ := uuid(f.last(1), "") // the index section is checked where it is read
	s := segment{
		uuid: id, name: f.text(3), builtFrom: signed(f.number(4)), empty: len(f.last(5).bytes) == emptyBitmap,
		fullText: indextype.OfDetails(details.details()) == indextype.Inverted,
	}
	return s
}

// changedSegment is segment with what tells a build of a full-text index from its optimize.
func (o *outliner) changedSegment(f fields) segment {
	s := o.segment(f)
	if !s.fullText {
		return s
	}
	sizes := map[string]uint64{}
	for _, v := range f[10] {
		file := o.fields(v)
		if rest, found := strings.CutPrefix(file.text(1), "part_"); found {
			partition, _, _ := strings.Cut(rest, "_")
			sizes[partition] += file.number(2)
		}
	}
	for _, size := range sizes {
		if size < fullPartition {
			s.tails++
		}
	}
	s.covers, _ = readBitmap(f.last(5).bytes) // the index section is checked where it is read
	return s
}

// extends reports whether a segment is an old one with new rows. Only from Lance 10 on does it keep the old one's version.
func (s segment) extends(old segment) bool {
	return old.name == s.name && old.builtFrom == s.builtFrom
}

// hasOnlyNewRows reports whether all rows of an old segment were gone. An optimize then writes just what a build does. Such a
// commit follows a write of the application, so its handle is fresh either way.
func (s segment) hasOnlyNewRows(old segment) bool {
	return old.name == s.name && s.covers != nil && old.covers != nil && !s.covers.Intersects(old.covers)
}

// createIndex takes in the operation of that name.
func (o *outliner) createIndex(f fields) {
	for _, v := range f[1] {
		o.added = append(o.added, o.changedSegment(o.fields(v)))
	}
	for _, v := range f[2] {
		o.removed = append(o.removed, o.changedSegment(o.fields(v)))
	}
}

// guarded reports whether a build, a drop, a repair or an undo made the commit. Those derive the transaction's id, where Lance draws one.
func (o *outline) guarded() bool {
	const versionDigit = len("ec29f218-1194-")
	id := transactionID(strings.TrimPrefix(o.transaction, transactionsDir))
	return id != "" && id[versionDigit] == '5'
}

func (o *outline) adds(s segment) bool {
	return slices.ContainsFunc(o.added, func(added segment) bool { return added.uuid == s.uuid })
}

// onlyOptimizeCan reports whether no create_index makes such a commit: it writes one index, and before Lance 4 it does not
// list the segments that it replaces. A build of Lance 4 to 9 merges the unfinished full-text partitions of its threads into one,
// while an optimize keeps the new rows apart from the old ones.
func (o *outline) onlyOptimizeCan() bool {
	several := slices.ContainsFunc(o.added, func(s segment) bool { return s.name != o.added[0].name })
	apart := slices.ContainsFunc(o.added, func(s segment) bool { return s.tails > 1 }) && o.writer.Before(readers.Lance(10, 0))
	return several || apart || len(o.removed) > 0 && o.writer.Before(readers.Lance(4, 0))
}

// built returns a segment of each index that the commit has built from all rows. After an optimize an old segment remains, or
// the new one extends the segment that it replaces.
func (o *outline) built() []segment {
	found := map[string]segment{}
	for _, s := range o.added {
		remains := slices.ContainsFunc(o.segments, func(old segment) bool { return old.name == s.name && !o.adds(old) })
		optimized := remains || slices.ContainsFunc(o.removed, s.extends) || slices.ContainsFunc(o.removed, s.hasOnlyNewRows)
		if !s.empty && !optimized && !strings.HasPrefix(s.name, indextype.ReservedPrefix) {
			found[s.name] = s
		}
	}
	return slices.Collect(maps.Values(found))
}

// buildFinder picks the application's builds out of outlines that come in any order.
type buildFinder struct {
	read       map[int64]bool
	known      map[int64]bool // from an earlier reading, which also had the version before
	compacted  map[int64]bool // versions
	origins    map[int64]bool // versions from which a segment was built
	candidates []*outline
}

func newBuildFinder() *buildFinder {
	return &buildFinder{read: map[int64]bool{}, known: map[int64]bool{}, compacted: map[int64]bool{}, origins: map[int64]bool{}}
}

func (b *buildFinder) add(o *outline) {
	b.read[o.version] = true
	b.compacted[o.version] = o.operation == opRewrite
	for _, s := range o.segments {
		b.origins[s.builtFrom] = true
	}
	if len(o.added) > 0 && !o.guarded() && !b.known[o.version] {
		b.candidates = append(b.candidates, o)
	}
}

// skipped returns the newest manifests around builds that a sample has left out.
func (b *buildFinder) skipped(list []manifest) []manifest {
	const most = 64
	near := slices.DeleteFunc(slices.Clone(list), func(m manifest) bool {
		return b.read[m.version] || !b.origins[m.version] && !b.origins[m.version-1] && !b.origins[m.version-2]
	})
	return near[max(len(near)-most, 0):]
}

// builds returns those that are the application's, and those that may be an optimize of ours.
func (b *buildFinder) builds() (certain, doubtful []job.AppBuild) {
	isOptimize := func(o *outline) bool { return b.compacted[o.version-1] || o.onlyOptimizeCan() }
	optimizes := slices.ContainsFunc(b.candidates, func(o *outline) bool { return isOptimize(o) && !o.mayBeOurs() })
	for _, o := range b.candidates {
		if isOptimize(o) {
			continue
		}
		for _, s := range o.built() {
			// Nothing tells the optimize of a scalar index from its replacement, so the application's other calls decide.
			if optimizes && !s.fullText && len(o.removed) > 0 {
				continue
			}
			build := job.AppBuild{Key: indextype.NormalizeName(s.name), At: o.millis()}
			if !s.fullText && o.mayBeOurs() {
				doubtful = append(doubtful, build)
			} else {
				certain = append(certain, build)
			}
		}
	}
	return certain, doubtful
}
