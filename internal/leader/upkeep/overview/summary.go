package overview

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/scheduler"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

const (
	// WorstShown is how many tables have series of their own.
	WorstShown = 20
	// mostTold bounds the lists for the webhook.
	mostTold = 1000
)

// Summary sums up the tables under a rule that are in a scope.
func (o *Overview) Summary(scope rule.Scope) report.Summary {
	return o.sum(selectFrom(o.tracker.Snapshot(), scope))
}

// Troubles lists the worst tables and catalogs of a scope for each reason.
func (o *Overview) Troubles(scope rule.Scope) []report.Trouble { return o.Summary(scope).Troubles }

func (o *Overview) sum(in *selection) (s report.Summary) {
	if o.term.Ended() {
		return s
	}
	works := false // or somebody has paused it
	o.env.State.Read(func(l *job.Live) {
		settings := l.Settings()
		for _, each := range l.Rules() {
			if in.scope.Meets(each.Tables) {
				s.Rules++
			}
		}
		s.HaltedWhy = workers.Halted(l, o.env.Heartbeats)
		s.Halted = s.HaltedWhy.Line()
		works = settings.UpkeepPaused || settings.DispatchPaused || slices.ContainsFunc(l.Running(), func(rec *job.Record) bool { return rec.Creator == job.ActorSystem })
	})
	var stalled time.Duration
	for _, t := range in.tables {
		s.Add(&t.Table.Table, in.Now)
		if !t.DueSince.IsZero() && !works {
			stalled = max(stalled, in.Now.Sub(times.Later(t.DueSince, in.Started)))
		}
		stalled = max(stalled, in.Now.Sub(t.NextPoll))
	}
	addIdle(&s, in)
	folders := o.discovery.Folders()
	o.addUnknown(&s, in, folders)
	addOutages(&s, in)
	addCosts(&s, in, folders)
	s.Holds = report.HoldsOf(o.holds(in), in.Now)
	s.Stalled = times.Duration(stalled.Truncate(time.Second))
	s.Overdue = times.Duration(time.Duration(s.Overdue).Truncate(time.Second))
	s.Troubles = report.WorstTroubles(s.Troubles, WorstShown)
	s.Worst = smallest(s.Worst, WorstShown, func(a, b report.Standing) int {
		return cmp.Or(cmp.Compare(b.Late, a.Late), cmp.Compare(b.Rows, a.Rows), cmp.Compare(a.Name, b.Name))
	})
	s.Calls.Worst = smallest(s.Calls.Worst, WorstShown, func(a, b report.TableCalls) int {
		return cmp.Or(cmp.Compare(b.Scans(), a.Scans()), cmp.Compare(a.Table, b.Table))
	})
	s.Recalls = smallest(s.Recalls, WorstShown, report.CompareRecalls)
	return s
}

// addIdle adds the totals of the tables that are not in memory, and the worst of those tables to the lists.
func addIdle(s *report.Summary, in *selection) {
	var totals report.Summary
	for _, g := range in.groups {
		g.AddTo(s)
		g.AddTo(&totals)
		s.Incomplete = s.Incomplete || in.Policy.Rule(g.Rule) == nil // its tables may have another rule, or none
	}
	lists := []string{idle.ByRecall, idle.ByLag, idle.Warned, idle.Delayed}
	for code := range totals.Troubled {
		lists = append(lists, idle.WithTrouble(code))
	}
	var worst report.Summary
	added := map[string]bool{}
	for _, list := range lists {
		for _, t := range in.worst(list, WorstShown) {
			if !added[t.Locator] {
				added[t.Locator] = true
				worst.Add(&t.Table, in.Now)
			}
		}
	}
	s.AddLists(&worst)
}

// addUnknown adds the damaged tables that nobody polls, and the folders that could not be listed.
func (o *Overview) addUnknown(s *report.Summary, in *selection, folders []discovery.Folder) {
	s.Incomplete = s.Incomplete || in.cut || s.Rules > 0 && o.unwatched.Loading()
	for _, t := range o.unwatched.Damaged(in.Policy) {
		if in.scope.Has(t.Name) {
			s.Add(t, in.Now)
		}
	}
	for _, f := range folders {
		if !f.Repeats || !in.scope.Meets(f.Catalog+"/**") {
			continue
		}
		s.Incomplete = s.Incomplete || f.Unknown
		why := f.Trouble
		if in.scope != "" { // the error may name a table outside of the scope
			why.Detail = ""
		}
		if why.Code != "" {
			s.Troubles = append(s.Troubles, report.Trouble{Catalog: f.Catalog, Condition: report.Attention, Reason: why})
		}
	}
}

