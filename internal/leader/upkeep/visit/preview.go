package visit

import (
	"cmp"
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// Preview plans a table for a person, and stores nothing. If it is thorough, it also asks admission about each task that is
// due: some refusals depend on other tables and on the cluster.
func (v *Visit) Preview(thorough bool) (planner.Plan, error) {
	v.env.State.Read(func(l *job.Live) { v.fleet = workers.Count(l, v.env.Heartbeats, v.Began) })
	v.shareListing()
	err := v.open()
	if lance.CodeOf(err) == lance.ManifestDamaged {
		return planner.Plan{}, withCure(err, v.planUnopened(err))
	}
	if err == nil {
		err = v.inspect(thorough, thorough)
	}
	if err != nil {
		return planner.Plan{}, err
	}
	plan := v.weighKept(v.planUnderHolds(v.plan))
	for i, c := range plan.Tasks {
		plan.Tasks[i].Warn(v.Input.Manifest)
		if !thorough || v.Rule.Tables == "" || !c.Due(v.Rule.Opens(v.ReadAt)) {
			continue
		}
		s := c.Submission(v.Target, v.Rule)
		s.DryRun = true
		s.OldestReader = cmp.Or(plan.OldestReader, readers.CurrentLance)
		_, err := v.env.Submit(v.ctx, s)
		if refusal, refused := refuse.As(err); refused && !passing(refusal) && !overtaken(refusal) {
			plan.Tasks[i].Escalate(reason.Of(refusal).For(v.Input.Table))
		}
	}
	return plan, nil
}

// Glance plans a table for a list, with as few requests as that takes.
func (v *Visit) Glance() (planner.Plan, error) {
	if err := cmp.Or(v.ctx.Err(), v.open()); err != nil {
		return planner.Plan{}, err
	}
	if v.local() {
		_ = v.inspect(true, false) // the list does without it
		return v.weighKept(v.plan()), nil
	}
	return v.plan(), nil
}

// Timeline returns that of the table, with the present as its last point.
func (v *Visit) Timeline(plan planner.Plan) job.Timeline {
	return withBuilds(v.Input.Record.RecordedTimeline().With(v.point(plan.Report)), plan.Status)
}

// OpenHandles returns what cleanups keep for them, or nil. If that cannot be read, it says why.
func (v *Visit) OpenHandles() (_ *liveness.Handles, unknown reason.Reason) {
	if v.Rule.FreshHandles {
		return nil, unknown
	}
	kept, err := paid(v, func(ctx context.Context) (liveness.Handles, error) { return v.env.Tables.OpenHandles(ctx, v.Target) })
	if err != nil {
		return nil, reason.Unreadable.With("what is kept for open handles is not known: " + err.Error()).Then(remedy.Step{})
	}
	if kept.Bytes == 0 {
		return nil, unknown
	}
	return &kept, unknown
}
