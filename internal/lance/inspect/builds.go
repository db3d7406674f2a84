package inspect

import (
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// buildFinder picks the application's builds out of outlines that come in any order.
type buildFinder struct {
	read       map[int64]bool
	known      map[int64]bool // from an earlier reading, which also had the version before
	compacted  map[int64]bool // versions
	origins    map[int64]bool // versions from which a segment was built
	candidates []*lance.Outline
}

func newBuildFinder() *buildFinder {
	return &buildFinder{read: map[int64]bool{}, known: map[int64]bool{}, compacted: map[int64]bool{}, origins: map[int64]bool{}}
}

func (b *buildFinder) add(o *lance.Outline) {
	b.read[o.Version] = true
	b.compacted[o.Version] = o.Operation == lance.OpRewrite
	for _, s := range o.Segments {
		b.origins[s.BuiltFrom] = true
	}
	if len(o.Added) > 0 && !o.Guarded() && !b.known[o.Version] {
		b.candidates = append(b.candidates, o)
	}
}

// skipped returns the newest manifests around builds that a sample has left out.
func (b *buildFinder) skipped(list []Manifest) []Manifest {
	const most = 64
	near := slices.DeleteFunc(slices.Clone(list), func(m Manifest) bool {
		return b.read[m.Version] || !b.origins[m.Version] && !b.origins[m.Version-1] && !b.origins[m.Version-2]
	})
	return near[max(len(near)-most, 0):]
}

// noteRebuilds adds to a copy of History.Rebuilt. Unlike builds, it counts what may have been the application's optimize.
func (b *buildFinder) noteRebuilds(known map[string]times.Millis) map[string]times.Millis {
	rebuilt := maps.Clone(known)
	for _, o := range b.candidates {
		if b.isOptimize(o) || !o.Writer.Before(job.SafeUpserts) { // a newer Lance may be a worker's
			continue
		}
		for _, s := range o.Built() {
			if rebuilt == nil {
				rebuilt = map[string]times.Millis{}
			}
			rebuilt[s.Name] = max(rebuilt[s.Name], o.Millis())
		}
	}
	return rebuilt
}

func (b *buildFinder) isOptimize(o *lance.Outline) bool {
	return b.compacted[o.Version-1] || o.OnlyOptimizeCan()
}

// builds returns those that are the application's, and those that may be an optimize of ours.
func (b *buildFinder) builds() (certain, doubtful []job.AppBuild) {
	optimizes := slices.ContainsFunc(b.candidates, func(o *lance.Outline) bool { return b.isOptimize(o) && !o.MayBeOurs() })
	for _, o := range b.candidates {
		if b.isOptimize(o) {
			continue
		}
		for _, s := range o.Built() {
			// Nothing tells the optimize of a scalar index from its replacement, so the application's other calls decide.
			if optimizes && !s.FullText && len(o.Removed) > 0 {
				continue
			}
			build := job.AppBuild{Key: indextype.NormalizeName(s.Name), At: o.Millis()}
			if !s.FullText && o.MayBeOurs() {
				doubtful = append(doubtful, build)
			} else {
				certain = append(certain, build)
			}
		}
	}
	return certain, doubtful
}
