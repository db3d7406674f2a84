package planner

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// A worker reads each optimize before its commit, and leaves out an index whose answers that would change. This file has
// what the worker must be told for that, and what follows from its verdict.

const (
	// flatteringShare of the rows may be unindexed in a measurement that counts. They are searched exactly.
	flatteringShare = 0.02
	// justOptimized is the longest that a job is taken to go on after it has written a segment.
	justOptimized = time.Hour
)

// Recalls returns what a job must keep of a table's vector indexes. The rule and the status may be nil.
func Recalls(r *rule.Rule, status *job.PlannerStatus, ofRule bool) *backendapi.Recalls {
	status = status.Clone()
	undone := slices.ContainsFunc(status.Indexes, func(st job.IndexStatus) bool { return status.VetoOn(st.Name) != nil })
	found := backendapi.Recalls{
		Indexes:      map[string]backendapi.KnownRecall{},
		NeverRebuild: ofRule && (undone || r != nil && !r.Allows(mutation.Replace)),
	}
	for _, st := range status.Indexes {
		known := backendapi.KnownRecall{Target: Target(r, st), Measured: pastRecalls(st.Quality), Unsplit: st.Quality.IsUnsplit()}
		if known.Target != 0 || len(known.Measured) > 0 {
			found.Indexes[st.Name] = known
		}
	}
	return &found
}

// pastRecalls returns the measurements that compare with the newest one.
func pastRecalls(q job.Quality) (list []backendapi.PastRecall) {
	samples := q.History
	if q.Baseline != nil {
		samples = slices.Concat([]job.Sample{*q.Baseline}, samples)
	}
	for _, s := range samples {
		flattered := float64(s.Unindexed) > flatteringShare*float64(s.Rows)
		if s.Recall != nil && !flattered && s.Compares(&samples[len(samples)-1]) {
			list = append(list, backendapi.PastRecall{Version: s.Version, Recall: *s.Recall})
		}
	}
	return list
}

// FailedItsTest reports whether a job has left an index as it is, since no way of adding the new rows kept its answers.
func FailedItsTest(m mutation.Kind, code reason.Code) bool {
	return m == mutation.Optimize && (code == reason.RecallLow || code == reason.PreviewFailed)
}

// outgrewTarget reports whether only another definition could keep the target of an index with its new rows.
func (p *planner) outgrewTarget(st job.IndexStatus) bool {
	if p.quality(st.Name).Target == 0 {
		return false
	}
	x, _ := p.health(st.Name)
	return p.stale(x) && p.status.Backoff(mutation.Optimize, st.Name).Code == reason.RecallLow
}

// mayHaveStaleWords reports whether no optimize has looked at a full-text index since it got its newest segment. Where
// another segment still has the old words of its rows, searches find those, and the worker merges the segments.
func (p *planner) mayHaveStaleWords(x health.IndexHealth) bool {
	st := p.index(x.Name)
	unseen := st.OptimizedVersion != p.Manifest.Version && st.OptimizedAt.Time().Before(x.At.Add(justOptimized))
	return x.Type == indextype.Inverted && x.Segments > 1 && unseen
}

// dropStaleWords returns the optimize that makes sure of that.
func (p *planner) dropStaleWords(x health.IndexHealth) Task {
	c := Task{
		Mutation: mutation.Optimize, Index: x.Name, At: times.MillisOf(p.Now), Text: "look for stale words in " + x.Name,
		Reason: "an older segment may have words that its rows no longer have",
	}
	c.Options.Routine = job.Routine{MergeFloor: p.mergingOfIndexes().MergeFloor, MergeOnly: true}
	return c
}
