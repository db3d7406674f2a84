package view

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const handlesBreak = `A program that has one of these tables open can get "Not found" or a commit conflict, until it reopens the table or calls
checkout_latest(); before lancedb 0.24, its writes can undo those of others. Stop or restart it`

const statementsBreak = `A statement that is running on one of these tables can fail, unless its job runs under lancemaster hold.`

const orKeepHandles = `, or give --keep-handles,
which frees less and spares the handles that have seen the last write.`

const erasesRepairs = `.
What repairs have set aside is deleted too, so none of them can be undone.`

const staleHandlesBreak = `A handle that has missed another writer's commit can still get "Not found" or a commit conflict, until the program reopens
the table or calls checkout_latest(); before lancedb 0.24, its writes can undo those of others.`

// unseen is what no erasure can reach.
const unseen = `Not looked at: backups, snapshots and copies, freed disk blocks, and deleted objects that Google or Azure keep.`

// cost says what the plan deletes.
func cost(res *flow.ReclaimResult) string {
	var versions int64
	planned := res.InState(flow.ReclaimPlanned)
	for _, t := range planned {
		versions += t.Before.ExpiredVersions
	}
	return fmt.Sprintf("%s and about %s in %s", safetext.Counted(versions, "old version"), text.Bytes(res.Planned), safetext.Counted(len(planned), "table"))
}

// stays says what holds the dead space that reclaim leaves.
func stays(t *flow.ReclaimedTable) string {
	left := flow.DeadTable{Space: t.Space(), Keeps: t.Keeps}
	if t.State == flow.ReclaimPlanned {
		left.Expired = 0
		left.Orphans = 0
		if t.Compacts || t.Erasure.Rewrites() {
			left.DeletedRows = 0
			left.DeadColumns = 0
		}
		if t.Erasure.Rewrites() {
			left.KeptWaste = 0
		}
	} else {
		left.Waits = "the cleanup has left them"
	}
	if t.Erasure != nil && t.State == flow.ReclaimPlanned { // however small, it may have removed values
		left.Conflicts = 0
		return left.Holders(0)
	}
	return left.Holders(left.Stored)
}

// releases explains the holds that no flag overrides, and says how to end them.
func releases(t *flow.ReclaimedTable) (lines []string) {
	s := t.Space()
	if len(s.LostTagNames) > 0 {
		lines = append(lines, fmt.Sprintf("the versions up to a repair stay with their files, since a tag that it set aside (%s) named one of them; "+
			"create the tag again, or remove the repair's record from %s", strings.Join(s.LostTagNames, ", "), liveness.RepairsFolder))
	}
	if files := s.RecoverableFiles; len(files) > 0 {
		lines = append(lines, fmt.Sprintf("rows that a repair has dropped are back in %s, and are kept; undo that repair, or if that is refused, "+
			"read them with lance.file.LanceFileReader and delete the file", report.FirstNames(files)))
	}
	if s.LateDeletes > 0 {
		lines = append(lines, "all versions stay while a delete that a compaction has overtaken is open, or may yet be committed; "+
			"repair the table, or if that finds nothing and no statement runs, reclaim with --orphan-age 1s")
	}
	if flow.Matters(s.Detached, s.Stored) {
		lines = append(lines, "no cleanup removes a detached version; to release its files, delete its _versions/dNUMBER.manifest")
	}
	pinsWaste := s.Doubled() > 0 && !s.CompactionSaves && flow.Matters(s.Rewritable(), s.Stored)
	if s.ColumnChangeVersion > 0 && (flow.Matters(s.ColumnChange, s.Stored) || pinsWaste) {
		lines = append(lines, fmt.Sprintf("version %d stays with its files for 31 days after the columns changed, since an append with the old ones would break "+
			"the table; to release it, restart the writers, remove the table's folder _lancemaster/columns-replaced after a reclaim, and reclaim again", s.ColumnChangeVersion))
	}
	return lines
}

// holders returns what stands against an erasure, beside that which the table's failure names.
func holders(t *flow.ReclaimedTable) []reason.Reason {
	switch {
	case t.Erasure == nil || len(t.Erasure.Holders) == 0:
		return nil
	case t.Code == reason.NotErased:
		return t.Erasure.Holders[1:]
	}
	return t.Erasure.Holders
}

// largeRewrite is from how many bytes on the time and the room of a compaction matter to whoever confirms it.
const largeRewrite = 100e6