// addOutages adds the catalogs of which no table can be read, although no listing fails: their rules name single tables,
// or the store only lists. A denial for a catalog's only table is that table's trouble.
func addOutages(s *report.Summary, in *selection) {
	type outage struct {
		code   reason.Code // that all tables share, or nothing
		tables int
	}
	catalogs := map[string]outage{}
	for _, t := range in.Tables {
		c := catalogs[t.Catalog]
		if c.tables == 0 && report.IsOutage(t.Failed) {
			c.code = t.Failed.Code
		}
		if c.code != t.Failed.Code {
			c.code = ""
		}
		c.tables++
		catalogs[t.Catalog] = c
	}
	for _, g := range in.Idle.Groups { // the last polls of these may all have succeeded
		delete(catalogs, g.Catalog)
	}
	for name, c := range catalogs {
		listed := slices.ContainsFunc(s.Troubles, func(t report.Trouble) bool { return t.Table == "" && t.Catalog == name })
		if listed || c.code == "" || c.code == reason.AccessDenied && c.tables == 1 || !in.scope.Meets(name+"/**") {
			continue
		}
		s.Troubles = append(s.Troubles, report.Trouble{Catalog: name, Condition: report.Attention, Reason: c.code.With("none of its tables can be read")})
	}
}

// holds returns all that are known. A caller who is limited to some tables learns only of those tables.
func (o *Overview) holds(in *selection) (all hold.List) {
	tables := in.tables
	if in.scope == "" {
		all = policy.Read(o.env.State).Holds
	} else if len(in.Policy.Holds) > 0 {
		for _, t := range in.worst(inventory.Polls, hold.MaxScopes) { // any few show a hold on a whole folder
			tables = append(slices.Clip(tables), tracker.Table{Table: t})
		}
	}
	var others hold.List
	for _, t := range tables {
		for _, l := range t.Outlook.Holds {
			if in.scope == "" && t.Cache.HoldFiles.Index(l.ID) < 0 {
				continue
			}
			i := others.Index(l.ID)
			if i < 0 {
				i = len(others)
				l.Scopes = nil
				others = append(others, l)
			}
			others[i].Scopes = append(others[i].Scopes, hold.Scope{Name: t.Name, Locator: t.Locator})
		}
	}
	for i, l := range others {
		slices.SortFunc(l.Scopes, func(a, b hold.Scope) int { return cmp.Compare(a.Name, b.Name) })
		others[i].Scopes = l.Scopes[:min(len(l.Scopes), hold.MaxScopes)]
	}
	slices.SortFunc(others, func(a, b hold.Hold) int { return cmp.Compare(a.ID, b.ID) })
	return all.With(others)
}

// allAndWorst returns the tables in memory, and the first ones of a list of the others.
func (o *Overview) allAndWorst(list string) (tables []*visit.Table, now time.Time) {
	in := selectFrom(o.tracker.Snapshot(), "")
	tables = in.worst(list, mostTold)
	for _, t := range in.tables {
		tables = append(tables, t.Table)
	}
	return tables, in.Now
}

// Behind lists the tables that are behind their rules by more than Tolerance, the worst first.
func (o *Overview) Behind() (behind []report.Behind) {
	tables, now := o.allAndWorst(idle.WithTrouble(reason.IndexLag))
	for _, t := range tables {
		if late := t.Overdue(now); late > report.Tolerance {
			behind = append(behind, report.Behind{Table: t.Name, Locator: t.Locator, Rows: t.UnindexedRows(), Overdue: times.Duration(late)})
		}
	}
	return smallest(behind, mostTold, func(a, b report.Behind) int {
		return cmp.Or(cmp.Compare(b.Overdue, a.Overdue), cmp.Compare(a.Locator, b.Locator))
	})
}

// LowRecall lists the indexes whose recall is too low or that give wrong rows, the worst first.
func (o *Overview) LowRecall() (low []report.IndexRecall) {
	tables, _ := o.allAndWorst(idle.ByLowRecall)
	for _, t := range tables {
		low = append(low, slices.DeleteFunc(t.Recalls(), func(x report.IndexRecall) bool { return x.Problem == "" })...)
	}
	return smallest(low, mostTold, report.CompareRecalls)
}

// WorkersWanted is [scheduler.WorkersWanted]. Tables that wait outside of memory come in as the others are done.
func (o *Overview) WorkersWanted() (wanted float64) {
	snap := o.tracker.Snapshot()
	backlogs := make(map[string]scheduler.Backlog, len(snap.Tables))
	for _, t := range snap.Tables {
		b := scheduler.Backlog{Catalog: t.Catalog, Tasks: t.Wanted, Unreachable: t.Unreachable}
		if !t.Polled.IsZero() {
			b.Report = &t.Outlook.Report
		}
		backlogs[t.Locator] = b
	}
	o.env.State.Read(func(l *job.Live) {
		wanted = scheduler.WorkersWanted(l, workers.Count(l, o.env.Heartbeats, snap.Now), backlogs, snap.Now)
	})
	return wanted
}
