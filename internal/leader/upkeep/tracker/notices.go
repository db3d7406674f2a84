package tracker

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// maxAbsent bounds the tables that only a notice has named.
const maxAbsent = 10_000

// Changed has tables polled soon. However often they are written, there is time for jobs between two polls. It returns how
// many of them are under a rule. Where no poll would find the change in time, it returns once a new leader would know of it.
func (k *Tracker) Changed(ctx context.Context, locators []string) (ruled int, _ error) {
	noticed, unknown, p := k.noticeKnown(locators)
	unknown = slices.DeleteFunc(unknown, func(locator string) bool { return k.inTable(p, locator) })
	for _, locator := range unknown {
		c := catalog.Above(p.Catalogs, locator)
		hasRules := slices.ContainsFunc(p.Rules, func(rule *rule.Rule) bool { return strings.HasPrefix(rule.Tables, c.Name+"/") })
		if hasRules && !strings.HasSuffix(locator, lance.Suffix) { // only a listing tells its name
			k.folders.Noticed(job.Target{Catalog: c.Name, Locator: locator})
		}
	}
	unknown = slices.DeleteFunc(unknown, func(locator string) bool { return !p.Listable(locator) })
	noticed = append(noticed, k.noticeNew(unknown)...)
	isUnsaved := func() bool {
		return k.idle != nil && k.idle.SlowPolls() && slices.ContainsFunc(noticed, k.idle.IsPending)
	}
	k.mu.Lock()
	mustWait := isUnsaved()
	k.mu.Unlock()
	if !mustWait {
		return len(noticed), nil
	}
	return len(noticed), k.write(ctx, isUnsaved)
}

// noticeKnown returns the locators of the tables that it has found, and the given ones that it has not.
func (k *Tracker) noticeKnown(locators []string) (noticed, unknown []string, _ policy.Policy) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, locator := range locators {
		t := cmp.Or(k.find(locator), k.byPlace[locator])
		if t == nil {
			t = k.findByName(catalog.TableName(k.policy.Catalogs, locator))
		}
		if t == nil || t.Locator != locator && t.Place() != locator {
			unknown = append(unknown, locator)
			continue
		}
		k.notice(t)
		noticed = append(noticed, t.Locator)
	}
	return noticed, unknown, k.policy
}

func (k *Tracker) noticeNew(locators []string) (noticed []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, locator := range locators {
		t := k.find(locator) // a listing may just have found it
		if t == nil && k.absent < maxAbsent {
			if t = k.admit(locator, "", k.env.Now()); t != nil {
				k.setAbsent(t, true)
			}
		}
		if t != nil {
			k.notice(t)
			noticed = append(noticed, locator)
		}
	}
	return noticed
}

func (k *Tracker) notice(t *table) {
	now := k.env.Now()
	t.active = now
	k.markChanged(t, now)
	k.promote(t)
	k.pollBy(t, times.Later(now, t.Polled.Add(pace.SoonestPoll)))
}

// inTable reports whether a dataset is in no catalog, or is a part of something else: a branch, a worker's scratch table, a
// namespace's registry. Its commits cause notices, too.
func (k *Tracker) inTable(p policy.Policy, locator string) bool {
	c := catalog.Above(p.Catalogs, locator)
	if c == nil {
		return true
	}
	at := c.Root
	for _, name := range strings.Split(strings.TrimPrefix(locator, c.Root), "/")[1:] {
		if at != c.Root && (strings.HasSuffix(at, lance.Suffix) || k.Tracked(at)[0]) || slices.Contains(ownFolders, name) {
			return true
		}
		at += "/" + name
	}
	return false
}

// ownFolders are those in which Lance or a worker has datasets of its own.
var ownFolders = []string{"__manifest", "tree", "_indices", "_lancemaster_probe"}

// Reported takes in a report of learn, which the journal may not have. It says whether the table is in memory.
func (k *Tracker) Reported(locator string, seen usage.Report, saved bool) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	t := k.tables[locator]
	if t != nil {
		t.update(func(known *visit.Table) { known.NoteReport(seen, saved) })
	}
	return t != nil
}

// Shown has the loop catch up with what a person was shown of a table, if that differs from what was known before.
func (k *Tracker) Shown(before *visit.Table, v *visit.Visit) {
	lost := before.Cache.Loss.String() != v.Loss.String()
	if !lost && before.Cache.HoldFiles.Equal(v.HoldFiles) && before.Cache.SameVersion(&v.Cache) && before.Failed.Code == "" {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if t := k.find(v.Target.Locator); t != nil {
		t.events.Suspect = t.events.Suspect || lost
		k.promote(t)
		k.refresh(t, v.Began)
	}
}
