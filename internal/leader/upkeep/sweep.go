package upkeep

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

const (
	// sweepEvery is how often the journal is searched for the statuses of tables that are watched no more.
	sweepEvery = 24 * time.Hour
	// keepGone is how long such a status is kept, for a table that is created again.
	keepGone = 31 * 24 * time.Hour
	// sweepPage is how many statuses are read at once.
	sweepPage = 1000
)

// sweepDue reports whether to sweep now. That needs all tables to be known.
func (r *run) sweepDue(now time.Time) bool {
	if now.Before(r.sweepAt) {
		return false
	}
	for _, l := range r.listings {
		if !l.complete {
			return false
		}
	}
	r.sweepAt = now.Add(sweepEvery)
	return true
}

// sweep marks the statuses of tables that are gone or have no rule, and removes those that have been so for long.
func (r *run) sweep() {
	for after := (job.TableKey{}); r.ctx.Err() == nil; {
		page, err := r.cfg.State.TableRecordsAfter(after, sweepPage)
		for _, stored := range page {
			after = job.TableKey{Store: stored.Store, Locator: stored.Locator}
			if err == nil && stored.Status != nil && !r.watches(after) && !r.stillDamaged(after) && !r.stillMeasured(after, stored.Status) {
				err = r.noteGone(after, stored)
			}
		}
		if err != nil && r.ctx.Err() == nil {
			r.cfg.Logger.Warn("the statuses of removed tables were not swept; it is tried again tomorrow", "error", err.Error())
		}
		if err != nil || len(page) < sweepPage {
			return
		}
	}
}

func (r *run) watches(key job.TableKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tables[key.Locator] != nil && job.TargetIn(r.places.catalogs, key.Locator).TableKey() == key
}

// stillMeasured reports whether a status that is about to be forgotten tells of an index that is still there. A table under
// no rule keeps its measurements and its targets, at the cost of one reading a day.
func (r *run) stillMeasured(key job.TableKey, status *job.PlannerStatus) bool {
	measured := slices.ContainsFunc(status.Indexes, func(x job.IndexStatus) bool { return x.Quality.Newest() != nil })
	if !measured || status.GoneAt == 0 || r.cfg.Now().Sub(status.GoneAt.Time()) <= keepGone {
		return false
	}
	r.mu.Lock()
	v := r.newVisit(r.ctx, r.places, job.TargetIn(r.places.catalogs, key.Locator), nil)
	r.mu.Unlock()
	v.run = r
	d, err := paid(v, func(ctx context.Context) (*lance.Dataset, error) { return r.cfg.Tables.Examine(ctx, v.target) })
	if err != nil {
		return v.target.TableKey() == key && lance.CodeOf(err) != lance.DatasetMissing
	}
	return slices.ContainsFunc(planner.Qualities(nil, d, status), func(q planner.IndexQuality) bool { return q.Current != nil })
}

// noteGone tells the journal that a table is not there.
func (r *run) noteGone(key job.TableKey, stored *job.TableRecord) error {
	note, now := job.NoteTable{Gone: true}, r.cfg.Now()
	switch status, facts := stored.PlannerStatus(), stored.SafetyFacts(); {
	case status != nil && status.GoneAt == 0:
		note.Status = status.Clone()
		note.Status.GoneAt = times.MillisOf(now)
		note.Status.Next()
	case status != nil && now.Sub(status.GoneAt.Time()) > keepGone:
		note.Forget = true
	case len(facts.Creations) == 0:
		return nil
	}
	return r.note(key, note)
}
