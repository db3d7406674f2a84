package upkeep

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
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
	damage     reason.Reason // that a job has found
	symptom    reason.Reason
	staleSince time.Time
	gone       bool // see job.PlannerStatus.GoneAt
	missing    bool // it was looked for, and is not there
}

// toRemember returns what the journal is to remember of a plan.
func (v *visit) toRemember(plan planner.Plan) (seen job.LastSeen) {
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
	target := job.TargetIn(r.places.catalogs, key.Locator)
	if target.Store != key.Store { // its catalog points at another store now
		return
	}
	put(&r.remembered, key.Locator, &remembered{
		store: key.Store, seen: status.Seen, damage: damageOf(status), symptom: symptomOf(status),
		staleSince: report.StaleSince(status, status.Seen.AppManaged), gone: status.GoneAt != 0,
		missing: status.GoneAt > max(status.Integrity.Last.At, status.Integrity.Doubt.Since),
	})
	for folder := key.Locator; folder != ""; folder = folder[:max(strings.LastIndexByte(folder, '/'), 0)] {
		if l := r.listings[job.Target{Catalog: target.Catalog, Locator: folder}]; l != nil {
			l.hadTables = true
		}
	}
}

// statusChanged keeps the entries current, and adds one for a table that was found damaged.
func (r *run) statusChanged(c job.TableChange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if status := c.New.PlannerStatus(); r.remembered[c.Table.Locator] != nil || damageOf(status).Code != "" {
		r.remember(c.Table, status)
	}
}

// keepRemembered loads the entries, again when a catalog may point at another store, and drops those that are not needed.
func (r *run) keepRemembered() {
	ticker := time.NewTicker(r.idle)
	defer ticker.Stop()
	for loaded := false; r.ctx.Err() == nil; {
		loaded = loaded || r.loadRemembered()
		r.loading.Store(!loaded)
		r.dropRemembered()
		r.lookForDamaged()
		select {
		case <-r.reloader:
			loaded = false
		case <-ticker.C:
		case <-r.ctx.Done():
		}
	}
}

// loadRemembered reads each page under the lock, so that no page overwrites a later change.
func (r *run) loadRemembered() bool {
	for after := (job.TableKey{}); r.ctx.Err() == nil; {
		r.mu.Lock()
		page, err := r.cfg.State.TableRecordsAfter(after, rememberPage)
		for _, stored := range page {
			after = job.TableKey{Store: stored.Store, Locator: stored.Locator}
			r.remember(after, stored.Status)
		}
		r.mu.Unlock()
		if err != nil && r.ctx.Err() == nil {
			r.cfg.Logger.Warn("the statuses of tables could not be loaded; it is tried again", "error", err.Error())
		}
		if err != nil || len(page) < rememberPage {
			return err == nil
		}
	}
	return false
}

func (r *run) dropRemembered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.remembered, func(locator string, m *remembered) bool {
		_, rule := r.identify(locator, m)
		return m.damage.Code == "" && !r.awaits(locator, m, rule)
	})
}

func (r *run) identify(locator string, m *remembered) (job.Target, *rule.Rule) {
	target := job.TargetIn(r.places.catalogs, locator)
	target.Name = m.seen.Name
	return target, job.RuleOf(r.places.rules, r.places.catalogs, target)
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
				t.Outlook.Blocked = m.damage.Or(m.symptom)
				t.Outlook.StaleSince = m.staleSince
				t.Remembered = m.seen.Troubles
			case r.damagedAndUnpolled(target, m) && !m.missing:
				t.Rule = nil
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
