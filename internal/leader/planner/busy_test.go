package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestALastingErrorNeedsAttentionAtOnce(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	d := &lance.Dataset{Version: 9, Timestamp: now, Rows: 1000}
	for id := range uint32(100) {
		d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: 10, Bytes: 100})
	}
	for code, want := range map[reason.Code]bool{reason.Failed: false, reason.LastingError: true} {
		backoff := job.Backoff{
			Mutation: mutation.Compact, Cause: job.CauseFailed, Outcome: job.OutcomeFailed, Code: code, Failures: 1,
			TriedAt: times.MillisOf(now), RetryAt: times.MillisOf(now.Add(time.Hour)),
		}

		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention}, Manifest: d, Status: &job.PlannerStatus{Backoffs: []job.Backoff{backoff}},
			Settings: job.NewLive().Settings(), Now: now,
		})

		for _, task := range plan.Tasks {
			if task.State.NeedsPerson() != (want && task.Mutation == mutation.Compact) {
				t.Errorf("after %s: %+v", code, task)
			}
		}
		if !slices.ContainsFunc(plan.Tasks, func(c Task) bool { return c.Mutation == mutation.Compact }) {
			t.Errorf("after %s, no compaction is planned: %+v", code, plan.Tasks)
		}
	}
}

func TestAPostponedCompactionSitsOutNoLongBackoff(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	d := &lance.Dataset{Version: 9, Timestamp: now, Rows: 1000}
	for id := range uint32(100) {
		d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: 10, Bytes: 100})
	}
	settings := job.NewLive().Settings()
	for code, want := range map[reason.Code]time.Duration{reason.TableBusy: postponements * settings.UpkeepInterval, reason.CommitConflict: times.Day} {
		backoff := job.Backoff{
			Mutation: mutation.Compact, Cause: job.CauseFailed, Outcome: job.OutcomeConflict, Code: code, Failures: 9,
			TriedAt: times.MillisOf(now), RetryAt: times.MillisOf(now.Add(times.Day)),
		}

		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention}, Manifest: d, Status: &job.PlannerStatus{Backoffs: []job.Backoff{backoff}},
			Settings: settings, Now: now,
		})

		i := slices.IndexFunc(plan.Tasks, func(c Task) bool { return c.Mutation == mutation.Compact })
		if i < 0 || plan.Tasks[i].At.Time().Sub(now) != want || plan.Tasks[i].State.NeedsPerson() {
			t.Errorf("after %s: %+v, want a compaction in %v", code, plan.Tasks, want)
		}
	}
}
