package health

import "github.com/lancemaster/lancemaster/internal/lance"

// CompactionSaves reports whether a compaction and a cleanup would make a table smaller. Small fragments may gain much more
// than the estimate, which knows nothing of compression.
func CompactionSaves(d *lance.Dataset, s lance.Space) bool {
	saved := s.Rewritable()
	if s.Pinned > saved || s.ForeignIndex != "" {
		return false
	}
	worth := float64(saved) >= lance.LeastWaste*float64(s.Live)
	return s.Wasteful || (worth || Of(d).SmallFragments > 1) && NextCompaction(d, Policy{Floor: HighestFloor}).Bytes > 0
}
