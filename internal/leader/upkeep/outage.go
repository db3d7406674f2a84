package upkeep

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// recheckAfter is the least time between a listing and one that a poll asks for.
	recheckAfter = 30 * time.Second
	// A folder in an outage is listed again after outagePause, for outageTries times. So the end of a short outage is
	// known before the alert fires.
	outagePause, outageTries = 20 * time.Second, 15
)

// inOutage reports whether a poll has failed for a reason that the table's neighbours may share.
func inOutage(why reason.Reason) bool {
	return why.Code == reason.StoreUnreachable || why.Code == reason.AccessDenied
}

// recheck has the folders above a table listed soon, since its outage has begun or ended. That tells a store's outage
// from a table's.
func (r *run) recheck(t *table) {
	if r.cfg.OnDemand {
		return
	}
	for folder, l := range r.listings {
		if l.repeats && folder.Catalog == t.catalog.name && uri.Within(t.place(), folder.Locator) {
			l.at = times.Earlier(l.at, l.began.Add(recheckAfter))
			r.discoverer.send()
		}
	}
}

// addOutages adds the catalogs of which no table can be read, although no listing fails: their rules name single tables,
// or the store only lists. A denial for a catalog's only table is that table's trouble.
func (r *run) addOutages(s *report.Summary, scope rule.Scope) {
	for name, c := range r.catalogs {
		listed := slices.ContainsFunc(s.Troubles, func(t report.Trouble) bool { return t.Table == "" && t.Catalog == name })
		why := c.sharedOutage()
		if listed || why.Code == "" || why.Code == reason.AccessDenied && len(c.tables) == 1 || !scope.Meets(name+"/**") {
			continue
		}
		s.Troubles = append(s.Troubles, report.Trouble{Catalog: name, Condition: report.Attention, Reason: why.Code.With("none of its tables can be read")})
	}
}

// sharedOutage returns the outage that all tables of the catalog are in, or nothing.
func (c *catalogQueue) sharedOutage() (why reason.Reason) {
	for t := range c.tables {
		if !inOutage(t.Failed) || why.Code != "" && why.Code != t.Failed.Code {
			return reason.Reason{}
		}
		why = t.Failed
	}
	return why
}
