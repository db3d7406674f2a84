package tracker

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
)

// adopt applies changed rules, catalogs, settings and holds to the tables in memory that they are about. The others follow when
// their group is seen to be outdated, or a listing finds them under another rule.
func (k *Tracker) adopt(now time.Time) time.Time {
	was := k.policy
	p := policy.Read(k.env.State)
	k.policy = p
	if !k.env.OnDemand { // so that their tables can leave memory
		k.catchUps.expire(now)
	}
	k.loop.Budget.Set(p.Settings, k.count())
	if k.idle != nil {
		k.idle.Adopt(p, k.count())
		k.loader.Send()
	}
	if p.Settings != was.Settings {
		k.orderer.Send()
		k.retryRefused(now)
	}
	if p.Planning() != was.Planning() {
		for _, t := range k.tables {
			k.refresh(t, now)
		}
	}
	k.adoptHolds(was.Holds)
	if !p.SamePlaces(was) {
		for _, folder := range p.ChangedSince(was) {
			for _, t := range k.tablesIn(folder) {
				k.reassign(t, was, now)
			}
		}
	}
	if k.idle == nil && p.Level >= inventory.Level && !k.env.OnDemand {
		k.openInventory(now)
	}
	k.folders.Adopt(p, was)
	return background.Never
}

// retryRefused plans the tables again whose tasks need a person, who may just have changed the right setting.
func (k *Tracker) retryRefused(now time.Time) {
	if k.count() == 0 { // a term begins, and the settings are only new to this master
		return
	}
	k.env.SettingsChanged(now)
	for _, t := range k.tables {
		if slices.ContainsFunc(t.Outlook.Tasks, func(c planner.Task) bool { return c.State.NeedsPerson() }) {
			k.refresh(t, now)
		}
	}
}

// adoptHolds has the tables planned again at once whose holds have begun or ended.
func (k *Tracker) adoptHolds(was hold.List) {
	is := k.policy.Holds
	differing := func(from, other hold.List) hold.List {
		return slices.DeleteFunc(slices.Clone(from), func(h hold.Hold) bool { return slices.ContainsFunc(other, h.Equal) })
	}
	begun := differing(is, was)
	ended := differing(was, is)
	if len(begun)+len(ended) == 0 {
		return
	}
	for _, t := range k.tables {
		if !begun.On(t.Locator, t.Place()).Equal(ended.On(t.Locator, t.Place())) {
			k.hurry(t)
		}
	}
}

// tablesIn returns the tables in memory that are at or below a folder.
func (k *Tracker) tablesIn(folder string) (list []*table) {
	if t := k.tables[folder]; t != nil && k.byPlace[folder] == nil {
		return []*table{t}
	}
	for _, t := range k.tables {
		if t.In(folder) {
			list = append(list, t)
		}
	}
	return list
}

func (k *Tracker) reassign(t *table, was policy.Policy, now time.Time) {
	target, name, rule := k.policy.Ruled(t.Locator, t.Alias)
	switch {
	case rule == nil:
		k.drop(t)
	case rule != t.Rule || k.policy.Catalog(target.Catalog) != was.Catalog(t.catalog.name):
		k.track(t, target, name, rule)
		k.refresh(t, now)
	}
}
