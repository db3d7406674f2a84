package visit

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
)

const (
	// weighEvery is how often it is read what the holders of a busy table keep.
	weighEvery = 10 * time.Minute
	// unheldFor is how long it is taken for granted that a table has none, unless it is to be compacted. Merges are frequent,
	// and their worker reads the holders for itself.
	unheldFor = 6 * time.Hour
	// searchedFleet is up to how many tables a visit waits for a search for clones. A larger fleet has that of its cleanups.
	searchedFleet = 1000
)

// keptDue reports whether to read what tags, branches and clones keep. They come and go without a new version, so no poll
// shows them. A table without dead bytes and without a rewrite in its plan has nothing that they could change.
func (v *Visit) keptDue(plan planner.Plan) bool {
	afterJob := v.events.Ended >= ReshapingJob
	outdated := v.Version != v.weighedVersion && v.Began.Sub(v.weighed) >= weighEvery
	due := planner.Candidates(plan.Tasks, v.ReadAt)
	compacts := slices.ContainsFunc(due, func(c planner.Task) bool { return rewritesByChoice(c) && !c.Options.Routine.MergeOnly })
	switch {
	case v.weighed.Equal(v.Began):
		return false
	case !compacts && !v.Kept.Any() && v.Began.Sub(v.weighed) < unheldFor:
	case slices.ContainsFunc(due, rewritesByChoice):
		return true
	case v.Kept.Any() || slices.ContainsFunc(plan.Tasks, rewritesByChoice):
		if afterJob || outdated {
			return true
		}
	}
	return v.Audited.Equal(v.Began) && (v.Kept.Any() || v.unreclaimable > 0 || v.Loss.Unused+plan.Report.DeletedBytes > 0)
}

func rewritesByChoice(c planner.Task) bool {
	return c.Mutation == mutation.Compact && !c.Options.Erase || c.Options.Routine.MergeOnly
}

// weighKept returns the plan, made again if the holders matter to it. If they cannot be read, the last reading stands: a
// worker reads them for itself.
func (v *Visit) weighKept(plan planner.Plan) planner.Plan {
	if !v.keptDue(plan) {
		return plan
	}
	clones := v.clones(slices.ContainsFunc(plan.Tasks, rewritesByChoice))
	kept, err := paid(v, func(ctx context.Context) (liveness.Kept, error) { return v.env.Tables.Kept(ctx, v.Target, clones) })
	if err != nil {
		return plan
	}
	v.Kept = kept
	v.KeptRead = true
	v.weighed = v.Began
	v.weighedVersion = v.Version
	v.unreclaimable = kept.Unreclaimable(v.Input.Manifest)
	return v.plan()
}

// clones returns those of all tables. In an object store, only a rewrite is worth a search.
func (v *Visit) clones(forRewrite bool) []discover.Clone {
	switch {
	case v.env.Clones == nil:
		return nil
	case v.Tables > searchedFleet || !v.local() && !forRewrite:
		return v.env.Clones(v.ctx, v.Target, spare.LastSearch)
	}
	return v.env.Clones(v.ctx, v.Target, spare.RecentSearch)
}

// Breakdown says where the size of the table goes, or why that is not known. It names only the clones in a scope.
func (v *Visit) Breakdown(scope rule.Scope) (_ *liveness.Breakdown, unknown reason.Reason) {
	var clones []discover.Clone
	if v.env.Clones != nil {
		clones = v.env.Clones(v.ctx, v.Target, spare.NewSearch)
	}
	b, err := paid(v, func(ctx context.Context) (*liveness.Breakdown, error) {
		return v.env.Tables.BreakDown(ctx, v.Target, clones)
	})
	if err != nil {
		return nil, reason.Unreadable.With("what keeps its bytes is not known: " + err.Error()).Then(remedy.Step{})
	}
	for i, p := range b.Parts {
		if p.Kind != liveness.PartClone {
			continue
		}
		b.Parts[i].Name = ""
		if name := catalog.TableName(v.policy.Catalogs, p.Name); scope.Has(name) {
			b.Parts[i].Name = name
		}
	}
	return b, unknown
}
