package upkeep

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
)

// unruledTime is how long a list waits for the catalogs, and then for the tables of its page.
const unruledTime = 4 * time.Second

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
func (s *Service) ListUnruled(ctx context.Context, q report.Query) report.Listing {
	out := report.Listing{Tables: []report.TableHealth{}}
	r := s.current()
	if r == nil {
		return out
	}
	out.Summary = r.sum(q.Scope)
	listing, cancel := context.WithTimeout(ctx, unruledTime)
	defer cancel()
	all, err := r.census.get(listing, r, s.takeCensus)
	if q.Scope == "" { // they name catalogs and folders
		for _, why := range all.failures {
			out.Warn(why)
		}
	}
	if err != nil {
		out.Warn(reason.StillListing.With(""))
	}
	p := s.placesNow()
	var found []namedTable
	for _, f := range all.tables {
		if q.Selects(f.name) && job.RuleOf(p.rules, p.catalogs, f.Target) == nil {
			found = append(found, f)
		}
	}
	if q.Descending && q.Sort == "name" {
		slices.Reverse(found)
	}
	found, out.More = pageOf(found, q)
	out.Tables = s.glance(ctx, p, found)
	return out
}

func (s *Service) placesNow() (p places) {
	s.cfg.State.Read(func(l *job.Live) { p = placesOf(l) })
	return p
}

func (s *Service) takeCensus(ctx context.Context) (c census, _ error) {
	p := s.placesNow()
	for _, catalog := range p.catalogs {
		if catalog.Root == "" {
			continue
		}
		all, err := s.cfg.Tables.List(ctx, job.Target{Catalog: catalog.Name, Locator: catalog.Root}, discover.Effort{Trust: func(at string) bool { return !local(at) }})
		if err != nil {
			why := report.ReasonOf(err)
			why.Detail = "not all tables of the catalog " + catalog.Name + " could be found: " + why.Detail
			c.failures = append(c.failures, why)
		}
		for _, f := range all {
			if (f.Aside.Code == "" || f.Managed) && f.Catalog == catalog.Name {
				c.tables = append(c.tables, namedTable{f.FullName(p.catalogs), f})
			}
		}
	}
	slices.SortFunc(c.tables, func(a, b namedTable) int { return cmp.Compare(a.name, b.name) })
	return c, nil
}

// glance reads tables for a list. Those for which there is no time have only their names.
func (s *Service) glance(ctx context.Context, p places, found []namedTable) []report.TableHealth {
	ctx, cancel := context.WithTimeout(ctx, unruledTime)
	defer cancel()
	list := make([]report.TableHealth, len(found))
	var reading errgroup.Group
	reading.SetLimit(atOnce)
	for i, f := range found {
		reading.Go(func() error {
			t := table{Table: report.Table{Name: f.name, Locator: f.Locator}}
			v := s.newVisit(ctx, p, f.Target, &rule.Rule{})
			if err := cmp.Or(ctx.Err(), v.open()); err == nil {
				if local(f.Locator) {
					_ = v.inspect(true, false) // the list does without it
				}
				plan := v.plan()
				plan.Tasks = nil
				t.cache = v.cache
				t.Outlook = report.OutlookOf(plan)
				t.Unused = v.unused
				t.Polled = v.read
			} else if ctx.Err() == nil {
				t.Failed = report.ReasonOf(err)
				t.FailedAt = times.MillisOf(s.cfg.Now())
			}
			list[i] = t.view(v.input.Record, nil, s.cfg.Now(), reason.Reason{})
			return nil
		})
	}
	_ = reading.Wait() // each has its own error
	return list
}
