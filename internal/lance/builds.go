package lance

import (
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

// segment is an index segment in an outline.
type segment struct {
	uuid, name string
	builtFrom  int64 // the version of the table
	empty      bool
	fullText   bool // the one type whose optimize never notes the present version, as a build does
}

func (o *outliner) segment(f fields) segment {
	details := Index{TypeURL: o.fields(f.last(6)).text(1)}
	id, _ := uuid(f.last(1), "") // the index section is checked where it is read
	return segment{
		uuid: id, name: f.text(3), builtFrom: signed(f.number(4)), empty: len(f.last(5).bytes) == emptyBitmap,
		fullText: indextype.OfDetails(details.details()) == indextype.Inverted,
	}
}

// createIndex takes in the operation of that name.
func (o *outliner) createIndex(f fields) {
	for _, v := range f[1] {
		o.added = append(o.added, o.segment(o.fields(v)))
	}
	for _, v := range f[2] {
		o.removed = append(o.removed, o.segment(o.fields(v)))
	}
}

// guarded reports whether a build, a drop, a repair or an undo made the commit. Those derive the transaction's id, where Lance draws one.
func (o *outline) guarded() bool {
	const versionDigit = len("ec29f218-1194-")
	id := transactionID(strings.TrimPrefix(o.transaction, transactionsDir))
	return id != "" && id[versionDigit] == '5'
}

// built returns a segment of each index that the commit has built from all rows. After an optimize an old segment remains, or
// the new one has the version of the segment that it replaces.
func (o *outline) built() []segment {
	found := map[string]segment{}
	for _, s := range o.added {
		remains := slices.ContainsFunc(o.segments, func(old segment) bool { return old.name == s.name && !slices.Contains(o.added, old) })
		merged := slices.ContainsFunc(o.removed, func(old segment) bool { return old.name == s.name && old.builtFrom == s.builtFrom })
		if !s.empty && !remains && !merged && !strings.HasPrefix(s.name, indextype.ReservedPrefix) {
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
	for _, o := range b.candidates {
		if b.compacted[o.version-1] { // LanceDB's optimize(), which before Lance 13 looks like a build for all types
			continue
		}
		for _, s := range o.built() {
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
