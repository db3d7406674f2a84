package overview

import (
	"cmp"
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// Show reads a table now, under a rule or not, and says how it is.
func (o *Overview) Show(ctx context.Context, found tables.Found) (report.TableHealth, error) {
	return o.show(ctx, found, nil)
}

// ShowWithSpace also says where the table's size goes, which takes a listing of all its files. It names the clones in a scope.
func (o *Overview) ShowWithSpace(ctx context.Context, found tables.Found, scope rule.Scope) (report.TableHealth, error) {
	return o.show(ctx, found, &scope)
}

func (o *Overview) show(ctx context.Context, found tables.Found, spaceFor *rule.Scope) (report.TableHealth, error) {
	var p policy.Policy
	var halted reason.Reason
	o.env.State.Read(func(l *job.Live) {
		p = policy.Of(l)
		halted = workers.Halted(l, o.env.Heartbeats)
	})
	found = found.Under(p.Rules, p.Catalogs)
	_, name, ru := p.Ruled(found.Locator, found.Alias)
	if found.Aside.Code != "" {
		ru = nil
	}
	known, isKnown := o.tracker.Table(found.Locator)
	shown := visit.Table{Table: report.Table{Locator: found.Locator}}
	if isKnown {
		shown = *known.Table
	}
	v := o.env.Begin(ctx, p, found.Target, cmp.Or(ru, &rule.Rule{}))
	v.Recall(&shown)
	v.Tables = o.tracker.Count()
	plan, err := v.Preview(true)
	if err != nil {
		return report.TableHealth{}, err
	}
	if ru == nil {
		plan.Tasks = nil
	}
	var nextPoll time.Time
	if isKnown {
		o.tracker.Shown(known.Table, v)
		nextPoll = times.Later(known.NextPoll, v.ReadAt)
	}
	shown.Name = name
	shown.Rule = ru
	v.Update(&shown, &plan)
	d := shown.Details(nextPoll)
	d.Record = v.Input.Record
	d.Status = plan.Status
	d.Halted = halted
	handles, unknown := v.OpenHandles()
	d.Notes = []reason.Reason{unknown}
	if spaceFor != nil {
		d.Space, unknown = v.Breakdown(*spaceFor)
		d.Notes = append(d.Notes, unknown)
	}
	if found.Aside.Code != "" {
		d.Notes = append(d.Notes, reason.TableSkipped.With("rules leave it alone: "+found.Aside.Detail).Then(found.Aside.Step))
	}
	out := shown.Health(d, v.ReadAt)
	out.Timeline = new(v.Timeline(plan))
	out.Observed = shown.Observed() // with its history
	out.MemWAL = o.env.Tables.MemWAL(ctx, found.Target, v.Input.Manifest)
	out.Handles = handles
	return out, nil
}
