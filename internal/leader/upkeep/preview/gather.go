package preview

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
)

const (
	// A fleet of more than manyTables is a large one. An ordinary plan reads sampled of its tables.
	manyTables, sampled = 1000, 100
	// mostConfirmed is how many tables are read for a confirmation, whose answer must come within minutes.
	mostConfirmed = 20_000
)

// enough says where a listing ends: once so many tables have the given rules, or so many were listed in all.
type enough struct{ ruled, listed int }

var (
	firstPage    = enough{1, 1}
	forSample    = enough{sampled, mostConfirmed}
	forConfirmed = enough{mostConfirmed, 25 * mostConfirmed}
	allPages     = enough{math.MaxInt, math.MaxInt}
)

// gathered is the tables under some rules.
type gathered struct {
	tables []tables.Found
	// unlisted are the folders of which some pages were not listed.
	unlisted []string
}

// gather lists the tables under some rules, and says what else it finds, or fails to. Once it has enough, it follows no further
// page.
func (s *Previews) gather(ctx context.Context, p policy.Policy, given []*rule.Rule, most enough, out *report.Plan) (g gathered) {
	unmatched := slices.Clone(given)
	goesOn := func(page []tables.Found) bool {
		most.listed -= len(page)
		for _, f := range page {
			if _, _, rule := p.Ruled(f.Locator, f.Alias); slices.Contains(given, rule) {
				most.ruled--
			}
		}
		return most.listed > 0 && most.ruled > 0
	}
	for _, place := range p.Folders(given) {
		below, left, err := s.list(ctx, place, goesOn)
		g.unlisted = append(g.unlisted, left...)
		if err != nil && (lance.CodeOf(err) != lance.DatasetMissing || place.Locator == p.Catalog(place.Catalog).Root) {
			out.Failed = append(out.Failed, report.Unread(place.Locator, "", report.ReasonOf(err)))
			unmatched = slices.DeleteFunc(unmatched, func(r *rule.Rule) bool { return p.Folder(r).Catalog == place.Catalog })
		}
		for _, f := range below {
			if f.Catalog != place.Catalog {
				continue
			}
			f = f.Under(p.Rules, p.Catalogs)
			switch _, _, rule := p.Ruled(f.Locator, f.Alias); {
			case f.Aside.Code != "":
				if p.Concerns(given, f) && len(out.Skipped) < mostWork {
					out.Skipped = append(out.Skipped, report.SkippedOf(p.Catalogs, f))
				}
				continue
			case slices.Contains(given, rule):
				g.tables = append(g.tables, f)
			case job.RuleOf(given, p.Catalogs, f.Target) != nil:
				out.Others++
			}
			unmatched = slices.DeleteFunc(unmatched, func(r *rule.Rule) bool { return job.RuleOf([]*rule.Rule{r}, p.Catalogs, f.Target) != nil })
		}
	}
	if len(g.unlisted) > 0 { // the tables of any rule may be among those
		return g
	}
	names := map[string][]string{} // by catalog
	for _, rule := range unmatched {
		c := p.Catalog(p.Folder(rule).Catalog)
		if _, listed := names[c.Name]; !listed {
			names[c.Name] = s.namesIn(ctx, p, c)
		}
		out.Warn(noTable(rule, names[c.Name]))
	}
	return g
}

// list returns the tables in a folder, and the folders whose further pages it has left out because it had enough.
func (s *Previews) list(ctx context.Context, folder job.Target, goesOn func(page []tables.Found) bool) (found []tables.Found, unlisted []string, err error) {
	var mu sync.Mutex
	pages := []inventory.Page{{Folder: folder.Locator}}
	var isLarge atomic.Bool
	thorough := discover.Thorough()
	for len(pages) > 0 {
		page := pages[0]
		pages = pages[1:]
		effort := discover.Effort{
			Trust: func(locator string) bool { return isLarge.Load() || thorough.Trust(locator) },
			From:  page.From,
			Later: func(folder, from string) {
				mu.Lock()
				defer mu.Unlock()
				pages = append(pages, inventory.Page{Folder: folder, From: from})
				isLarge.Store(true)
			},
		}
		more, failure := s.env.Tables.List(ctx, job.Target{Catalog: folder.Catalog, Locator: page.Folder}, effort)
		found = append(found, more...)
		err = cmp.Or(err, failure)
		if !goesOn(more) {
			break
		}
	}
	for _, page := range pages {
		unlisted = append(unlisted, page.Folder)
	}
	return found, unlisted, err
}

// sample returns some tables, evenly spread over their order.
func sample(all []tables.Found) []tables.Found {
	if len(all) <= sampled {
		return all
	}
	some := make([]tables.Found, sampled)
	for i := range some {
		some[i] = all[i*len(all)/sampled]
	}
	return some
}

// namesIn returns those of a catalog's tables, as far as they can be found cheaply.
func (s *Previews) namesIn(ctx context.Context, p policy.Policy, c *catalog.Catalog) (names []string) {
	effort := discover.Effort{Trust: func(at string) bool { return !pace.Local(at) }, Later: func(string, string) {}}
	all, _ := s.env.Tables.List(ctx, job.Target{Catalog: c.Name, Locator: c.Root}, effort)
	for _, f := range all {
		if f.Aside.Code == "" {
			names = append(names, f.FullName(p.Catalogs))
		}
	}
	return names
}

// noTable says that a rule matches none, and which of the tables of its catalog it may mean.
func noTable(rule *rule.Rule, names []string) reason.Reason {
	why := reason.RuleUnused.Withf("the rule for %s matches no table", rule.Tables)
	folder := strings.TrimSuffix(rule.Tables, "/*") + "/"
	switch meant := safetext.Meant(rule.Tables, names); {
	case slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, folder) }):
		return why.Then(remedy.Do("for the tables in that folder and below, write " + folder + "**"))
	case meant != "":
		return why.Then(remedy.Do("the nearest name is " + meant))
	case len(names) > 0:
		return why.Then(remedy.Do("correct the pattern, unless you expect such a table"))
	}
	return why.Then(remedy.Step{}) // it may wait for the first one
}
