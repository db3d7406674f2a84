// Package visit reads one table and plans it. It finds out whether the table has changed, gathers the evidence that package
// planner needs, journals the transitions of its status, and submits its tasks.
package visit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// Visit is one reading of a table. It works on copies, so it needs no lock.
type Visit struct {
	Target job.Target
	Rule   *rule.Rule
	Began  time.Time
	// Tables is how many there are under rules. The more there are, the less often each is audited and sampled.
	Tables  int
	CatchUp time.Time // see planner.Evidence
	Asked   []rule.Asked
	Cache
	// Input is that of the last plan.
	Input planner.Input

	env    *Env
	loop   *Loop // nil: a person has asked, so nothing waits for the budget of requests
	ctx    context.Context
	policy policy.Policy
	fleet  workers.Fleet
	events Events
	forJob bool // it reads just before or after one, so the workers set the pace, and not the budget

	polled   time.Time
	before   report.Outlook
	wasDue   bool // a task has been waiting for its turn
	unused   int64
	revision int64 // of the status that the journal has

	unreclaimable int64 // see report.Table.Kept
}

// Begin begins a visit for a person.
func (e *Env) Begin(ctx context.Context, p policy.Policy, target job.Target, rule *rule.Rule) *Visit {
	return &Visit{env: e, ctx: ctx, Target: target, Rule: rule, policy: p, Began: e.Now()}
}

// Routine makes it one of the leader's own, which keeps to the budget and deals with what has happened to the table.
func (v *Visit) Routine(loop *Loop, fleet workers.Fleet, events Events) *Visit {
	v.loop = loop
	v.fleet = fleet
	v.events = events
	return v
}

// ForJob exempts the visit from the budget, as the workers set its pace.
func (v *Visit) ForJob() { v.forJob = true }

// Recall takes in what is known of the table.
func (v *Visit) Recall(t *Table) {
	v.Cache = t.Cache
	v.polled = t.Polled
	v.before = t.Outlook
	v.wasDue = !t.DueSince.IsZero()
	v.unused = t.Unused
	v.unreclaimable = t.Kept
}

// Update writes into a table what the visit has found. The plan is nil if the table has not changed.
func (v *Visit) Update(t *Table, plan *planner.Plan) {
	if plan == nil && v.ChangedAt.Equal(v.polled) {
		v.ChangedAt = v.Began
	}
	t.Cache = v.Cache
	t.Polled = v.Began
	t.Failed = reason.Reason{}
	t.Remembered = nil
	if v.Audited.Equal(v.Began) {
		t.Unused = v.unused
	}
	if v.weighed.Equal(v.Began) {
		t.Kept = v.unreclaimable
	}
	if plan != nil {
		t.Outlook = report.OutlookOf(*plan)
		t.Outlook.Revision = v.revision
	}
}

// UpdateUnopened is Update for a table whose newest manifest is damaged. Reports keep its last figures.
func (v *Visit) UpdateUnopened(t *Table, plan *planner.Plan) {
	t.Cache = v.Cache
	t.Outlook.Tasks = plan.Tasks
	t.Outlook.Holds = plan.Holds
	t.Outlook.VerifyAt = time.Time{}
	t.Outlook.Revision = v.revision
}

// shareListing lets the visit's further readings share one listing. That pays where several are certain to follow.
func (v *Visit) shareListing() { v.ctx = tablefs.WithOneListing(v.ctx, v.Target.Locator) }

// paid reads something of a table within the budget of requests. It waits for the first one only, since a reading has a time
// limit. Later readings make up for the others.
func paid[T any](v *Visit, read func(context.Context) (T, error)) (none T, _ error) {
	if v.loop == nil {
		return read(v.ctx)
	}
	budget := v.loop.Budget
	var requests atomic.Int64
	if v.forJob {
		return read(budget.Metered(v.ctx, &requests))
	}
	if err := budget.Wait(v.ctx, v.Target.Locator); err != nil {
		return none, err
	}
	answer, err := read(budget.Metered(v.ctx, &requests))
	budget.Charge(requests.Load() - 1)
	return answer, err
}

// Manifest reads the newest one, and nothing else.
func (v *Visit) Manifest() (*lance.Dataset, error) {
	return paid(v, func(ctx context.Context) (*lance.Dataset, error) { return v.env.Tables.Examine(ctx, v.Target) })
}

// Deleted reports whether the table is gone, or a namespace has taken its name away. With an error, that is not known.
func (v *Visit) Deleted() (bool, error) { return paid(v, v.deleted) }

func (v *Visit) deleted(ctx context.Context) (bool, error) {
	if v.Target.Name != "" {
		found, err := v.env.Tables.Find(ctx, v.Target.Name, "")
		if lance.Deleted(err) || err == nil && found.Locator != v.Target.Locator {
			return true, nil
		}
		if lance.CodeOf(err) != "" {
			return false, err
		}
	}
	_, err := v.env.Tables.Examine(ctx, v.Target)
	if lance.Deleted(err) || lance.CodeOf(err) == lance.ManifestDamaged {
		return lance.Deleted(err), nil
	}
	return false, err
}
