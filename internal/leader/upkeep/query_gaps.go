package upkeep

import (
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// concerns reports whether one of some rules may be meant for what is set aside. The name of that is often not known: it
// may be a folder, or no longer registered. So a pattern for its catalog is enough.
func (p places) concerns(rules []*rule.Rule, f tables.Found) bool {
	return job.RuleOf(rules, p.catalogs, f.Target) != nil ||
		slices.ContainsFunc(rules, func(r *rule.Rule) bool { return r.Pattern() && strings.HasPrefix(r.Tables, f.Catalog+"/") })
}

// noTable says that a rule matches none, and which of the tables of its catalog it may mean.
func noTable(rule *rule.Rule, names []string) reason.Reason {
	why := reason.RuleUnused.Withf("the rule for %s matches no table", rule.Tables)
	folder := strings.TrimSuffix(rule.Tables, "/*") + "/"
	switch {
	case slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, folder) }):
		return why.Then(remedy.Do("for the tables in that folder and below, write " + folder + "**"))
	case len(names) > 0:
		return why.Then(remedy.Do("the nearest name is " + safetext.Nearest(rule.Tables, names)))
	}
	return why.Then(remedy.Step{}) // it may wait for the first one
}

// gap is something that a rule asks for, and that is not there.
type gap struct {
	rule, folder string
	why          reason.Reason
	column       *report.UnknownColumn // nil: it is a table
}

// gaps says which rules ask for what is not there, and which tables are set aside, as far as the listings and polls know.
func (r *run) gaps() (warnings []gap, skipped []report.Skipped) {
	r.mu.Lock()
	defer r.mu.Unlock()
	columns := r.coverages()
	pending := map[string]bool{}
	for folder, l := range r.listings {
		pending[folder.Catalog] = pending[folder.Catalog] || l.at.IsZero() || l.busy && !l.complete || l.failure.Code != "" && !l.empty
		skipped = append(skipped, l.skipped...)
		if l.failure.Code != "" {
			skipped = append(skipped, report.Skip(catalog.TableName(r.places.catalogs, folder.Locator), folder.Locator, report.NotAllFound(l.failure)))
		}
	}
	for _, rule := range r.places.rules {
		folder := r.places.folder(rule).Locator
		if columns[rule] == nil && !rule.IsImplied() && !pending[r.places.folder(rule).Catalog] {
			why := reason.RuleUnused.Withf("the rule for %s applies to no table", rule.Tables)
			see := remedy.Run("see", remedy.Lancemaster("keep", rule.Tables, "--dry-run"))
			warnings = append(warnings, gap{rule.Tables, folder, why.Then(see), nil})
		}
		for _, u := range columns[rule].unknown(rule) {
			warnings = append(warnings, gap{rule.Tables, folder, u.Why(), &u})
		}
	}
	slices.SortFunc(skipped, func(a, b report.Skipped) int { return strings.Compare(a.Locator, b.Locator) })
	return warnings, slices.CompactFunc(skipped[:min(len(skipped), mostWork)], func(a, b report.Skipped) bool { return a.Table == b.Table && a.Why.Code == b.Why.Code })
}

// coverages says which columns the tables of each rule have. The caller holds r.mu.
func (r *run) coverages() coverages {
	columns := coverages{}
	for _, t := range r.tables {
		if !t.absent {
			columns.add(t.Rule, r.places.rules, t.cache.mismatch)
		}
	}
	return columns
}

// emptyFolders returns those in a folder that were listed as tables, and have no manifest.
func (r *run) emptyFolders(folder string) (empty []report.Skipped) {
	r.mu.Lock()
	catalogs := r.places.catalogs
	missing := slices.Collect(maps.Keys(r.doubted))
	for _, t := range r.tables {
		if t.absent {
			missing = append(missing, t.Locator)
		}
	}
	r.mu.Unlock()
	slices.Sort(missing)
	for _, locator := range slices.Compact(missing) {
		if len(empty) < mostWork && uri.Within(locator, folder) && discover.IsEmptyFolder(locator) {
			empty = append(empty, report.Skip(catalog.TableName(catalogs, locator), locator, discover.EmptyFolderAdvice(locator)))
		}
	}
	return empty
}
