package view

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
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

func TestALongPlanHidesNoProtectedOrFailedTable(t *testing.T) {
	history := &liveness.Space{Stored: 2e6, Live: 1e6, Expired: 1e6, ExpiredVersions: 3}
	res := &flow.ReclaimResult{DryRun: true}
	for i := range output.Many + 1 {
		res.Tables = append(res.Tables, &flow.ReclaimedTable{Table: fmt.Sprint("t", i), State: flow.ReclaimPlanned, Before: history})
	}
	res.Tables = append(res.Tables,
		&flow.ReclaimedTable{Table: "audit", State: flow.ReclaimSkipped, Protected: true},
		&flow.ReclaimedTable{Table: "partly", State: flow.ReclaimPlanned, Before: history, Protected: true},
		&flow.ReclaimedTable{Table: "quiet", State: flow.ReclaimNothing, Before: &liveness.Space{Stored: 1e6, Retention: 1}, Protected: true},
		&flow.ReclaimedTable{Table: "snapshot", State: flow.ReclaimSkipped},
		&flow.ReclaimedTable{Table: "held", State: flow.ReclaimFailed, Before: history, Erasure: &flow.Erasure{Holders: []reason.Reason{{Detail: "a tag"}}}},
	)
	var short output.Page
	wide := output.Page{Wide: true}

	new(Reclaim).plan(&short, res)
	new(Reclaim).plan(&wide, res)

	for _, want := range []string{
		"and 5 more (1 failed, 2 protected by a rule, 1 skipped), which -o wide shows\n",
		"Rules protect all or part of 3 tables: audit, partly, quiet\n",
	} {
		if !strings.Contains(short.String(), want) {
			t.Errorf("no %q in:\n%s", want, short.String())
		}
	}
	if got := wide.String(); strings.Contains(got, "which -o wide shows") || !strings.Contains(got, "audit: skipped") {
		t.Errorf("with -o wide:\n%s", got)
	}
}
