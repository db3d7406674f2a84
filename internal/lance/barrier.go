package lance

import (
	"maps"
	"slices"
)

// The ids of removed fragments add up over a table's life, so a barrier lists only so many.
const (
	mostFragments = 100_000
	mostRewritten = 10_000 // each is a message, which every stale writer decodes
)

// Barrier describes a commit that changes nothing, and that conflicts like several others. The engine makes it.
type Barrier struct {
	Blocked   []uint64 `json:"blocked,omitzero"`    // it stops index builds on these fragments, and has none of the other fields
	AllWrites bool     `json:"all_writes,omitzero"` // it stops all writers that change existing rows or columns
	Fragments []uint64 `json:"fragments,omitzero"`  // or those that change or compact one of these
	Updated   []uint64 `json:"updated,omitzero"`    // and backfills of one of these
}

// Barriers divides conflicts among the barriers that carry them, given the fragments of the newest version.
//
// Only a rewrite stops an index build. It gets no more live fragments than it must, since it stops a current build too.
func (c *Conflicts) Barriers(live map[uint64]bool) []Barrier {
	outdated := set[uint64]{}.with(c.rewritten)
	for replaced := range c.cells {
		outdated[replaced.fragment] = true
	}
	if c.SomeBuilds {
		outdated = outdated.with(live)
	}
	if len(outdated) == 0 {
		return []Barrier{c.barrierForWrites(nil)}
	}
	blocked := outdated.among(live)
	gone := sorted(outdated.with(c.fragments).without(live))
	for _, id := range gone[max(len(gone)-mostRewritten, 0):] {
		blocked[id] = true
	}
	barriers := []Barrier{{Blocked: sorted(blocked)}}
	if rest := c.barrierForWrites(blocked); rest.AllWrites || len(rest.Fragments) > 0 {
		barriers = append(barriers, rest)
	}
	return barriers
}

// AppliedBarrier is Barriers for a table to which only Lance can commit. Lance applies the transaction, so that must be a
// delete or a merge, and it stops no index build.
func (c *Conflicts) AppliedBarrier(live map[uint64]bool) Barrier {
	if len(c.updated.among(live)) > 0 {
		return Barrier{AllWrites: true}
	}
	return c.barrierForWrites(nil)
}

func (c *Conflicts) barrierForWrites(except set[uint64]) Barrier {
	fragments := c.fragments.without(except)
	if c.allWrites || c.someWrites || c.columns || c.keys || len(fragments) > mostFragments {
		return Barrier{AllWrites: true}
	}
	return Barrier{Fragments: sorted(fragments), Updated: sorted(c.updated.without(except))}
}

func sorted(ids set[uint64]) []uint64 { return slices.Sorted(maps.Keys(ids)) }
