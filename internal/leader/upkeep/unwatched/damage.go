// Package unwatched looks after the statuses of tables that nobody polls, since they have no rule, are set aside or are gone.
// It reports their damage until a job finds them whole or they are deleted, and removes the statuses that are no longer needed.
package unwatched

import (
	"maps"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// mostLooks is how many of these tables are looked for in one round.
const mostLooks = 20

// Keeper looks after the statuses of one term.
type Keeper struct {
	env      *visit.Env
	loop     *visit.Loop
	term     *background.Group
	tracked  func(locators ...string) []bool
	allFound func() bool
	sweepAt  time.Time

	mu      sync.Mutex
	damaged map[job.TableKey]*damaged // also those that are tracked, since their rule may go
	loading bool
}

// damaged is a table in which a job has found damage. It is replaced, never changed.
type damaged struct {
	name    string // see job.LastSeen
	why     reason.Reason
	missing bool // it was looked for, and is not there
}

// New returns a keeper that is not started. tracked tells which tables are under a rule, and allFound whether the last
// listings have found all of those.
func New(env *visit.Env, loop *visit.Loop, term *background.Group, tracked func(...string) []bool, allFound func() bool) *Keeper {
	return &Keeper{
		env: env, loop: loop, term: term, tracked: tracked, allFound: allFound, sweepAt: env.Now().Add(time.Hour),
		damaged: map[job.TableKey]*damaged{}, loading: !env.OnDemand,
	}
}

// Start begins the work.
func (k *Keeper) Start() {
	k.term.Loop(nil, func() time.Time {
		if k.Loading() {
			k.load()
		}
		if !k.env.OnDemand {
			k.lookForDamaged()
		}
		if now := k.env.Now(); !now.Before(k.sweepAt) && k.allFound() {
			k.sweepAt = now.Add(sweepEvery)
			k.sweep()
		}
		return background.Never
	})
}

// Loading reports whether some damaged tables may not be known yet.
func (k *Keeper) Loading() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.loading
}

func (k *Keeper) load() {
	err := k.env.State.EachTableWithJobs(k.term.Context(), func(stored *job.TableRecord) error {
		key := job.TableKey{Store: stored.Store, Locator: stored.Locator}
		if damageOf(stored.Status).Code == "" {
			return nil
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		current, err := k.env.State.TableRecord(key) // under the lock, so that it overwrites no later change
		k.note(key, current.PlannerStatus())
		return err
	})
	if err != nil && !k.term.Ended() {
		k.env.Logger.Warn("the statuses of tables could not be loaded; it is tried again", "error", err.Error())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.loading = err != nil
}

// damageOf says what jobs have found, or nothing. The status may be nil.
func damageOf(status *job.PlannerStatus) reason.Reason {
	return planner.KnownDamage(status, remedy.Table)
}

// Applied takes in the records that this leader has changed.
func (k *Keeper) Applied(changes []job.TableChange) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range changes {
		k.note(c.Table, c.New.PlannerStatus())
	}
}

// note takes in a status, which may be nil. The caller holds the lock.
func (k *Keeper) note(key job.TableKey, status *job.PlannerStatus) {
	why := damageOf(status)
	if why.Code == "" {
		delete(k.damaged, key)
		return
	}
	missing := status.GoneAt > max(status.Integrity.Last.At, status.Integrity.Doubt.Since)
	k.damaged[key] = &damaged{name: status.Seen.Name, why: why, missing: missing}
}

// unpolled is a damaged table that nobody polls.
type unpolled struct {
	*damaged
	target job.Target
}

// unpolled leaves out a table that no job can name any more, since nothing could end its alert.
func (k *Keeper) unpolled(p policy.Policy) map[job.TableKey]unpolled {
	k.mu.Lock()
	all := maps.Clone(k.damaged)
	k.mu.Unlock()
	found := map[job.TableKey]unpolled{}
	for key, d := range all {
		target := job.TargetIn(p.Catalogs, key.Locator)
		target.Name = d.name
		if target.Store == key.Store && (target.Catalog != "" || p.Settings.AnyAddress) && !k.tracked(key.Locator)[0] {
			found[key] = unpolled{d, target}
		}
	}
	return found
}

// Damaged returns those tables as reports show them.
func (k *Keeper) Damaged(p policy.Policy) (tables []*report.Table) {
	for key, d := range k.unpolled(p) {
		if !d.missing {
			tables = append(tables, &report.Table{Locator: key.Locator, Name: d.target.FullName(p.Catalogs), Outlook: report.Outlook{Blocked: d.why}})
		}
	}
	return tables
}

// lookForDamaged notes which of these tables are deleted. Of many, it looks for a random few.
func (k *Keeper) lookForDamaged() {
	p := policy.Read(k.env.State)
	looks := 0
	for key, d := range k.unpolled(p) {
		if job.RuleOf(p.Rules, p.Catalogs, d.target) != nil && !k.allFound() { // its whole folder may be missing
			continue
		}
		if looks++; looks > mostLooks {
			return
		}
		deleted, err := k.visit(p, d.target).Deleted()
		if err != nil {
			continue
		}
		k.mu.Lock()
		if k.damaged[key] == d.damaged {
			k.damaged[key] = &damaged{name: d.name, why: d.why, missing: deleted}
		}
		k.mu.Unlock()
		if stored, err := k.env.State.TableRecord(key); deleted && err == nil {
			_ = k.env.NoteGone(k.term.Context(), key, stored) // else the next round does
		}
	}
}

func (k *Keeper) visit(p policy.Policy, target job.Target) *visit.Visit {
	return k.env.Begin(k.term.Context(), p, target, nil).Routine(k.loop, workers.Fleet{}, visit.Events{})
}
