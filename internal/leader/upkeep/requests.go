package upkeep

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// meter counts the requests of one operation.
type meter struct{ atomic.Int64 }

// metered returns a context whose requests to object stores are counted.
func (r *run) metered(ctx context.Context, m *meter) context.Context {
	return objectstore.WithMeter(ctx, func(kind objectstore.Request) {
		m.Add(1)
		r.metrics.requests.Inc()
		r.metrics.storeRequests.WithLabelValues(string(kind)).Inc()
	})
}

// budgetTables is for how many tables the setting is meant. With more, the budget grows, or their lag could not be kept.
const budgetTables = 10_000

func (r *run) setBudget() {
	r.budget.SetLimit(rate.Limit(float64(r.places.settings.UpkeepRequests) * max(float64(len(r.tables))/budgetTables, 1)))
}

// turn waits until the budget allows a request. Local disks have none.
func (r *run) turn(locator string) error {
	if local(locator) {
		r.metrics.requests.Inc()
		return nil
	}
	return r.budget.Wait(r.ctx)
}

// shareListing lets the visit's further readings share one listing. That pays where several are certain to follow.
func (v *visit) shareListing() { v.ctx = tablefs.WithOneListing(v.ctx, v.target.Locator) }

// paid reads something of a table within the budget of requests. It waits for the first one only, since a reading has a time
// limit. Later readings make up for the others.
func paid[T any](v *visit, read func(context.Context) (T, error)) (none T, _ error) {
	if v.run == nil {
		return read(v.ctx)
	}
	var requests meter
	if v.forJob {
		return read(v.run.metered(v.ctx, &requests))
	}
	if err := v.run.turn(v.target.Locator); err != nil {
		return none, err
	}
	answer, err := read(v.run.metered(v.ctx, &requests))
	for range requests.Load() - 1 {
		v.run.budget.Reserve()
	}
	return answer, err
}

// estimate counts requests a day.
type estimate struct{ head, get, list, local float64 }

func daily(every time.Duration) float64 {
	return float64(24*time.Hour) / float64(max(every, time.Second))
}

// poll adds a table. Each poll is two HEAD requests. One that finds a change also reads the manifest: a LIST and a GET.
func (e *estimate) poll(t *table, s settings.Settings, tables int, now time.Time) {
	pace := t.pace(s, now)
	polls, reads := daily(pace), daily(readEvery)
	if t.local() {
		e.local += 2 * polls
		return
	}
	if now.Sub(t.cache.Written) < 2*pace {
		reads = polls + daily(min(s.UpkeepInterval, t.Rule.MaxLag()/2)) // and after each job
	}
	if t.cache.compacted && now.Sub(t.cache.Written) < 2*pace { // for late deletes: a LIST, and at least one new version
		reads *= 2
	}
	const auditLists = 4
	audits := daily(auditPause(tables))
	e.head, e.get, e.list = e.head+2*polls, e.get+reads+audits, e.list+reads+auditLists*audits
}

func (e *estimate) requests() report.Requests {
	usd := e.head*objectstore.Head.Price() + e.get*objectstore.Get.Price() + e.list*objectstore.List.Price()
	return report.Requests{Head: int64(e.head), Get: int64(e.get), List: int64(e.list), USD: float64(int64(usd*1e4)) / 1e4}
}
