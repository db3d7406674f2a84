package upkeep

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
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
	if now.Before(r.sweepAt) || r.places.level < 2 {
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
		page, err := r.cfg.State.CaresAfter(after, sweepPage)
		for _, care := range page {
			after = job.TableKey{Store: care.Store, Locator: care.Locator}
			if err == nil && care.Status != nil && !r.watches(after) {
				err = r.noteGone(after, care)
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

// noteGone tells the journal that a table is not there.
func (r *run) noteGone(key job.TableKey, care *job.Care) error {
	note, now := job.NoteTable{Gone: true}, r.cfg.Now()
	switch status, facts := care.State(), care.Known(); {
	case status != nil && status.GoneAt == 0:
		note.Status = status.Clone()
		note.Status.GoneAt = job.MillisOf(now)
		note.Status.Next()
	case status != nil && now.Sub(status.GoneAt.Time()) > keepGone:
		note.Forget = true
	case facts.RetainedSince == 0 && len(facts.Creations) == 0:
		return nil
	}
	return r.note(key, note)
}
