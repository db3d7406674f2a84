package upkeep

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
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
func noTable(rule *rule.Rule, names []string) string {
	text := fmt.Sprintf("the rule for %s matches no table", rule.Tables)
	folder := strings.TrimSuffix(rule.Tables, "/*") + "/"
	switch {
	case slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, folder) }):
		return text + "; for the tables in that folder and below, write " + folder + "**"
	case len(names) > 0:
		return text + "; the nearest name is " + safetext.Nearest(rule.Tables, names)
	}
	return text
}

// coverage collects which columns the tables of a rule have.
type coverage struct {
	found   map[string]bool // of those that the rule names
	columns map[string]bool // paths
}

func (c *coverage) add(rule *rule.Rule, d *lance.Dataset) {
	for _, x := range rule.Indexes {
		if _, err := d.Column(x.Column); lance.CodeOf(err) != lance.ColumnMissing {
			put(&c.found, x.Column, true)
		}
	}
	for _, f := range d.Fields {
		put(&c.columns, d.PathOf(f.ID), true)
	}
}

// gaps names the columns of a rule that none of its tables has.
func (c *coverage) gaps(rule *rule.Rule) (texts []string) {
	for _, x := range rule.Indexes {
		if !c.found[x.Column] && len(c.columns) > 0 {
			nearest := safetext.Nearest(x.Column, slices.Collect(maps.Keys(c.columns)))
			texts = append(texts, fmt.Sprintf("no table under the rule for %s has a column %q; the nearest name is %q", rule.Tables, x.Column, nearest))
		}
	}
	return texts
}

// gap is something that a rule asks for, and that is not there.
type gap struct {
	rule, folder, text string
	column             bool // else it is a table
}

// gaps says which rules ask for what is not there, and which tables are set aside, as far as the listings and polls know.
func (r *run) gaps() (warnings []gap, skipped []report.Skipped) {
	r.mu.Lock()
	defer r.mu.Unlock()
	count := map[*rule.Rule]int{}
	lacking := map[*rule.Rule]map[string]int{}
	for _, t := range r.tables {
		if t.absent {
			continue
		}
		count[t.Rule]++
		for _, column := range t.cache.lacks {
			counts := lacking[t.Rule]
			put(&counts, column, counts[column]+1)
			lacking[t.Rule] = counts
		}
	}
	pending := map[string]bool{}
	for folder, l := range r.listings {
		pending[folder.Catalog] = pending[folder.Catalog] || l.at.IsZero() || l.busy && !l.complete
		skipped = append(skipped, l.skipped...)
		if l.failure != "" {
			skipped = append(skipped, report.Skipped{Table: catalog.TableName(r.places.catalogs, folder.Locator), Locator: folder.Locator, Reason: "not all tables could be found: " + l.failure})
		}
	}
	for _, rule := range r.places.rules {
		folder := r.places.folder(rule).Locator
		see := "; see: lancemaster keep " + safetext.Quoted(rule.Tables) + " --dry-run"
		if count[rule] == 0 && !pending[r.places.folder(rule).Catalog] {
			warnings = append(warnings, gap{rule.Tables, folder, "the rule for " + rule.Tables + " applies to no table" + see, false})
		}
		for _, x := range rule.Indexes {
			if count[rule] > 0 && lacking[rule][x.Column] == count[rule] {
				warnings = append(warnings, gap{rule.Tables, folder, fmt.Sprintf("no table under the rule for %s has a column %q%s", rule.Tables, x.Column, see), true})
			}
		}
	}
	slices.SortFunc(skipped, func(a, b report.Skipped) int { return strings.Compare(a.Locator, b.Locator) })
	return warnings, slices.Compact(skipped[:min(len(skipped), mostWork)])
}

// lacks returns the columns that a rule names and a table does not have.
func lacks(rule *rule.Rule, d *lance.Dataset) (columns []string) {
	for _, x := range rule.Indexes {
		if _, err := d.Column(x.Column); lance.CodeOf(err) == lance.ColumnMissing && !slices.Contains(columns, x.Column) {
			columns = append(columns, x.Column)
		}
	}
	return columns
}
