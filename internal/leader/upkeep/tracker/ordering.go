package tracker

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/scheduler"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// offer hands the due tasks of a table to the scheduler, unless its plan is outdated.
func (k *Tracker) offer(t *table) {
	if t.events.Outdated() || !k.tracks(t) {
		return
	}
	if k.scheduler.Offer(&t.ticket, t.Table, k.target(t), k.env.Now()) {
		k.orderer.Send()
	}
}

// order submits what one pass of the scheduler has ordered.
func (k *Tracker) order(now time.Time) time.Time {
	if k.scheduler.Idle() {
		return background.Never
	}
	allowed := func(known *visit.Table) bool {
		if !k.env.OnDemand {
			return true
		}
		since, _ := k.catchUps.working(k.tables[known.Locator], now)
		return !since.IsZero()
	}
	var pass scheduler.Pass
	k.env.State.Read(func(l *job.Live) { pass = k.scheduler.Pass(l, now, allowed) })
	for _, locator := range pass.Outdated {
		k.refresh(k.tables[locator], now)
	}
	for _, order := range pass.Orders {
		t := k.tables[order.Locator]
		v := k.visit(t, workers.Fleet{})
		k.term.Go(func() { k.submitted(t, order.Task, v.Submit(order.Submission)) })
	}
	if len(pass.Orders) > 0 && k.count() > len(k.tables) { // there may be room for more that wait
		k.loader.Send()
	}
	return now.Add(scheduler.Retry)
}

func (k *Tracker) submitted(t *table, c planner.Task, v visit.Verdict) {
	k.mu.Lock()
	defer k.mu.Unlock()
	defer k.orderer.Send()
	pause := min(pace.SoonestPoll<<min(t.ticket.PutOff, 10), max(k.policy.Settings.UpkeepInterval, pace.SoonestPoll))
	k.scheduler.Submitted(&t.ticket, c, v)
	switch v {
	case visit.Admitted:
		k.offer(t)
	case visit.Outdated:
		k.hurry(t)
	case visit.Misplaced:
		k.folders.Doubt(t.Locator)
		k.folders.ListOnce(job.Target{Catalog: t.catalog.name, Locator: t.Locator})
		fallthrough
	case visit.Postponed:
		k.refresh(t, k.env.Now().Add(pause))
	}
}
