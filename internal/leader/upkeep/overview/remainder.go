package overview

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// Remainder says what a catch-up has left in a folder.
func (o *Overview) Remainder(folder string, c *tracker.CaughtUp) *report.Remainder {
	out := &report.Remainder{Attention: []report.UnreadTable{}, Later: []report.PlannedJob{}}
	for _, f := range o.discovery.Folders() {
		if f.Failure.Code != "" && uri.Overlap(folder, f.Locator) {
			out.Attention = append(out.Attention, report.Unread(f.Locator, "", report.NotAllFound(f.Failure)))
		}
	}
	isIn := func(t *visit.Table) bool { return t.In(folder) }
	tables := slices.DeleteFunc(slices.Clone(c.Tables), func(t tracker.Table) bool { return !isIn(t.Table) })
	for _, t := range tables {
		out.Add(&t.Table.Table, t.Details(time.Time{}), t.Progress, c.Now)
	}
	warnOfColumns(out, c.Snapshot, tables)
	o.reportDeletionPause(out, c, tables)
	isAbout := func(each *rule.Rule) bool { return uri.Overlap(c.Policy.Folder(each).Locator, folder) }
	out.Advice = o.retentionAdvice(&selection{Snapshot: c.Snapshot, tables: tables}, isAbout, true)
	out.AddSimilar(o.similar(nil, tables))
	gaps, skipped := o.gaps(c.Snapshot)
	for _, g := range gaps {
		switch {
		case !uri.Overlap(g.folder, folder):
		case g.column != nil: // most likely a typing error, which would go unnoticed in a cron job
			out.Attention = append(out.Attention, report.Unread(g.rule, "", g.why))
			out.Unknown = append(out.Unknown, *g.column)
		default:
			out.Warn("", g.why)
		}
	}
	out.Skipped = slices.DeleteFunc(skipped, func(s report.Skipped) bool { return !uri.Within(s.Locator, folder) })
	out.Skipped = append(out.Skipped, o.emptyFolders(c.Snapshot, folder)...)
	out.Finish()
	return out
}

// warnOfColumns names the tables that lack a column which their rule wants indexed, or filters by.
func warnOfColumns(out *report.Remainder, snap *tracker.Snapshot, tables []tracker.Table) {
	lacking := map[string][]string{} // tables, by column
	ignored := map[string][]string{} // tables, by what is wrong with their filter columns
	ignoredFor := map[string]reason.Reason{}
	columns := coverages(snap)
	for _, t := range tables {
		m := t.Cache.Mismatch
		for _, column := range m.Lacks {
			if !columns[m.Origin(t.Rule, snap.Policy.Rules)].NoneHas(column) { // else the rule needs attention, which says it
				lacking[column] = append(lacking[column], t.Name)
			}
		}
		if why := m.IgnoredFilters; why.Code != "" {
			ignored[why.Line()] = append(ignored[why.Line()], t.Name)
			ignoredFor[why.Line()] = why
		}
	}
	for line, names := range ignored {
		out.Warn(report.FirstNames(names), ignoredFor[line])
	}
	for column, names := range lacking {
		out.Warn("", reason.Column.Withf("there is no column %q to index in %s", column, report.FirstNames(names)).
			Then(remedy.Do("no action is needed, since other tables of the rule have that column")))
	}
}

// reportDeletionPause fails a run only if the pause has kept it from some work. A cron job has no other alert.
func (o *Overview) reportDeletionPause(out *report.Remainder, c *tracker.CaughtUp, tables []tracker.Table) {
	pause := policy.Read(o.env.State).DeletionPause
	if !pause.Active() {
		return
	}
	var delayed []string
	for _, t := range tables {
		asked := rule.AskedFor(c.Asked, t.Name) // a plan from after the table was through has not counted that
		isPaused := func(task planner.Task) bool {
			return task.DeletionsPaused(c.Now) && !asked.Covers(t.Rule, task.Mutation, task.Options.Erase)
		}
		if slices.ContainsFunc(t.Outlook.Tasks, isPaused) {
			delayed = append(delayed, t.Name)
		}
	}
	if len(delayed) == 0 {
		out.Warn("", report.DeletionPauseWarning(pause, c.Asked))
		return
	}
	out.Attention = append(out.Attention, report.Unread(report.FirstNames(delayed), "", pause.Why()))
}

// emptyFolders returns those in a folder that were listed as tables, and have no manifest.
func (o *Overview) emptyFolders(snap *tracker.Snapshot, folder string) (empty []report.Skipped) {
	missing := slices.Concat(o.discovery.Doubted(), snap.Absent)
	slices.Sort(missing)
	for _, locator := range slices.Compact(missing) {
		if len(empty) < mostSkipped && uri.Within(locator, folder) && discover.IsEmptyFolder(locator) {
			empty = append(empty, report.Skip(catalog.TableName(snap.Policy.Catalogs, locator), locator, discover.EmptyFolderAdvice(locator)))
		}
	}
	return empty
}
