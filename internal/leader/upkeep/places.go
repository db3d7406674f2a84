package upkeep

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// places are what says which tables there are, and how they are to be.
type places struct {
	rules         []*rule.Rule
	catalogs      []*catalog.Catalog
	settings      settings.Settings
	deletionPause job.DeletionPause
	holds         hold.List
}

func placesOf(l *job.Live) places {
	return places{l.Rules(), l.Catalogs(), l.Settings(), l.Cluster().DeletionPause, l.Cluster().Holds}
}

// ruled returns a table's name and the rule that counts for it, or nil. For the alias, see [discover.Table].
func (p places) ruled(locator, alias string) (target job.Target, name string, rule *rule.Rule) {
	target = job.TargetAs(p.catalogs, locator, alias)
	if name = target.FullName(p.catalogs); name != locator {
		rule = job.RuleOf(p.rules, p.catalogs, target)
	}
	return target, name, rule
}

// catalog returns an empty one if there is none of the name.
func (p places) catalog(name string) *catalog.Catalog {
	if i, found := slices.BinarySearchFunc(p.catalogs, name, func(c *catalog.Catalog, name string) int { return cmp.Compare(c.Name, name) }); found {
		return p.catalogs[i]
	}
	return &catalog.Catalog{}
}

// folder returns the place below which the tables of a rule are, or would be if namespaces were folders.
// Its locator is empty if the catalog has no root.
func (p places) folder(rule *rule.Rule) job.Target {
	name, rest, _ := strings.Cut(rule.Tables, "/")
	at, parts := p.catalog(name).Root, strings.Split(rest, "/")
	for n, part := range parts {
		if at == "" || strings.ContainsAny(part, `*?[\`) {
			break
		}
		if n == len(parts)-1 {
			part += lance.Suffix
		}
		at = uri.Below(at, part)
	}
	return job.Target{Catalog: name, Locator: at}
}

// folders are those of some rules, none inside another of its catalog.
func (p places) folders(rules []*rule.Rule) (outer []job.Target) {
	var list []job.Target
	for _, rule := range rules {
		if f := p.folder(rule); f.Locator != "" {
			list = append(list, f)
		}
	}
	slices.SortFunc(list, func(a, b job.Target) int {
		return cmp.Or(cmp.Compare(a.Catalog, b.Catalog), cmp.Compare(a.Locator+"/", b.Locator+"/"))
	})
	for _, f := range list {
		if n := len(outer); n == 0 || outer[n-1].Catalog != f.Catalog || !uri.Within(f.Locator, outer[n-1].Locator) {
			outer = append(outer, f)
		}
	}
	return outer
}

// changedSince returns the folders in which a table may have another catalog or rule than it had.
func (p places) changedSince(was places) (folders []string) {
	for _, pair := range [][2]places{{p, was}, {was, p}} {
		for _, c := range pair[0].catalogs {
			if pair[1].catalog(c.Name) != c {
				folders = append(folders, c.Root)
			}
		}
		for _, rule := range pair[0].rules {
			if !slices.Contains(pair[1].rules, rule) {
				folders = append(folders, pair[0].folder(rule).Locator)
			}
		}
	}
	slices.Sort(folders)
	return slices.DeleteFunc(slices.Compact(folders), func(f string) bool { return f == "" })
}

// plansAlike reports whether the settings and the deletion pause lead to the same plans as others.
func (p places) plansAlike(o places) bool {
	a, b := p.settings, o.settings
	return p.deletionPause.Active() == o.deletionPause.Active() &&
		a.UpkeepInterval == b.UpkeepInterval && a.MaxNumPartitions == b.MaxNumPartitions &&
		a.MaxNumSubVectors == b.MaxNumSubVectors && job.LeastRetention(a) == job.LeastRetention(b)
}