func goes(t *flow.ReclaimedTable) string {
	var list []string
	if s := t.Before; s.ExpiredVersions > 0 {
		list = append(list, fmt.Sprintf("delete %s (%s)", safetext.Counted(s.ExpiredVersions, "old version"), text.Bytes(s.Expired)))
	}
	if t.Before.Orphans > 0 {
		list = append(list, fmt.Sprintf("delete orphaned files (%s)", text.Bytes(t.Before.Orphans)))
	}
	if t.Compacts {
		list = append(list, fmt.Sprintf("compact (about %s)", text.Bytes(t.Before.Compactable())))
	}
	if t.Erasure.Rewrites() {
		list = append(list, "rewrite the fragments and indexes that may have removed values")
	}
	if rewrites := t.Compacts || t.Erasure.Rewrites(); rewrites && t.Before.Live >= largeRewrite {
		list = append(list, "which may first write another "+text.Bytes(t.Before.Live-t.Before.DeletedRows-t.Before.DeadColumns))
	}
	return strings.Join(list, ", ")
}

// Reclaim shows a reclaim.
type Reclaim struct {
	*output.Console
	Options flow.ReclaimOptions
	Yes     bool

	shown bool // the plan
}

// Confirm shows the plan, and has the user agree to it.
func (r *Reclaim) Confirm(ctx context.Context, res *flow.ReclaimResult) error {
	r.shown = true
	if err := r.Show(func(out *output.Page) { r.plan(out, res) }); err != nil {
		return err
	}
	deleted := cost
	if r.Options.Where != "" {
		deleted = rowsCost
	}
	return r.Console.Confirm(ctx, r.Yes, "This deletes "+deleted(res)+" for good")
}

// Result prints what was freed, or else the plan, unless the user has declined it.
func (r *Reclaim) Result(res *flow.ReclaimResult) error {
	switch {
	case res == nil, r.shown && !res.Confirmed && !r.JSON():
		return nil
	case res.Confirmed:
		return r.Print(res, func(out *output.Page) { r.freed(out, res) })
	}
	return r.Print(res, func(out *output.Page) { r.plan(out, res) })
}

// reclaimedTables shows each table of which there is something to say, with a first line that is given.
func reclaimedTables(out *output.Page, res *flow.ReclaimResult, line func(*flow.ReclaimedTable) string) {
	notable := slices.DeleteFunc(slices.Clone(res.Tables), func(t *flow.ReclaimedTable) bool {
		return t.State == flow.ReclaimFailed && t.Freed == 0 && len(holders(t)) == 0 || t.State == flow.ReclaimNothing && t.Message+stays(t) == "" && len(releases(t)) == 0
	})
	shown := output.First(out, output.Many, notable)
	for _, t := range shown {
		if t.State == flow.ReclaimSkipped {
			out.Printf("%s: skipped: %s\n", t.Table, t.Message)
			continue
		}
		out.Printf("%s: %s\n", t.Table, line(t))
		if kept := stays(t); kept != "" {
			out.Item("kept: %s", kept)
			if t.Erasure != nil && t.State == flow.ReclaimPlanned {
				out.Item("if that is from before a delete, the table will not be erased, and grows by what is rewritten")
			}
		}
		for _, release := range releases(t) {
			out.Item("%s", release)
		}
		for _, holder := range holders(t) {
			out.Item("%s", holder.Text())
			out.Step(holder.Step)
		}
		if t.State != flow.ReclaimFailed && t.Message != "" {
			out.Item("%s", t.Message)
			out.Step(t.Step)
		}
	}
	if hidden := notable[len(shown):]; len(hidden) > 0 {
		out.Printf("and %d more%s, which -o wide shows\n", len(hidden), exceptions(hidden))
	}
	if len(shown) > 0 {
		out.Blank()
	}
}

// exceptions counts the tables that have failed, are protected or are skipped, in parentheses. They free little, and so come
// last in a list.
func exceptions(tables []*flow.ReclaimedTable) string {
	const failed, protected, skipped = "failed", "protected by a rule", "skipped"
	counts := map[string]int{}
	for _, t := range tables {
		switch {
		case t.State == flow.ReclaimFailed:
			counts[failed]++
		case t.Protected:
			counts[protected]++
		case t.State == flow.ReclaimSkipped:
			counts[skipped]++
		}
	}
	var list []string
	for _, kind := range []string{failed, protected, skipped} {
		if counts[kind] > 0 {
			list = append(list, fmt.Sprintf("%d %s", counts[kind], kind))
		}
	}
	if len(list) == 0 {
		return ""
	}
	return " (" + strings.Join(list, ", ") + ")"
}

