package overview

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// gap is something that a rule asks for, and that is not there.
type gap struct {
	rule, folder string
	why          reason.Reason
	column       *report.UnknownColumn // nil: it is a table
}

// mostSkipped bounds the tables that a list names as set aside.
const mostSkipped = 1000

// gaps says which rules ask for what is not there, and which tables are set aside, as far as the listings and polls know.
func (o *Overview) gaps(snap *tracker.Snapshot) (warnings []gap, skipped []report.Skipped) {
	p := snap.Policy
	columns := coverages(snap)
	pending := map[string]bool{}
	for _, f := range o.discovery.Folders() {
		pending[f.Catalog] = pending[f.Catalog] || f.Pending
		skipped = append(skipped, f.Skipped...)
		if f.Failure.Code != "" {
			skipped = append(skipped, report.Skip(catalog.TableName(p.Catalogs, f.Locator), f.Locator, report.NotAllFound(f.Failure)))
		}
	}
	for _, rule := range p.Rules {
		folder := p.Folder(rule)
		if columns[rule] == nil && !rule.IsImplied() && !pending[folder.Catalog] {
			why := reason.RuleUnused.Withf("the rule for %s applies to no table", rule.Tables)
			remove := remedy.Run("unless you expect such a table, remove the rule with", remedy.Lancemaster("rule", "remove", rule.Tables))
			warnings = append(warnings, gap{rule.Tables, folder.Locator, why.Then(remove), nil})
		}
		for _, u := range columns[rule].Unknown(rule) {
			warnings = append(warnings, gap{rule.Tables, folder.Locator, u.InRule(rule), &u})
		}
	}
	slices.SortFunc(skipped, func(a, b report.Skipped) int { return strings.Compare(a.Locator, b.Locator) })
	return warnings, slices.CompactFunc(skipped[:min(len(skipped), mostSkipped)], func(a, b report.Skipped) bool { return a.Table == b.Table && a.Why.Code == b.Why.Code })
}

// coverages says which columns the tables of each rule have.
func coverages(snap *tracker.Snapshot) visit.Coverages {
	columns := visit.Coverages{}
	for _, t := range snap.Tables {
		columns.Add(t.Rule, snap.Policy.Rules, t.Cache.Mismatch)
	}
	for _, g := range snap.Idle.Groups {
		r := snap.Policy.Rule(g.Rule)
		if r == nil {
			continue
		}
		var has []string
		if len(g.Lacks()) > 0 {
			for _, t := range snap.Idle.FirstTables([]idle.Group{g}, idle.Lacking, 1) {
				has = t.Cache.Mismatch.Has
			}
		}
		columns.Of(r).AddMany(int(g.Tables), g.Lacks(), has)
	}
	return columns
}
