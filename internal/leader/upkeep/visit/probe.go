package visit

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// Poll plans the table again if it has changed, or if its plan is outdated. Otherwise the plan is nil. For a table whose
// newest manifest is damaged, it returns both that error and a plan.
func (v *Visit) Poll() (*planner.Plan, error) {
	if !v.events.Outdated() && !v.expired() && (len(v.HoldFiles) == 0 || !v.readHoldFiles()) && (!v.pinsMatter() || !v.readPins()) {
		if changed, err := v.probe(); !changed || err != nil {
			return nil, err
		}
	}
	return v.reconcile()
}

// expired reports whether an unchanged table needs a new plan: a task has become due, the workers are others, it was not
// read for long, or did not open.
func (v *Visit) expired() bool {
	return v.Version == 0 || v.isDue(v.lastRead(), pace.Reading(v.local(), v.Tables)) || v.fleet.Differs(&v.Evidence) || v.auditDue(false) ||
		!NextTask(&v.before, v.ReadAt).After(v.Began)
}

// isDue reports whether something is to be done again that was last done at a time. If that is not known, the table's turn in
// the period decides.
func (v *Visit) isDue(last time.Time, period time.Duration) bool {
	if !last.IsZero() {
		return v.Began.Sub(last) >= period
	}
	return !v.polled.IsZero() && pace.HadTurn(v.Target.Locator, period, v.polled, v.Began)
}

// lastRead is zero for a table that has not been read since it was restored.
func (v *Visit) lastRead() time.Time {
	if v.restored {
		return time.Time{}
	}
	return v.ReadAt
}

func (v *Visit) local() bool { return pace.Local(v.Target.Locator) }

// NextTask is when the first task becomes due that was not at a time.
func NextTask(o *report.Outlook, after time.Time) time.Time {
	next := background.Never
	if o.VerifyAt.After(after) {
		next = o.VerifyAt
	}
	for _, c := range o.Tasks {
		if !c.State.Stopped() && !c.Due(after) {
			next = times.Earlier(next, c.At.Time())
		}
	}
	return next
}

// probe asks for the next version, and for the known one: a table that was created again has it no more, or a newer file
// of its name. Both requests together cost a sixth of a listing.
func (v *Visit) probe() (changed bool, err error) {
	next, err := v.written(v.Version + 1)
	if err != nil || !next.IsZero() {
		if next.After(v.ChangedAt) && v.ChangedAt.Equal(v.polled) {
			v.ChangedAt = times.Earlier(next, v.Began)
		}
		return true, err
	}
	known, err := v.written(v.Version)
	changed = known.IsZero() || !known.Equal(v.stored) && !known.Equal(v.probed)
	if err == nil {
		v.probed = known
	}
	return changed, err
}

func (v *Visit) written(version int64) (time.Time, error) {
	return paid(v, func(ctx context.Context) (time.Time, error) {
		return v.env.Tables.Written(ctx, v.Target, version, v.scheme)
	})
}
