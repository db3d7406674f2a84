package preview

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// foresee reads the tables and adds what would be done as soon as work may begin.
func (d *Draft) foresee(ctx context.Context, found []tables.Found, out *report.Plan) visit.Coverages {
	p := d.after
	columns := visit.Coverages{}
	var mu sync.Mutex
	var reading errgroup.Group
	reading.SetLimit(atOnce)
	for _, f := range found {
		target, name, rule := p.Ruled(f.Locator, f.Alias)
		reading.Go(func() error {
			v := d.env.Begin(ctx, p, target, rule)
			v.CatchUp = d.catchUp
			v.Asked = d.Asked
			v.Tables = max(len(found), d.fleet)
			plan, err := v.Preview(len(found) <= fewTables && out.Sample == nil)
			if err == nil && d.Prune {
				plan.Tasks = append(plan.Tasks, d.drops(v, plan)...)
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				addTo(out, v, name, plan)
				columns.Add(rule, p.Rules, v.Mismatch)
			} else if lance.CodeOf(err) != lance.DatasetMissing {
				out.Failed = append(out.Failed, report.Unread(name, f.Locator, visit.Failure(err)))
			}
			return nil
		})
	}
	_ = reading.Wait() // each has its own error
	return columns
}

func addTo(p *report.Plan, v *visit.Visit, name string, plan planner.Plan) {
	p.Tables++
	if v.History.AutoCleanup && (!v.Rule.Allows(mutation.Cleanup) || v.Input.Manifest.Retention < v.Rule.Keeps()) {
		p.SelfCleaning = append(p.SelfCleaning, name)
	}
	if v.Mismatch.IgnoredFilters.Code != "" && len(p.IgnoredFilters) < mostWork {
		ignored := v.Mismatch.IgnoredFilters.As(reason.Warning).About(name)
		p.Notices = append(p.Notices, ignored)
		p.IgnoredFilters = append(p.IgnoredFilters, ignored.Line())
	}
	for _, warning := range plan.Warnings {
		if warning.Code == reason.RetentionOverruled && len(p.Warnings) < mostWarnings {
			warning.Detail = name + ": " + warning.Detail
			p.Warn(warning.Reason)
		}
	}
	for _, unknown := range planner.UnknownColumns(v.Rule.Tables, v.Input.Manifest, v.Rule.Learned) {
		if unknown.Detail = name + ": " + unknown.Detail; len(p.Warnings) < mostWarnings {
			p.Warn(unknown.Reason)
		}
	}
	if plan.Blocked.Code != "" {
		p.Blocked = append(p.Blocked, report.Unread(name, v.Target.Locator, plan.Blocked))
	}
	if plan.Indexable {
		p.AddUnindexed(name, v.Rule, plan.Report)
	}
	for _, c := range plan.Tasks {
		if c.Mutation == mutation.Cleanup && c.At.Time().Sub(v.ReadAt) <= cleanupsAhead {
			spec := job.Spec{Options: job.Options{OlderThan: c.Options.OlderThan, FreshHandles: v.Rule.FreshHandles}}
			p.Cleanups = append(p.Cleanups, report.PlannedCleanup{Table: name, Rule: v.Rule.Tables, Never: v.Rule.Never, At: c.At, Target: v.Target, Spec: spec})
		}
		if !c.At.Time().After(v.Rule.Opens(v.ReadAt)) {
			p.Work = append(p.Work, report.PlannedJob{Table: name, Locator: v.Target.Locator, Task: c})
		}
	}
}

// drops are the tasks that prune a table's indexes.
func (s *Previews) drops(v *visit.Visit, plan planner.Plan) (list []planner.Task) {
	target := v.Target
	s.env.State.Read(func(l *job.Live) {
		for _, name := range plan.Prunable {
			c := planner.Task{Mutation: mutation.Drop, Index: name, Text: "drop index " + name + ", which the rule does not name"}
			c.Warn(v.Input.Manifest)
			target.IndexName = name
			target.IndexKey = job.FenceName(c.Mutation, name)
			if refusal := transition.CheckFence(l, target); refusal != nil && l.Job(job.ID(refusal.Holder)).Creator != job.ActorSystem {
				c.Suspend(reason.OtherWorkFirst.With(refusal.Message)) // a drop on its way, mostly
			}
			c.RespectUndo(plan.Status)
			list = append(list, c)
		}
	})
	return list
}
