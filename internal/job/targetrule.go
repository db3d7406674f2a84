package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// RuleOf returns the rule that counts for a table, or nil. One that a namespace has named also goes by its folder's name,
// if that ends in .lance: LanceDB opens it by either.
func RuleOf(rules []*rule.Rule, all []*catalog.Catalog, t Target) *rule.Rule {
	r := rule.For(rules, t.FullName(all))
	if t.Name == "" || !strings.HasSuffix(t.Locator, uri.DatasetSuffix) {
		return r
	}
	other := rule.For(rules, catalog.TableName(all, t.Locator))
	if r != nil && other != nil && r.Pattern() && rule.MoreSpecific(other.Tables, r.Tables) {
		return other
	}
	return cmp.Or(r, other)
}

// UsageOf returns what was seen of a table, or nil.
func UsageOf(observed usage.Tables, all []*catalog.Catalog, t Target) *usage.Table {
	if len(observed) == 0 {
		return nil
	}
	return observed.Of(t.FullName(all))
}

// Unprotected says which protection a table would lose under its rule, and which rule has that; or nothing. It looks at the
// rules for other names of the table, and at all of its catalog if its name is uncertain. A wider rule for the same name
// does not count: somebody has overridden that one. A rule for this very name overrides all.
func Unprotected(rules []*rule.Rule, all []*catalog.Catalog, t Target, otherNames []string, uncertain bool) string {
	r := RuleOf(rules, all, t)
	name := t.FullName(all)
	if oneName := len(otherNames) == 0 && t.Name == ""; r == nil || !uncertain && (oneName || r.Tables == name) {
		return ""
	}
	names := append([]string{name}, otherNames...)
	if t.Name != "" && strings.HasSuffix(t.Locator, uri.DatasetSuffix) {
		names = append(names, catalog.TableName(all, t.Locator))
	}
	var meant []*rule.Rule
	for _, n := range names {
		meant = append(meant, rule.For(rules, n))
	}
	for _, other := range rules {
		overridden := rule.MoreSpecific(r.Tables, other.Tables) && slices.ContainsFunc(names, func(n string) bool { return r.Fits(n) && other.Fits(n) })
		if lost := r.Lacks(other); len(lost) > 0 && !overridden && (slices.Contains(meant, other) || uncertain && strings.HasPrefix(other.Tables, t.Catalog+"/")) {
			return fmt.Sprintf("the rule for %s may be meant for it, and that for %s lacks its protection %q", other.Tables, r.Tables, lost[0])
		}
	}
	return ""
}

// ProtectingRule returns the rule whose protections a table is taken to have, or nil. A catalog inside another one renames
// its tables, so that the outer rules no longer fit; what they forbid is still meant.
func ProtectingRule(rules []*rule.Rule, catalogs []*catalog.Catalog, locator, alias string) *rule.Rule {
	for {
		inner := catalog.Owner(catalogs, locator, alias)
		if inner == nil {
			return nil
		}
		if rule := RuleOf(rules, catalogs, TargetAs(catalogs, locator, alias)); rule != nil {
			return rule
		}
		catalogs = slices.DeleteFunc(slices.Clone(catalogs), func(c *catalog.Catalog) bool { return c == inner })
	}
}

// FreshHandles reports whether a cleanup may remove the last version that an application wrote: its request says so, or the
// rule that its table has now. A job goes no further than its mandate, or nothing would stop it when the rule changes back.
func FreshHandles(l *Live, r *Record) bool {
	rule := RuleOf(l.Rules(), l.Catalogs(), r.Target)
	mandated := r.Spec.Mandate == nil || r.Spec.Mandate.Rule.FreshHandles
	return r.Spec.FreshHandles || mandated && rule != nil && rule.FreshHandles
}
