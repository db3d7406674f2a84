package upkeep

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Nobody polls a table that has no rule, or that rules skip. Its damage is reported until a job finds it whole, or it is deleted.

// damageOf says what jobs have found, or nothing. The status may be nil.
func damageOf(status *job.PlannerStatus) reason.Reason {
	return planner.KnownDamage(status, remedy.Table)
}

// symptomOf says what damage an earlier leader has seen by itself, or nothing.
func symptomOf(status *job.PlannerStatus) reason.Reason {
	if status.Integrity.Symptom == "" {
		return reason.Reason{}
	}
	return reason.TableDamaged.With(status.Integrity.Symptom)
}

// damagedAndUnpolled leaves out a table that no job can name any more, since nothing could end its alert.
func (r *run) damagedAndUnpolled(target job.Target, m *remembered) bool {
	reachable := target.Store == m.store && (target.Catalog != "" || r.places.settings.AnyAddress)
	return m.damage.Code != "" && r.tables[target.Locator] == nil && reachable
}

// lookForDamaged notes which of these tables are deleted. Of many, it looks for a random few.
func (r *run) lookForDamaged() {
	visits := map[*remembered]*visit{}
	r.mu.Lock()
	for locator, m := range r.remembered {
		target, rule := r.identify(locator, m)
		if r.damagedAndUnpolled(target, m) && !r.awaits(locator, m, rule) && len(visits) < mostUnwatched {
			visits[m] = r.newVisit(r.ctx, r.places, target, nil)
			visits[m].run = r
		}
	}
	r.mu.Unlock()
	for m, v := range visits {
		deleted, err := paid(v, v.deleted)
		if err != nil {
			continue
		}
		r.mu.Lock()
		m.missing = deleted
		r.mu.Unlock()
		if stored, err := r.cfg.State.TableRecord(v.target.TableKey()); deleted && err == nil {
			_ = r.noteGone(v.target.TableKey(), stored) // else the next round does
		}
	}
}

// deleted reports whether the table is gone, or a namespace has taken its name away. With an error, that is not known.
func (v *visit) deleted(ctx context.Context) (bool, error) {
	if v.target.Name != "" {
		found, err := v.cfg.Tables.Find(ctx, v.target.Name, "")
		if lance.Deleted(err) || err == nil && found.Locator != v.target.Locator {
			return true, nil
		}
		if lance.CodeOf(err) != "" {
			return false, err
		}
	}
	_, err := v.cfg.Tables.Examine(ctx, v.target)
	if lance.Deleted(err) || lance.CodeOf(err) == lance.ManifestDamaged {
		return lance.Deleted(err), nil
	}
	return false, err
}

// stillDamaged reports whether the status of a table has to stay, since it keeps an alert firing.
func (r *run) stillDamaged(key job.TableKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.remembered[key.Locator]
	if m == nil || m.store != key.Store || m.missing {
		return false
	}
	target, _ := r.identify(key.Locator, m)
	return r.damagedAndUnpolled(target, m)
}
