package flow

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

var NewDeadSpace = newDeadSpace

// Examine is what a scan says of one table.
var Examine = examine

// Replay is a run whose master has given one answer, and to whose result the reads have added what given has.
func Replay(s *Session, observer RunObserver, given RunResult) (*RunResult, error) {
	r := &runner{Session: s, observer: observer, allTables: "local/**", ended: map[job.ID]bool{}, result: given}
	r.result.Jobs = nil
	r.result.Rules = []rule.Rule{{Tables: "local/**"}}
	if given.Space != nil && !given.Space.DiskFull {
		r.result.Space.matters = given.Space.Dead >= muchDead
	}
	err := r.record(api.Backlog{Backlog: report.Backlog{Done: true, Tables: max(given.Tables, 1)}, EndedJobs: given.Jobs})
	r.summarize()
	return &r.result, err
}

// ScanOf is a scan that has found one table.
func ScanOf(ctx context.Context, s *Session, found discover.Found) *ScanResult {
	scan := &scanner{Session: s, place: scannedFolder{}, progress: func(*ScanResult) {}}
	scan.add(ctx, found)
	scan.advise(ctx)
	return &scan.result
}