// protectedTables names those of which a rule has held something back, whether or not the list has room for them.
func protectedTables(out *output.Page, res *flow.ReclaimResult) {
	var names []string
	for _, t := range res.Tables {
		if t.Protected {
			names = append(names, t.Table)
		}
	}
	if len(names) == 0 {
		return
	}
	listed := report.FirstNames(names)
	if out.Wide {
		listed = strings.Join(names, ", ")
	}
	out.Printf("Rules protect all or part of %s: %s\n", safetext.Counted(len(names), "table"), listed)
	out.Line("To override the rules this once, add --ignore-rules.")
}

func (r *Reclaim) plan(out *output.Page, res *flow.ReclaimResult) {
	if r.Options.Where != "" {
		rowsPlan(out, res)
		return
	}
	reclaimedTables(out, res, func(t *flow.ReclaimedTable) string {
		if t.State == flow.ReclaimNothing {
			return text.Bytes(t.Before.Stored) + ", nothing to free"
		}
		return text.Bytes(t.Before.Stored) + "; " + goes(t)
	})
	planned := res.InState(flow.ReclaimPlanned)
	switch {
	case len(res.InState(flow.ReclaimFailed)) == len(res.Tables):
	case len(planned) == 0:
		out.Printf("%s, nothing to free.\n", safetext.Counted(len(res.Tables), "table"))
	case res.DryRun:
		out.Printf("It would delete %s. Nothing was changed.\n", cost(res))
	}
	switch {
	case !slices.ContainsFunc(planned, func(t *flow.ReclaimedTable) bool {
		return t.Compacts || t.Erasure != nil || t.Before.ExpiredVersions > 0
	}):
	case !r.Options.Erase && !slices.ContainsFunc(planned, func(t *flow.ReclaimedTable) bool { return !t.ByEngine }):
		out.Printf(statementsBreak + "\n")
	case r.Options.KeepHandles:
		out.Printf(staleHandlesBreak + "\n")
	case r.Options.Erase:
		out.Printf(handlesBreak + erasesRepairs + "\n")
	default:
		out.Printf(handlesBreak + orKeepHandles + "\n")
	}
	protectedTables(out, res)
	if slices.ContainsFunc(res.Tables, func(t *flow.ReclaimedTable) bool { return flow.Matters(t.Space().RecentOrphans, t.Space().Stored) }) {
		out.Printf("Uncommitted files go once none was written for %s. If no write or build is in flight, add --orphan-age 1s.\n", r.Options.OrphanAge.InDays())
	}
}

func (r *Reclaim) freed(out *output.Page, res *flow.ReclaimResult) {
	if r.Options.Where != "" {
		rowsErased(out, res)
		return
	}
	out.Blank()
	reclaimedTables(out, res, func(t *flow.ReclaimedTable) string {
		if t.State == flow.ReclaimPlanned {
			return "not finished; some of its versions may be gone"
		}
		return fmt.Sprintf("%s, now %s", text.Bytes(t.Before.Stored), text.Bytes(t.Space().Stored))
	})
	bytes := text.Bytes(max(res.Freed, 0))
	if len(res.InState(flow.ReclaimPlanned)) > 0 { // the jobs of those were not counted
		bytes = "at least " + bytes
	}
	if res.FellShort() {
		bytes += " of the planned " + text.Bytes(res.Planned)
	}
	out.Printf("Freed %s in %s.\n", bytes, seconds(res.Seconds))
	if !r.Options.Erase {
		return
	}
	erased := slices.DeleteFunc(slices.Clone(res.Tables), func(t *flow.ReclaimedTable) bool { return t.Erasure == nil || !t.Erasure.Erased })
	said := fmt.Sprintf("Erased %d of %s", len(erased), safetext.Counted(len(res.Tables), "table"))
	if len(erased) == len(res.Tables) {
		said += ": no value that was removed before this command is left in any file."
	} else {
		said += "; the rest may still have removed values."
	}
	out.Line(said)
	out.Printf(unseen + "\n")
}

func seconds(s float64) string { return text.Duration(time.Duration(s * float64(time.Second))) }
