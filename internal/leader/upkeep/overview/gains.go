package overview

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

const (
	// GainsPeriod is how far back the totals of all tables reach.
	GainsPeriod = 30 * 24 * time.Hour
	// Nobody polls a table under no rule, so it is read to see whether its measurements still hold. These bound that; beyond
	// them, and for a table that cannot be read, the journal is believed.
	mostUnwatched = 20
	unwatchedTime = 2 * time.Second
	// VerdictTTL is how long such a table is not read again, since pages ask for the status every few seconds.
	VerdictTTL = 5 * time.Minute
)

// Gains adds up the last GainsPeriod of the tables in a scope, under a rule or not. That reads each record that tells of a job,
// so for a large fleet it is done in the background, and may be some minutes old.
func (o *Overview) Gains(ctx context.Context, scope rule.Scope) (report.Gains, error) {
	tally := func(ctx context.Context) (report.Gains, error) { return o.tally(ctx, scope) }
	if o.term.Ended() {
		return tally(ctx)
	}
	o.mu.Lock()
	if o.gains[scope] == nil {
		o.gains[scope] = &memo[report.Gains]{}
	}
	shared := o.gains[scope]
	o.mu.Unlock()
	if o.env.OnDemand || o.tracker.Count() <= tracker.DefaultLimits.Quiet {
		return shared.get(ctx, o, tally)
	}
	gains, found := shared.latest(ctx, o, tally)
	gains.Pending = !found
	return gains, nil
}

func (o *Overview) tally(ctx context.Context, scope rule.Scope) (report.Gains, error) {
	var t report.Tally
	var unwatched []*job.TableRecord
	snap := o.tracker.Snapshot()
	p := policy.Read(o.env.State)
	since := times.MillisOf(snap.Now.Add(-GainsPeriod))
	err := o.env.State.EachTableWithJobs(ctx, func(c *job.TableRecord) error {
		known, isWatched := snap.Table(c.Locator)
		if !isWatched {
			known.Table = &visit.Table{Table: report.Table{Name: catalog.TableName(p.Catalogs, c.Locator)}}
		}
		if !scope.Has(known.Name) {
			return nil
		}
		t.AddRecord(known.Name, c, since)
		t.SetUse(c, o.observedOf(known.Table))
		for _, q := range known.Outlook.Quality {
			t.SetMetricSource(c.Locator, q.Index, q.MetricSource)
			if q.Empty {
				t.Forget(c.Locator, q.Index)
			}
		}
		if !isWatched && len(unwatched) < mostUnwatched && c.Status.IsMeasured() {
			unwatched = append(unwatched, c)
		}
		return nil
	})
	if err == nil {
		o.forgetOutdated(ctx, &t, p, unwatched)
	}
	return t.Gains(), err
}

// observedOf returns what was seen of a table, under a rule or not, or nil.
func (o *Overview) observedOf(t *visit.Table) *usage.Table {
	seen := t.Observed()
	if seen == nil {
		o.env.State.Read(func(l *job.Live) { seen = l.Observed().Of(t.Name) })
	}
	return seen
}

// gainsVerdict says which measurements of an unwatched table no longer hold.
type gainsVerdict struct {
	outdated []string // indexes
	revision int64    // of the status that has the measurements
	expires  time.Time
}

// forgetOutdated takes out the measurements of indexes that are gone, replaced or empty. It reads the tables that have no
// current verdict.
func (o *Overview) forgetOutdated(ctx context.Context, t *report.Tally, p policy.Policy, records []*job.TableRecord) {
	limited, cancel := context.WithTimeout(ctx, unwatchedTime)
	defer cancel()
	now := o.env.Now()
	cached := *cmp.Or(o.verdicts.Load(), &map[string]gainsVerdict{})
	verdicts := make([]gainsVerdict, len(records))
	var reading sync.WaitGroup
	for i, c := range records {
		if v := cached[c.Locator]; v.revision == c.Status.Rev() && now.Before(v.expires) {
			verdicts[i] = v
			continue
		}
		reading.Go(func() {
			verdicts[i] = gainsVerdict{outdated: o.outdated(limited, p, c), revision: c.Status.Rev(), expires: now.Add(VerdictTTL)}
		})
	}
	reading.Wait()
	current := map[string]gainsVerdict{}
	for i, c := range records {
		current[c.Locator] = verdicts[i]
		for _, index := range verdicts[i].outdated {
			t.Forget(c.Locator, index)
		}
	}
	if ctx.Err() == nil {
		o.verdicts.Store(&current)
	}
}

// outdated reads a table, and returns the indexes that no measurement describes.
func (o *Overview) outdated(ctx context.Context, p policy.Policy, c *job.TableRecord) (indexes []string) {
	target := job.TargetIn(p.Catalogs, c.Locator)
	if target.Store != c.Store { // the master has no way to it
		return nil
	}
	d, err := o.env.Tables.Examine(ctx, target)
	if err != nil {
		return nil
	}
	qualities := planner.Qualities(nil, d, c.Status)
	for _, x := range c.Status.Indexes {
		if planner.QualityOf(qualities, x.Name).Current == nil {
			indexes = append(indexes, x.Name)
		}
	}
	return indexes
}
