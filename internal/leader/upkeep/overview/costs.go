package overview

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// estimate counts requests a day.
type estimate struct{ head, get, list, local float64 }

// addQuiet adds some tables that are polled at a pace, in a fleet of some size. Each poll is two HEAD requests, and each
// reading of a manifest a LIST and a GET.
func (e *estimate) addQuiet(tables float64, every time.Duration, local bool, fleet int) {
	polls := pace.PollRequests * tables * pace.Daily(every)
	if local {
		e.local += polls
		return
	}
	const auditLists = 4
	audits := tables * pace.Daily(pace.Audit(false, fleet))
	e.head += polls
	e.get += audits
	e.list += auditLists * audits
	e.addReadings(tables * pace.Daily(pace.Sweep))
}

func (e *estimate) addReadings(n float64) {
	e.get += n
	e.list += n
}

// addTable adds one in memory. A busy one is read at each poll, and after each job.
func (e *estimate) addTable(t *visit.Table, s settings.Settings, fleet int, now time.Time) {
	every := t.Pace(s, now)
	e.addQuiet(1, every, t.Local(), fleet)
	if t.Local() || now.Sub(t.Cache.Written) >= 2*every {
		return
	}
	readings := pace.Daily(every) + pace.Daily(min(s.UpkeepInterval, t.Rule.MaxLag()/2))
	if t.Cache.Compacted { // for late deletes: a LIST, and at least one new version
		readings *= 2
	}
	e.addReadings(readings - pace.Daily(pace.Sweep))
}

// addCosts estimates the requests of a day, and says what lag their budget allows.
func addCosts(s *report.Summary, in *selection, folders []discovery.Folder) {
	var e estimate
	settings := in.Policy.Settings
	fleet := in.Count()
	remote := 0
	for _, t := range in.tables {
		e.addTable(t.Table, settings, fleet, in.Now)
		if !t.Local() {
			remote++
		}
	}
	longest := time.Duration(0)
	for _, g := range in.groups {
		e.addQuiet(float64(g.Tables), g.Period, g.Local, fleet)
		if !g.Local {
			remote += int(g.Tables)
		}
		if g.Stretched {
			s.Polling.Slowed += int(g.Tables)
			longest = max(longest, g.Period)
		}
	}
	for _, f := range folders {
		e.list += f.DailyRequests
	}
	usd := e.head*objectstore.Head.Price() + e.get*objectstore.Get.Price() + e.list*objectstore.List.Price()
	s.Requests = report.Requests{Head: int64(e.head), Get: int64(e.get), List: int64(e.list), USD: float64(int64(usd*1e4)) / 1e4}
	s.Looks = int64(e.head + e.get + e.list + e.local)
	s.Polling.Notices = settings.UpkeepNotices
	if remote > 0 { // a table is polled twice within its lag
		s.Polling.Lag = times.Duration((2*max(longest, pace.Round(remote, pace.Rate(settings, fleet))) + time.Minute - 1).Truncate(time.Minute))
	}
}
