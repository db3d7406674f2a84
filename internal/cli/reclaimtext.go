package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
)

const handlesBreak = `A program that has one of these tables open can get "Not found" or a commit conflict, until it reopens the table or calls
checkout_latest(); before lancedb 0.24, its writes can undo those of others. Stop or restart it, or give --keep-handles,
which frees less.`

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
		return t.State == reclaimFailed && t.Freed == 0 || t.State == reclaimNothing && t.Message+t.stays() == ""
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
	}
	return left.holders(left.Stored)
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
	if !r.keepHandles && slices.ContainsFunc(planned, func(t *reclaimedTable) bool { return t.Compacts || t.Before.ExpiredVersions > 0 }) {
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
	out.printf("Freed %s in %s.\n", text.Bytes(max(r.result.Freed, 0)), text.Duration(r.now().Sub(r.began)))
}
