package health

import (
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

// CompactionSaves reports whether a compaction and a cleanup would make a table smaller. Small fragments may gain much more
// than the estimate, which knows nothing of compression.
func CompactionSaves(d *lance.Dataset, s liveness.Space) bool {
	saved := s.Rewritable()
	if s.Doubled() > saved || s.ForeignIndex != "" {
		return false
	}
	d = s.Kept.WithoutRoom().Mark(d)
	worth := float64(saved) >= inspect.LeastWaste*float64(s.Live)
	return s.Wasteful || (worth || Of(d).SmallFragments > 1) && NextCompaction(d, Policy{Floor: HighestFloor}).Bytes > 0
}
