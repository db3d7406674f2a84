package unwatched

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

const (
	// sweepEvery is how often the journal is searched for the statuses of tables that are watched no more.
	sweepEvery = 24 * time.Hour
	// sweepPage is how many statuses are read at once.
	sweepPage = 200
)

// sweep marks the statuses of tables that are gone or have no rule, and removes those that have been so for long. That needs
// all tables to be known.
func (k *Keeper) sweep() {
	damaged := k.unpolled(policy.Read(k.env.State))
	for after := (job.TableKey{}); !k.term.Ended(); {
		page, err := k.env.State.TableRecordsAfter(after, sweepPage)
		locators := make([]string, len(page))
		for i, stored := range page {
			locators[i] = stored.Locator
		}
		p := policy.Read(k.env.State)
		for i, tracked := range k.tracked(locators...) {
			stored := page[i]
			after = job.TableKey{Store: stored.Store, Locator: stored.Locator}
			isWatched := tracked && job.TargetIn(p.Catalogs, after.Locator).TableKey() == after
			d, isDamaged := damaged[after] // its status keeps an alert firing
			if err == nil && stored.Status != nil && !isWatched && (!isDamaged || d.missing) && !k.stillMeasured(p, after, stored.Status) {
				err = k.env.NoteGone(k.term.Context(), after, stored)
			}
		}
		if err != nil && !k.term.Ended() {
			k.env.Logger.Warn("the statuses of removed tables were not swept; it is tried again tomorrow", "error", err.Error())
		}
		if err != nil || len(page) < sweepPage {
			return
		}
	}
}

// stillMeasured reports whether a status that is about to be forgotten tells of an index that is still there. A table under
// no rule keeps its measurements and its targets, at the cost of one reading a day.
func (k *Keeper) stillMeasured(p policy.Policy, key job.TableKey, status *job.PlannerStatus) bool {
	if !status.IsMeasured() || status.GoneAt == 0 || k.env.Now().Sub(status.GoneAt.Time()) <= visit.KeepGone {
		return false
	}
	target := job.TargetIn(p.Catalogs, key.Locator)
	d, err := k.visit(p, target).Manifest()
	if err != nil {
		return target.TableKey() == key && lance.CodeOf(err) != lance.DatasetMissing
	}
	return slices.ContainsFunc(planner.Qualities(nil, d, status), func(q planner.IndexQuality) bool { return q.Current != nil })
}
