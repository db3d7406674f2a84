package upkeep

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Remainder is what a catch-up has left.
type Remainder struct {
	Attention []UnreadTable `json:"attention" doc:"tables, folders and rules for which a person has to act; at most 100 tables"`
	Later     []PlannedJob  `json:"later" doc:"tasks that are put off, and why; at most 100"`
	More      int           `json:"more,omitzero" doc:"entries that are left out of both"`
	Warnings  []string      `json:"warnings,omitzero" doc:"poor recall, missing columns, and rules that count for no table"`
	Skipped   []Skipped     `json:"skipped,omitzero"`
}

func (r *run) report(c *catchUp, now time.Time) *Remainder {
	out := &Remainder{Attention: []UnreadTable{}, Later: []PlannedJob{}}
	for at, l := range r.listings {
		if l.failure != "" && overlap(c.folder, at.Locator) {
			out.Attention = append(out.Attention, UnreadTable{at.Locator, "not all tables could be found: " + l.failure})
		}
	}
	lacking := map[string][]string{} // tables, by column
	for _, t := range r.tables {
		if !t.absent && c.covers(t) {
			out.add(t, t.caughtUp.Before(c.began), now)
			for _, column := range t.cache.lacks {
				lacking[column] = append(lacking[column], t.name)
			}
		}
	}
	slices.Sort(out.Warnings)
	out.Warnings = out.Warnings[:min(len(out.Warnings), reportRows)]
	for _, column := range slices.Sorted(maps.Keys(lacking)) {
		names := slices.Sorted(slices.Values(lacking[column]))
		if more := len(names) - 3; more > 0 {
			names = append(names[:3], fmt.Sprintf("and %d more", more))
		}
		out.Warnings = append(out.Warnings, fmt.Sprintf("there is no column %q to index in %s", column, strings.Join(names, ", ")))
	}
	slices.SortFunc(out.Attention, func(a, b UnreadTable) int { return cmp.Compare(a.Table, b.Table) })
	slices.SortStableFunc(out.Later, func(a, b PlannedJob) int { return cmp.Compare(a.Table, b.Table) })
	out.More = max(len(out.Attention)-reportRows, 0) + max(len(out.Later)-reportRows, 0)
	out.Attention, out.Later = out.Attention[:min(len(out.Attention), reportRows)], out.Later[:min(len(out.Later), reportRows)]
	return out
}

func (m *Remainder) add(t *table, unfinished bool, now time.Time) {
	poor := t.poorRecall()
	var trouble string
	switch {
	case t.attention() > 0, t.lowRecall() && !t.due(now):
		trouble = t.view(nil, nil, now, "").Trouble()
		m.Attention = append(m.Attention, UnreadTable{t.name, trouble})
		if t.failed != "" {
			return
		}
	case t.putOff >= mostPutOff:
		m.Attention = append(m.Attention, UnreadTable{t.name, "its jobs could not be submitted; the master's log says why"})
		return
	case poor != "": // nobody has asked for more, so the run does not fail
		m.Warnings = append(m.Warnings, fmt.Sprintf("%s: %s; to have it rebuilt, name its column with --index and add --recall %g", t.name, poor, indextype.DefaultRecall))
	}
	for _, task := range t.outlook.tasks {
		if trouble == task.Text+": "+task.Waits {
			continue
		}
		if unfinished && task.Due(now) {
			task.Waits = "the run has ended first"
		} else if !isPutOff(task, now) || slices.ContainsFunc(t.cache.lacks, task.Builds) {
			continue
		}
		m.Later = append(m.Later, PlannedJob{t.name, t.locator, task})
	}
}

// isPutOff reports whether a person would miss a task. The next cleanup and the next check are always ahead.
func isPutOff(c planner.Chore, now time.Time) bool {
	return !c.Due(now) && c.Mutation != mutation.Check && (c.Mutation != mutation.Cleanup || c.Waits != "")
}
