package tables

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// HoldFiles returns the holds that have a file in a table; see [holdfile.Standing].
func (r *Reader) HoldFiles(ctx context.Context, table job.Target, now time.Time) (hold.List, error) {
	return r.leaseFiles(ctx, table, now, false)
}

// HoldFilesAgainst returns those for which a job waits.
func (r *Reader) HoldFilesAgainst(ctx context.Context, rec *job.Record, now time.Time) (hold.List, error) {
	return r.leaseFiles(ctx, rec.Target, now, rec.Spec.Mutation == mutation.Erase)
}

func (r *Reader) leaseFiles(ctx context.Context, table job.Target, now time.Time, withPins bool) (hold.List, error) {
	scope := hold.Scope{Name: table.FullName(r.catalogs()), Locator: table.Locator}
	return read(ctx, r, table, func(options storage.Options) (hold.List, error) {
		return tablefs.InTime(ctx, tablefs.StoreTime, table.Locator, func(ctx context.Context) (hold.List, error) {
			in, err := r.whole.FS.Open(ctx, table.Locator, options)
			if err != nil {
				return nil, err
			}
			return holdfile.Standing(ctx, in, scope, now, withPins)
		})
	})
}

// adviceTime bounds a listing that only tells whether a hold is about any table.
const adviceTime = time.Second

// Scopes returns what a hold on a table, a folder or a pattern is about: that place, and the tables elsewhere to which its
// names lead. It also says whether any table is there now.
func (r *Reader) Scopes(ctx context.Context, tables string) (scopes []hold.Scope, exists bool, _ error) {
	place, refusal := r.scopeOf(tables)
	if refusal != nil {
		return nil, false, refusal
	}
	scopes = []hold.Scope{place}
	if place.Pattern == "" && strings.Contains(strings.TrimSuffix(tables, "/"), "/") {
		found, err := r.Find(ctx, tables, "")
		if _, refused := refuse.As(err); err != nil && !refused && lance.CodeOf(err) != lance.DatasetMissing {
			return nil, false, err
		}
		if err == nil {
			scopes = withTable(scopes, found)
			if _, err := r.Open(ctx, found.Target); lance.CodeOf(err) != lance.DatasetMissing {
				return scopes, true, nil
			}
		}
	}
	return r.withTablesBelow(ctx, scopes)
}

// withTable adds a table to which a name in the first scope leads.
func withTable(scopes []hold.Scope, home Found) []hold.Scope {
	if (hold.Hold{Scopes: scopes}).Covers(home.Locator) {
		return scopes
	}
	return append(scopes, hold.Scope{Name: scopes[0].Name, Locator: home.Locator})
}

// withTablesBelow is Scopes for a folder or a pattern, which is the first of some scopes.
func (r *Reader) withTablesBelow(ctx context.Context, scopes []hold.Scope) (_ []hold.Scope, exists bool, _ error) {
	place := scopes[0]
	all := r.catalogs()
	c := catalog.Above(all, place.Locator+"/")
	if c == nil { // it may be around catalogs, whose tables it covers by their places
		return scopes, true, nil
	}
	below := job.Target{Catalog: c.Name, Locator: place.Locator}
	covered := func(t Found) bool { return slices.ContainsFunc(job.PlacesOf(all, t.Locator, t.Name), place.Covers) }
	if c.NamesArePaths() { // no name leads elsewhere, so the listing is only advice
		ctx, cancel := context.WithTimeout(ctx, adviceTime)
		defer cancel()
		var isLarge atomic.Bool
		listed, err := r.List(ctx, below, discover.Effort{Trust: func(string) bool { return true }, Later: func(string, string) { isLarge.Store(true) }})
		return scopes, err != nil || isLarge.Load() || slices.ContainsFunc(listed, covered), nil
	}
	listed, err := r.List(ctx, below, discover.Effort{})
	if err != nil && lance.CodeOf(err) != lance.DatasetMissing {
		return nil, false, err
	}
	for _, t := range listed {
		if !covered(t) && !slices.ContainsFunc(job.PlacesOf(all, t.Locator, t.links...), place.Covers) {
			continue
		}
		exists = true
		if t.Duplicate {
			if t, err = r.Find(ctx, t.Locator, ""); err != nil {
				return nil, false, err
			}
		}
		if !covered(t) {
			scopes = withTable(scopes, t)
		}
	}
	return scopes, exists, nil
}

// scopeOf reads a name, a catalog, an address or a pattern. An address need not be in a catalog, as one may follow.
func (r *Reader) scopeOf(tables string) (s hold.Scope, refusal *refuse.Refusal) {
	if refusal := refuse.CheckName("the table", tables); refusal != nil {
		return s, refusal
	}
	var folder string
	if folder, s.Pattern, refusal = hold.SplitPattern(tables); refusal != nil {
		return s, refusal
	}
	r.state.Read(func(l *job.Live) {
		c := l.Catalog(strings.TrimSuffix(folder, "/"))
		if c != nil && c.Root != "" {
			s.Locator = c.Root
			return
		}
		s.Locator, refusal = catalog.Locate(l, folder)
		if !uri.IsAddress(folder) {
			s.Locator = strings.TrimSuffix(s.Locator, lance.Suffix) // the name may be that of a folder
		}
	})
	s.Name = s.Locator
	if c := catalog.Above(r.catalogs(), s.Locator+"/"); c != nil && c.Root == s.Locator {
		s.Name = c.Name + "/" + cmp.Or(s.Pattern, "**")
		return s, refusal
	} else if c != nil {
		s.Name = catalog.NameIn(c, s.Locator)
	}
	if s.Pattern != "" {
		s.Name = rule.OnlyTable(s.Name) + "/" + s.Pattern
	}
	return s, refusal
}
