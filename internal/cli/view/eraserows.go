package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

const rowsChange = `Each tag, pin and branch keeps its name and its version number, and its other rows keep their order and their row ids.
The offsets after an erased row shift, so a seeded shuffle or a saved position of a loader no longer gives the same rows.
The numbers of the deleted versions no longer open. A program that has the table open can get "Not found", until it reopens it.
Checkpoints of builds and what repairs have set aside are deleted too, so no repair can be undone.
`

// mostNames is how many branches, tags and pins of a table are listed without -o wide.
const mostNames = 100

// rowsCost says what the plan of an erasure of rows deletes.
func rowsCost(res *flow.ReclaimResult) string {
	var names int
	var versions int64
	planned := res.InState(flow.ReclaimPlanned)
	for _, t := range planned {
		names += len(withRows(t.Erasure.Rows.Planned))
		versions += t.Before.ExpiredVersions
	}
	return fmt.Sprintf("the matching rows of %s, and %s, in %s",
		safetext.Counted(names, "named version"), safetext.Counted(versions, "old version"), safetext.Counted(len(planned), "table"))
}

func withRows(losses []redaction.RowLoss) []redaction.RowLoss {
	return slices.DeleteFunc(slices.Clone(losses), func(loss redaction.RowLoss) bool { return loss.Rows == 0 })
}

// erasedTables shows each table with a first line and a list of losses. One that has failed before it had a plan is left to the error.
func erasedTables(out *output.Page, res *flow.ReclaimResult, describe func(*flow.ReclaimedTable) (string, []redaction.RowLoss)) {
	for _, t := range res.Tables {
		if t.Erasure == nil || t.Erasure.Rows == nil {
			continue
		}
		line, losses := describe(t)
		out.Printf("%s: %s\n", t.Table, line)
		shown := output.First(out, mostNames, losses)
		for _, loss := range shown {
			out.Item("%s %s: %s", loss.Kind, loss.Name, safetext.Counted(loss.Rows, "row"))
		}
		out.More("  ", len(losses)-len(shown)+int(t.Erasure.Rows.MoreNames))
		for _, remark := range t.Erasure.Rows.Remarks {
			out.Item("%s", remark)
		}
		for _, holder := range t.Erasure.Holders {
			out.Item("%s", holder.Text())
			out.Step(holder.Step)
		}
		out.Blank()
	}
}

func rowsWork(t *flow.ReclaimedTable) (string, []redaction.RowLoss) {
	rows := t.Erasure.Rows
	var work []string
	if rows.Resumes {
		work = append(work, "finish an earlier erasure")
	}
	if rows.Files+rows.Indexes > 0 {
		rewrites := "rewrite " + safetext.Counted(rows.Files, "data file")
		if rows.Indexes > 0 {
			rewrites += " and rebuild " + safetext.Counted(rows.Indexes, "index")
		}
		work = append(work, fmt.Sprintf("%s (about %s to write)", rewrites, text.Bytes(rows.Bytes)))
	}
	if deletes := goes(t); deletes != "" {
		work = append(work, deletes)
	}
	if !rows.Possible {
		work = []string{"it cannot be erased, and stays as it is"}
	} else if len(work) == 0 {
		work = []string{"no data file has to be rewritten"}
	}
	return text.Bytes(t.Before.Stored) + "; " + strings.Join(work, ", "), rows.Planned
}

func rowsPlan(out *output.Page, res *flow.ReclaimResult) {
	erasedTables(out, res, rowsWork)
	if slices.ContainsFunc(res.Tables, func(t *flow.ReclaimedTable) bool {
		return t.Erasure != nil && t.Erasure.Rows != nil && t.Erasure.Rows.Possible
	}) {
		out.Printf(rowsChange)
	}
	if res.DryRun {
		out.Line("Nothing was changed.")
	}
	protectedTables(out, res)
}

func rowsErased(out *output.Page, res *flow.ReclaimResult) {
	out.Blank()
	erasedTables(out, res, func(t *flow.ReclaimedTable) (string, []redaction.RowLoss) {
		rows := t.Erasure.Rows
		switch {
		case !rows.Possible:
			return "not erased", nil
		case !rows.Finished:
			return "not finished; run the same command again", nil
		}
		return fmt.Sprintf("%s, now %s; wrote %s", text.Bytes(t.Before.Stored), text.Bytes(t.Space().Stored), text.Bytes(rows.Written)), rows.Lost
	})
	erased := slices.DeleteFunc(slices.Clone(res.Tables), func(t *flow.ReclaimedTable) bool { return t.Erasure == nil || !t.Erasure.Erased })
	out.Printf("Erased %d of %s in %s", len(erased), safetext.Counted(len(res.Tables), "table"), seconds(res.Seconds))
	if len(erased) == len(res.Tables) {
		out.Line(": no version has the matching rows, and no file has their values.")
	} else {
		out.Line("; the rest may still have values of the matching rows.")
	}
	if slices.ContainsFunc(erased, func(t *flow.ReclaimedTable) bool { return len(t.Erasure.Rows.Lost) > 0 }) {
		out.Printf("A receipt without the filter is in the table's folder %s.\n", redaction.ErasuresFolder)
	}
	out.Printf(unseen + "\n")
}
