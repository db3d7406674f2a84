package liveness

// Keeper is a set of reasons for which a version or a file stays. They are ordered by strength, and [Space] counts a file for
// the strongest.
type Keeper uint16

const (
	newest Keeper = 1 << iota
	tags
	branches
	clones
	detached // also conflict copies, and tables inside this one
	recoverable
	lostTags
	jobs
	retention
	handles
	lateDeletes
	columnChange
	conflicts
	findings // of the engine

	// holding are those of the [Holders].
	holding = tags | branches | clones
	// lasting are those that a reclaim cannot lift, so a compaction would not free what they keep.
	lasting = holding | detached | recoverable | lostTags | jobs | lateDeletes | columnChange
)

func (k Keeper) strongest() Keeper { return k & -k }
