package upkeep

import (
	"cmp"
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

func (t *table) details(now time.Time) report.Details {
	d := report.Details{Loss: t.lost(), Lacks: t.cache.lacks, Others: t.cache.others}
	switch {
	case t.pollAt.Equal(never): // it is being polled
		d.NextPoll = now
	case t.catalog != nil:
		d.NextPoll = times.Later(t.pollAt, now)
	}
	return d
}

func (t *table) view(stored *job.TableRecord, status *job.PlannerStatus, now time.Time, halted reason.Reason, notes ...reason.Reason) report.TableHealth {
	d := t.details(now)
	d.Record = stored
	d.Status = status
	d.Halted = halted
	d.Notes = notes
	return t.Health(d, now)
}

// Show reads a table now, under a rule or not, and says how it is.
func (s *Service) Show(ctx context.Context, found tables.Found) (report.TableHealth, error) {
	var p places
	var halted reason.Reason
	s.cfg.State.Read(func(l *job.Live) {
		p = placesOf(l)
		halted = s.halted(l)
	})
	found = found.Under(p.rules, p.catalogs)
	target := found.Target
	_, name, ru := p.ruled(found.Locator, found.Alias)
	if found.Aside.Code != "" {
		ru = nil
	}
	shown := table{Table: report.Table{Locator: target.Locator}}
	r := s.current()
	if r != nil {
		shown = r.copyOf(target.Locator)
	}
	v := s.newVisit(ctx, p, target, cmp.Or(ru, &rule.Rule{}))
	v.recall(&shown)
	plan, err := v.preview(true)
	if err != nil {
		return report.TableHealth{}, err
	}
	if ru == nil {
		plan.Tasks = nil
	}
	if r != nil {
		r.compare(v)
	}
	shown.Name = name
	shown.Rule = ru
	shown.cache = v.cache
	shown.Outlook = report.OutlookOf(plan)
	shown.Polled = v.read
	shown.Failed = reason.Reason{}
	shown.Unused = v.unused
	handles, unknown := s.openHandles(v)
	var skipped reason.Reason
	if found.Aside.Code != "" {
		skipped = reason.TableSkipped.With("rules leave it alone: " + found.Aside.Detail).Then(found.Aside.Step)
	}
	out := shown.view(v.input.Record, plan.Status, v.read, halted, unknown, skipped)
	out.Timeline = new(withBuilds(v.input.Record.RecordedTimeline().With(v.point(plan.Report)), plan.Status))
	out.Observed = shown.Observed() // with its history
	out.MemWAL = s.cfg.Tables.MemWAL(ctx, target, v.input.Manifest)
	out.Handles = handles
	return out, nil
}

// openHandles returns what cleanups keep for them, or nil. If that cannot be read, it says why.
func (s *Service) openHandles(v *visit) (_ *liveness.Handles, unknown reason.Reason) {
	if v.rule.FreshHandles {
		return nil, unknown
	}
	kept, err := paid(v, func(ctx context.Context) (liveness.Handles, error) { return s.cfg.Tables.OpenHandles(ctx, v.target) })
	if err != nil {
		return nil, reason.Unreadable.With("what is kept for open handles is not known: " + err.Error()).Then(remedy.Step{})
	}
	if kept.Bytes == 0 {
		return nil, unknown
	}
	return &kept, unknown
}

func (r *run) copyOf(locator string) table {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.tables[locator]; t != nil {
		return *t
	}
	return table{Table: report.Table{Locator: locator}}
}

// compare has the loop catch up with what a person was shown.
func (r *run) compare(v *visit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tables[v.target.Locator]
	if t == nil {
		return
	}
	lost := t.cache.Loss.String() != v.Loss.String()
	if lost || !t.cache.holdFiles.Equal(v.holdFiles) || t.cache.version != v.version || !t.cache.stored.Equal(v.stored) || t.Failed.Code != "" {
		t.events.suspect = t.events.suspect || lost
		r.refresh(t, v.began)
	}
}
