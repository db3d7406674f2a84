package health

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	// leastSaving is the share of a table for which its large fragments are rewritten to free space.
	leastSaving = 0.02
	// targetRows is the size from which Lance merges a fragment with no other.
	targetRows = 1 << 20
)

// CompactionSaves reports whether a compaction and a cleanup would make a table smaller. Small fragments may gain much more
// than the estimate, which knows nothing of compression.
func CompactionSaves(d *lance.Dataset, s lance.Space) bool {
	saved := s.DeletedRows + s.Overhead
	if s.Pinned > saved || s.ForeignIndex != "" {
		return false
	}
	worth := float64(saved) >= leastSaving*float64(s.Live)
	if (worth || Of(d).SmallFragments > 1) && NextCompaction(d, Policy{Floor: HighestFloor}).Bytes > 0 {
		return true
	}
	// Beyond the size tiers, as in the engine's maintenance/waste.py.
	wasteful := func(f fragment) bool { return s.DroppedColumns || worth && f.Deleted > 0 }
	runs := runsOf(describe(d), func(f fragment) bool { return f.Rows < targetRows })
	return slices.ContainsFunc(runs, func(run []fragment) bool { return len(run) > 1 && slices.ContainsFunc(run, wasteful) })
}
