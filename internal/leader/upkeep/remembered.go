package upkeep

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// A table that this leader has not read is reported as the journal remembers it. So no alert clears because a new leader
// cannot reach the store, or because a damaged table has no rule. No job ever follows from these entries.

// rememberPage is how many statuses are read at once, while the loop waits.
const rememberPage = 100

// remembered is what reports need of a table's status.
type remembered struct {
	store      string
	seen       job.LastSeen
	damage     string // that a verification has found
	symptom    string
	staleSince time.Time
	gone       bool // see job.PlannerStatus.GoneAt
	missing    bool // it was looked for, and is not there
}

// toRemember returns what the journal is to remember of a plan.
func (v *visit) toRemember(plan planner.Plan) (seen job.LastSeen) {
	if v.places.level < reason.Level {
		return seen
	}
	seen.Name = safetext.Cut(v.target.Name, safetext.MaxName)
	for _, x := range cmp.Or(plan.Status, &job.PlannerStatus{}).Indexes {
		if slices.Contains(plan.AppManaged, x.Name) && len(seen.AppManaged) < job.MaxAppManaged {
			seen.AppManaged = append(seen.AppManaged, x.Name)
		}
	}
	t := report.Table{Outlook: report.OutlookOf(plan)}
	for _, trouble := range t.Troubles(v.read) {
		if trouble.Condition == report.Attention {
			seen.Troubles = append(seen.Troubles, trouble.Code)
		}
	}
	slices.Sort(seen.Troubles)
	return seen
}

// remember takes in a table's status, which may be nil. The caller holds r.mu.
func (r *run) remember(key job.TableKey, status *job.PlannerStatus) {
	if status == nil {
		if old := r.remembered[key.Locator]; old != nil && old.store == key.Store {
			delete(r.remembered, key.Locator)
		}
		return
	}
	if job.TargetIn(r.places.catalogs, key.Locator).Store != key.Store { // its catalog points at another store now
		return
	}
	put(&r.remembered, key.Locator, &remembered{
		store: key.Store, seen: status.Seen, damage: damageOf(status), symptom: status.Integrity.Symptom,
		staleSince: report.StaleSince(status, status.Seen.AppManaged), gone: status.GoneAt != 0,
	})
}

func damageOf(status *job.PlannerStatus) string {
	if status == nil || status.Integrity.Last.Damage == nil {
		return ""
	}
	return status.Integrity.Last.Damage.Text
}

// statusChanged keeps the entries current, and adds one for a table that was found damaged.
func (r *run) statusChanged(c job.TableChange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if status := c.New.PlannerStatus(); r.remembered[c.Table.Locator] != nil || damageOf(status) != "" {
		r.remember(c.Table, status)
	}
}

// keepRemembered loads the entries, and then notices when the tables among them that nobody polls are deleted.
func (r *run) keepRemembered() {
	ticker := time.NewTicker(idle)
	defer ticker.Stop()
	for r.ctx.Err() == nil {
		if err := r.loadRemembered(); err != nil && r.ctx.Err() == nil {
			r.cfg.Logger.Warn("the statuses of tables could not be loaded; it is tried again", "error", err.Error())
		}
		for m, v := range r.damagedWithoutRule() {
			_, err := paid(v, func(ctx context.Context) (*lance.Dataset, error) { return r.cfg.Tables.Examine(ctx, v.target) })
			r.mu.Lock()
			m.missing = lance.CodeOf(err) == lance.DatasetMissing || m.missing && lance.CodeOf(err) == lance.Unreadable
			r.mu.Unlock()
		}
		select {
		case <-ticker.C:
		case <-r.ctx.Done():
		}
	}
}

// loadRemembered reads each page under the lock, so that no page overwrites a later change.
func (r *run) loadRemembered() (err error) {
	var after job.TableKey
	for err == nil && r.loading.Load() {
		var page []*job.TableRecord
		r.mu.Lock()
		page, err = r.cfg.State.TableRecordsAfter(after, rememberPage)
		for _, stored := range page {
			after = job.TableKey{Store: stored.Store, Locator: stored.Locator}
			r.remember(after, stored.Status)
		}
		r.mu.Unlock()
		err = cmp.Or(err, r.ctx.Err())
		r.loading.Store(err != nil || len(page) == rememberPage)
	}
	return err
}

// damagedWithoutRule returns a visit for some of these tables. It also drops the entries that are no longer needed.
func (r *run) damagedWithoutRule() (visits map[*remembered]*visit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for locator, m := range r.remembered {
		target, rule := r.identify(locator, m)
		switch {
		case m.damage == "" && !r.awaits(locator, m, rule):
			delete(r.remembered, locator)
		case m.damage != "" && rule == nil && r.reaches(target, m) && len(visits) < mostUnwatched:
			v := r.newVisit(r.ctx, r.places, target, nil)
			v.run = r
			put(&visits, m, v)
		}
	}
	return visits
}

func (r *run) identify(locator string, m *remembered) (job.Target, *rule.Rule) {
	target := job.TargetIn(r.places.catalogs, locator)
	target.Name = m.seen.Name
	return target, job.RuleOf(r.places.rules, r.places.catalogs, target)
}

// reaches reports whether a job could still name the table, and so repair it.
func (r *run) reaches(target job.Target, m *remembered) bool {
	return target.Store == m.store && (target.Catalog != "" || r.places.settings.AnyAddress)
}

// awaits reports whether a table under a rule may still be found, or has been found and not yet read.
func (r *run) awaits(locator string, m *remembered, rule *rule.Rule) bool {
	if t := r.tables[locator]; t != nil {
		return t.Polled.IsZero() && !t.absent
	}
	if rule == nil || m.gone {
		return false
	}
	own := r.places.folder(rule)
	for folder, l := range r.listings {
		if !l.succeeded && folder.Catalog == own.Catalog && uri.Within(own.Locator, folder.Locator) {
			return true
		}
	}
	return false
}

// unread yields the tables that are reported from the journal. The caller holds r.mu.
func (r *run) unread() iter.Seq[*report.Table] {
	return func(yield func(*report.Table) bool) {
		for locator, m := range r.remembered {
			target, rule := r.identify(locator, m)
			t := report.Table{Locator: locator, Name: target.FullName(r.places.catalogs), Rule: rule}
			if tracked := r.tables[locator]; tracked != nil {
				t = tracked.Table
			}
			switch {
			case r.awaits(locator, m, rule):
				t.Outlook.Blocked = cmp.Or(m.damage, m.symptom)
				t.Outlook.StaleSince = m.staleSince
				t.Remembered = m.seen.Troubles
			case t.Rule == nil && m.damage != "" && !m.missing && r.reaches(target, m):
				t.Outlook.Blocked = m.damage
			default:
				continue
			}
			if !yield(&t) {
				return
			}
		}
	}
}

// stillDamaged reports whether the status of a table under no rule has to stay, since it keeps an alert firing.
func (r *run) stillDamaged(key job.TableKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.remembered[key.Locator]
	if m == nil || m.store != key.Store || m.damage == "" || m.missing {
		return false
	}
	target, rule := r.identify(key.Locator, m)
	return rule == nil && r.reaches(target, m)
}
