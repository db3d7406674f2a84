package upkeep

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// GainsPeriod is how far back the totals of all tables reach.
	GainsPeriod = 30 * 24 * time.Hour
	// Nobody polls a table under no rule, so it is read to see whether its measurements still hold. These bound that; beyond
	// them, and for a table that cannot be read, the journal is believed.
	mostUnwatched = 20
	unwatchedTime = 2 * time.Second
	// verdictTTL is how long such a table is not read again, since pages ask for the status every few seconds.
	verdictTTL = 5 * time.Minute
)

// Gains adds up the last GainsPeriod of the tables in a scope, under a rule or not.
func (s *Service) Gains(ctx context.Context, scope rule.Scope) (report.Gains, error) {
	tally := func(ctx context.Context) (report.Gains, error) { return s.tally(ctx, scope) }
	r := s.current()
	if r == nil {
		return tally(ctx)
	}
	r.mu.Lock()
	if r.gains[scope] == nil {
		put(&r.gains, scope, &memo[report.Gains]{})
	}
	shared := r.gains[scope]
	r.mu.Unlock()
	return shared.get(ctx, r, tally)
}

func (s *Service) tally(ctx context.Context, scope rule.Scope) (report.Gains, error) {
	var t report.Tally
	var p places
	var unwatched []*job.TableRecord
	s.cfg.State.Read(func(l *job.Live) { p = placesOf(l) })
	since := times.MillisOf(s.cfg.Now().Add(-GainsPeriod))
	for after := (job.TableKey{}); ; {
		page, err := s.cfg.State.TableRecordsAfter(after, sweepPage)
		for _, c := range page {
			after = job.TableKey{Store: c.Store, Locator: c.Locator}
			name, qualities := s.lastSeen(c.Locator)
			shown := cmp.Or(name, catalog.TableName(p.catalogs, c.Locator))
			if !scope.Has(shown) {
				continue
			}
			t.AddRecord(shown, c, since)
			t.SetUse(c, s.observedOf(c.Locator, shown))
			for _, q := range qualities {
				t.SetMetricSource(c.Locator, q.Index, q.MetricSource)
				if q.Empty {
					t.Forget(c.Locator, q.Index)
				}
			}
			if name == "" && len(unwatched) < mostUnwatched && isMeasured(c.Status) {
				unwatched = append(unwatched, c)
			}
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return t.Gains(), err
		}
		if len(page) < sweepPage {
			s.forgetOutdated(ctx, &t, p, unwatched)
			return t.Gains(), nil
		}
	}
}

// lastSeen returns the name of a watched table and the quality of its indexes, or nothing.
func (s *Service) lastSeen(locator string) (name string, _ []planner.IndexQuality) {
	r := s.current()
	if r == nil {
		return "", nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.tables[locator]; t != nil {
		return t.Name, t.Outlook.Quality
	}
	return "", nil
}

func isMeasured(status *job.PlannerStatus) bool {
	return status != nil && slices.ContainsFunc(status.Indexes, func(x job.IndexStatus) bool { return x.Quality.Newest() != nil })
}

// gainsVerdict says which measurements of an unwatched table no longer hold.
type gainsVerdict struct {
	outdated []string // indexes
	revision int64    // of the status that has the measurements
	expires  time.Time
}

// forgetOutdated takes out the measurements of indexes that are gone, replaced or empty. It reads the tables that have no
// current verdict.
func (s *Service) forgetOutdated(ctx context.Context, t *report.Tally, p places, records []*job.TableRecord) {
	limited, cancel := context.WithTimeout(ctx, unwatchedTime)
	defer cancel()
	now := s.cfg.Now()
	cached := *cmp.Or(s.verdicts.Load(), &map[string]gainsVerdict{})
	verdicts := make([]gainsVerdict, len(records))
	var reading sync.WaitGroup
	for i, c := range records {
		if v := cached[c.Locator]; v.revision == c.Status.Rev() && now.Before(v.expires) {
			verdicts[i] = v
			continue
		}
		reading.Go(func() {
			verdicts[i] = gainsVerdict{outdated: s.outdated(limited, p, c), revision: c.Status.Rev(), expires: now.Add(verdictTTL)}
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
		s.verdicts.Store(&current)
	}
}

// outdated reads a table, and returns the indexes that no measurement describes.
func (s *Service) outdated(ctx context.Context, p places, c *job.TableRecord) (indexes []string) {
	target := job.TargetIn(p.catalogs, c.Locator)
	if target.Store != c.Store { // the master has no way to it
		return nil
	}
	d, err := s.cfg.Tables.Examine(ctx, target)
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
