package overview

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// unruledTime is how long a list waits for the catalogs, and then for the tables of its page.
const unruledTime = 4 * time.Second

// glancesAtOnce is how many tables of a page are read at the same time.
const glancesAtOnce = 32

// census has the tables of all catalogs, by name.
type census struct {
	tables   []namedTable
	failures []reason.Reason
}

type namedTable struct {
	name string
	tables.Found
}

// ListUnruled returns tables that no rule is about. Nothing polls those, so it lists the catalogs, and reads the tables
// of one page.
func (o *Overview) ListUnruled(ctx context.Context, q report.Query) report.Listing {
	out := report.Listing{Summary: o.Summary(q.Scope), Tables: []report.TableHealth{}}
	if o.term.Ended() {
		return out
	}
	listing, cancel := context.WithTimeout(ctx, unruledTime)
	defer cancel()
	all, err := o.census.get(listing, o, o.takeCensus)
	if q.Scope == "" { // they name catalogs and folders
		for _, why := range all.failures {
			out.Warn(why)
		}
	}
	if err != nil {
		out.Warn(reason.StillListing.With(""))
	}
	p := policy.Read(o.env.State)
	var found []namedTable
	for _, f := range all.tables {
		if q.Selects(f.name) && job.RuleOf(p.Rules, p.Catalogs, f.Target) == nil {
			found = append(found, f)
		}
	}
	if q.Descending && q.Sort == "name" {
		slices.Reverse(found)
	}
	found, out.More = pageOf(found, q)
	out.Tables = o.glance(ctx, p, found)
	return out
}

func (o *Overview) takeCensus(ctx context.Context) (c census, _ error) {
	p := policy.Read(o.env.State)
	for _, catalog := range p.Catalogs {
		if catalog.Root == "" || p.Rule(catalog.Name+"/**") != nil { // then all of its tables have a rule
			continue
		}
		all, err := o.env.Tables.List(ctx, job.Target{Catalog: catalog.Name, Locator: catalog.Root}, discover.Effort{Trust: func(at string) bool { return !pace.Local(at) }})
		if err != nil {
			why := report.ReasonOf(err)
			why.Detail = "not all tables of the catalog " + catalog.Name + " could be found: " + why.Detail
			c.failures = append(c.failures, why)
		}
		for _, f := range all {
			if (f.Aside.Code == "" || f.Managed) && f.Catalog == catalog.Name {
				c.tables = append(c.tables, namedTable{f.FullName(p.Catalogs), f})
			}
		}
	}
	slices.SortFunc(c.tables, func(a, b namedTable) int { return cmp.Compare(a.name, b.name) })
	return c, nil
}

// glance reads tables for a list. Those for which there is no time have only their names.
func (o *Overview) glance(ctx context.Context, p policy.Policy, found []namedTable) []report.TableHealth {
	ctx, cancel := context.WithTimeout(ctx, unruledTime)
	defer cancel()
	list := make([]report.TableHealth, len(found))
	var reading errgroup.Group
	reading.SetLimit(glancesAtOnce)
	for i, f := range found {
		reading.Go(func() error {
			t := visit.Table{Table: report.Table{Name: f.name, Locator: f.Locator}}
			v := o.env.Begin(ctx, p, f.Target, &rule.Rule{})
			if plan, err := v.Glance(); err == nil {
				plan.Tasks = nil
				v.Update(&t, &plan)
			} else if ctx.Err() == nil {
				t.Failed = report.ReasonOf(err)
				t.FailedAt = times.MillisOf(o.env.Now())
			}
			d := t.Details(time.Time{})
			d.Record = v.Input.Record
			list[i] = t.Health(d, o.env.Now())
			return nil
		})
	}
	_ = reading.Wait() // each has its own error
	return list
}

func pageOf[T any](all []T, q report.Query) (page []T, more int) {
	all = all[min(max(q.Offset, 0), len(all)):]
	more = max(len(all)-q.Limit, 0)
	return all[:len(all)-more], more
}
