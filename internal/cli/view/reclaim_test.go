package view

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

func TestAPlanSaysWhatALargeRewriteWrites(t *testing.T) {
	large := &liveness.Space{Live: 400e6, DeletedRows: 50e6, CompactionSaves: true}
	for name, c := range map[string]struct {
		table flow.ReclaimedTable
		says  bool
	}{
		"a compaction":   {flow.ReclaimedTable{Before: large, Compacts: true}, true},
		"an erasure":     {flow.ReclaimedTable{Before: large, Erasure: &flow.Erasure{}}, true},
		"only a cleanup": {flow.ReclaimedTable{Before: large}, false},
		"a small table":  {flow.ReclaimedTable{Before: &liveness.Space{Live: 1e6}, Compacts: true}, false},
	} {
		if got := goes(&c.table); strings.HasSuffix(got, "which may first write another 350 MB") != c.says || strings.Contains(got, "another") != c.says {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
