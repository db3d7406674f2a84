// Package policy says which tables are to be maintained, and how: the rules, catalogs, settings and holds in force.
package policy

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// Policy is an immutable view of one state of the journal.
type Policy struct {
	Rules         []*rule.Rule
	Catalogs      []*catalog.Catalog
	Settings      settings.Settings
	DeletionPause job.DeletionPause
	Holds         hold.List
	Level         int32
}

// Of returns the policy of a state.
func Of(l *job.Live) Policy {
	c := l.Cluster()
	return Policy{l.Rules(), l.Catalogs(), l.Settings(), c.DeletionPause, c.Holds, c.Level}
}

// Read returns the present one.
func Read(state interface{ Read(func(*job.Live)) }) (p Policy) {
	state.Read(func(l *job.Live) { p = Of(l) })
	return p
}

// Planning is what the plans of all tables depend on, beside their rules and catalogs.
type Planning struct {
	DeletionsPaused              bool
	Interval                     time.Duration
	LeastRetention               times.Duration
	MaxPartitions, MaxSubVectors int32
}

// Planning returns that of the policy.
func (p Policy) Planning() Planning {
	s := p.Settings
	return Planning{p.DeletionPause.Active(), s.UpkeepInterval, job.LeastRetention(s), s.MaxNumPartitions, s.MaxNumSubVectors}
}

// SamePlaces reports whether two policies have the same rules and catalogs.
func (p Policy) SamePlaces(o Policy) bool {
	return slices.Equal(p.Rules, o.Rules) && slices.Equal(p.Catalogs, o.Catalogs)
}

// Rule returns the one with a pattern, or nil.
func (p Policy) Rule(pattern string) *rule.Rule {
	if i := slices.IndexFunc(p.Rules, func(r *rule.Rule) bool { return r.Tables == pattern }); i >= 0 {
		return p.Rules[i]
	}
	return nil
}

// Ruled returns a table's name and the rule that counts for it, or nil. For the alias, see [discover.Table].
func (p Policy) Ruled(locator, alias string) (target job.Target, name string, rule *rule.Rule) {
	target = job.TargetAs(p.Catalogs, locator, alias)
	if name = target.FullName(p.Catalogs); name != locator {
		rule = job.RuleOf(p.Rules, p.Catalogs, target)
	}
	return target, name, rule
}

// Catalog returns an empty one if there is none of the name.
func (p Policy) Catalog(name string) *catalog.Catalog {
	if i, found := slices.BinarySearchFunc(p.Catalogs, name, func(c *catalog.Catalog, name string) int { return cmp.Compare(c.Name, name) }); found {
		return p.Catalogs[i]
	}
	return &catalog.Catalog{}
}

// Folder returns the place below which the tables of a rule are, or would be if namespaces were folders.
// Its locator is empty if the catalog has no root.
func (p Policy) Folder(rule *rule.Rule) job.Target {
	name, rest, _ := strings.Cut(rule.Tables, "/")
	at, parts := p.Catalog(name).Root, strings.Split(rest, "/")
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

// Folders are those of some rules, none inside another of its catalog.
func (p Policy) Folders(rules []*rule.Rule) (outer []job.Target) {
	var list []job.Target
	for _, rule := range rules {
		if f := p.Folder(rule); f.Locator != "" {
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

// ChangedSince returns the folders in which a table may have another catalog or rule than it had.
func (p Policy) ChangedSince(was Policy) (folders []string) {
	for _, pair := range [][2]Policy{{p, was}, {was, p}} {
		for _, c := range pair[0].Catalogs {
			if pair[1].Catalog(c.Name) != c {
				folders = append(folders, c.Root)
			}
		}
		for _, rule := range pair[0].Rules {
			if !slices.Contains(pair[1].Rules, rule) {
				folders = append(folders, pair[0].Folder(rule).Locator)
			}
		}
	}
	slices.Sort(folders)
	return slices.DeleteFunc(slices.Compact(folders), func(f string) bool { return f == "" })
}

// HoldsOn returns the journal's holds on a table.
func (p Policy) HoldsOn(t job.Target) hold.List {
	if len(p.Holds) == 0 {
		return nil
	}
	return p.Holds.On(job.PlacesOf(p.Catalogs, t.Locator, t.Name)...)
}

// Concerns reports whether one of some rules may be meant for what is set aside. The name of that is often not known: it
// may be a folder, or no longer registered. So a pattern for its catalog is enough.
func (p Policy) Concerns(rules []*rule.Rule, f tables.Found) bool {
	return job.RuleOf(rules, p.Catalogs, f.Target) != nil ||
		slices.ContainsFunc(rules, func(r *rule.Rule) bool { return r.Pattern() && strings.HasPrefix(r.Tables, f.Catalog+"/") })
}

// Listable reports whether a listing would find a table under a rule at a locator. It does not look behind links, where a
// table has another name, and perhaps another rule.
func (p Policy) Listable(locator string) bool {
	target, _, rule := p.Ruled(locator, "")
	root := p.Catalog(target.Catalog).Root
	below := strings.TrimPrefix(locator, root)
	if rule == nil || !strings.HasSuffix(locator, lance.Suffix) {
		return false
	}
	if !pace.Local(locator) {
		return true
	}
	top, _ := uri.LocalPath(root)
	top, _ = filepath.EvalSymlinks(top) // empty if it fails
	path, _ := uri.LocalPath(locator)
	path, err := filepath.EvalSymlinks(path)
	return err == nil && path == top+uri.UnescapePath(below)
}
