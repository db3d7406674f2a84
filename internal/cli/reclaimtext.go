package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const handlesBreak = `A program that has one of these tables open can get "Not found" or a commit conflict, until it reopens the table or calls
checkout_latest(); before lancedb 0.24, its writes can undo those of others. Stop or restart it, or give --keep-handles,
which frees less and spares the handles that have seen the last write.`

const staleHandlesBreak = `A handle that has missed another writer's commit can still get "Not found" or a commit conflict, until the program reopens
the table or calls checkout_latest(); before lancedb 0.24, its writes can undo those of others.`

// cost says what the plan deletes.
func (res *reclaimResult) cost() string {
	var versions int64
	planned := res.inState(reclaimPlanned)
	for _, t := range planned {
		versions += t.Before.ExpiredVersions
	}
	return fmt.Sprintf("%s and about %s in %s", text.Counted(versions, "old version"), text.Bytes(res.Planned), text.Counted(len(planned), "table"))
}

// notable returns the tables of which there is something to say, and how many more there are.
func (res *reclaimResult) notable(out *page) (tables []*reclaimedTable, more int) {
	tables = slices.DeleteFunc(slices.Clone(res.Tables), func(t *reclaimedTable) bool {
		return t.State == reclaimFailed && t.Freed == 0 || t.State == reclaimNothing && t.Message+t.stays() == "" && len(t.releases()) == 0
	})
	if !out.wide && len(tables) > worstShown {
		return tables[:worstShown], len(tables) - worstShown
	}
	return tables, 0
}

// stays says what holds the dead space that reclaim leaves.
func (t *reclaimedTable) stays() string {
	left := deadTable{Space: t.now(), Keeps: t.Keeps}
	if t.State == reclaimPlanned {
		left.Expired, left.Orphans = 0, 0
		if t.Compacts {
			left.DeletedRows = 0
		}
	} else {
		left.Waits = "the cleanup has left them"
	}
	return left.holders(left.Stored)
}

// releases explains the holds that no flag overrides, and says how to end them.
func (t *reclaimedTable) releases() (lines []string) {
	s := t.now()
	if len(s.LostTagNames) > 0 {
		lines = append(lines, fmt.Sprintf("the versions up to a repair stay with their files, since a tag that it set aside (%s) named one of them; "+
			"create the tag again, or remove the repair's record from %s", strings.Join(s.LostTagNames, ", "), lance.RepairsFolder))
	}
	pinsWaste := s.Pinned > 0 && !s.CompactionSaves && (s.DroppedColumns || matters(s.DeletedRows+s.Overhead, s.Stored))
	if s.ColumnChangeVersion > 0 && (matters(s.ColumnChange, s.Stored) || pinsWaste) {
		lines = append(lines, fmt.Sprintf("version %d stays with its files for 31 days after the columns changed, since an append with the old ones would break "+
			"the table; to release it, restart the writers, remove the table's _lancemaster/columns-replaced after a reclaim, and reclaim again", s.ColumnChangeVersion))
	}
	return lines
}

func (t *reclaimedTable) goes() string {
	var list []string
	if s := t.Before; s.ExpiredVersions > 0 {
		list = append(list, fmt.Sprintf("delete %s (%s)", text.Counted(s.ExpiredVersions, "old version"), text.Bytes(s.Expired)))
	}
	if t.Before.Orphans > 0 {
		list = append(list, fmt.Sprintf("delete orphaned files (%s)", text.Bytes(t.Before.Orphans)))
	}
	if t.Compacts && t.Before.DroppedColumns {
		list = append(list, "compact (dropped columns)")
	} else if t.Compacts {
		list = append(list, fmt.Sprintf("compact (about %s)", text.Bytes(t.Before.Compactable())))
	}
	return strings.Join(list, ", ")
}

// tablesText shows each table that is worth it, with a first line that is given.
func (r *reclaimer) tablesText(out *page, line func(*reclaimedTable) string) {
	tables, more := r.result.notable(out)
	for _, t := range tables {
		if t.State == reclaimSkipped {
			out.printf("%s: skipped: %s\n", t.Table, t.Message)
			continue
		}
		out.printf("%s: %s\n", t.Table, line(t))
		if stays := t.stays(); stays != "" {
			out.item("kept: %s", stays)
		}
		for _, release := range t.releases() {
			out.item("%s", release)
		}
		if t.State != reclaimFailed && t.Message != "" {
			out.item("%s", joined(t.Message, t.Next))
		}
	}
	if more > 0 {
		out.printf("and %s more; see all with -o wide\n", text.Counted(more, "table"))
	}
	if len(tables) > 0 {
		fmt.Fprintln(out)
	}
}

func (r *reclaimer) planText(out *page) {
	res := &r.result
	r.tablesText(out, func(t *reclaimedTable) string {
		if t.State == reclaimNothing {
			return text.Bytes(t.Before.Stored) + ", nothing to free"
		}
		return text.Bytes(t.Before.Stored) + "; " + t.goes()
	})
	planned := res.inState(reclaimPlanned)
	switch {
	case len(planned) == 0:
		out.printf("%s, nothing to free.\n", text.Counted(len(res.Tables), "table"))
	case r.dryRun:
		out.printf("It would delete %s. Nothing was changed.\n", res.cost())
	}
	switch {
	case !slices.ContainsFunc(planned, func(t *reclaimedTable) bool { return t.Compacts || t.Before.ExpiredVersions > 0 }):
	case r.keepHandles:
		out.printf(staleHandlesBreak + "\n")
	default:
		out.printf(handlesBreak + "\n")
	}
	r.overridesText(out)
}

// overridesText names the flags that free what was kept.
func (r *reclaimer) overridesText(out *page) {
	if slices.ContainsFunc(r.result.Tables, func(t *reclaimedTable) bool { return t.protected }) {
		out.printf("To override the rules this once, add --ignore-rules.\n")
	}
	if slices.ContainsFunc(r.result.Tables, func(t *reclaimedTable) bool { return 50*t.now().RecentOrphans > t.now().Stored }) {
		out.printf("Uncommitted files go once none was written for %s. If no write or build is in flight, add --orphan-age 1s.\n", r.orphanAge.InDays())
	}
}

func (r *reclaimer) freedText(out *page) {
	fmt.Fprintln(out)
	r.tablesText(out, func(t *reclaimedTable) string {
		if t.State == reclaimPlanned {
			return "not finished"
		}
		return fmt.Sprintf("%s, now %s", text.Bytes(t.Before.Stored), text.Bytes(t.now().Stored))
	})
	freed := text.Bytes(max(r.result.Freed, 0))
	if r.result.fellShort() {
		freed += " of the planned " + text.Bytes(r.result.Planned)
	}
	out.printf("Freed %s in %s.\n", freed, text.Duration(r.now().Sub(r.began)))
}

// fellShort reports whether less was freed than planned, and clearly so in some table.
func (res *reclaimResult) fellShort() bool {
	return res.Freed < res.Planned && slices.ContainsFunc(res.Tables, func(t *reclaimedTable) bool {
		return t.Before != nil && clearlyLess(t.Freed, t.planned(), t.Before.Stored)
	})
}
