package view

import (
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// redrawEvery is the least time between two progress lines.
const redrawEvery = 100 * time.Millisecond

// ScanProgress returns a function that shows how far a scan is.
func ScanProgress(c *output.Console) func(*flow.ScanResult) {
	var drawn time.Time
	return func(r *flow.ScanResult) {
		if now := c.Now(); now.Sub(drawn) >= redrawEvery {
			drawn = now
			c.Status(scanSummary(r))
		}
	}
}

// Scan shows the tables that need maintenance, and the commands that help.
func Scan(out *output.Page, r *flow.ScanResult) {
	notable := slices.DeleteFunc(slices.Clone(r.Tables), func(t flow.ScannedTable) bool {
		return !t.Ails() && (!out.Wide || len(t.Problems) == 0) && len(t.Notices) == 0 && t.MemWAL.Empty()
	})
	shown := output.First(out, output.Many, notable)
	for _, t := range shown {
		scannedTable(out, t)
	}
	if len(r.Tables) > 0 {
		out.Line(scanSummary(r))
	}
	if i := slices.IndexFunc(r.Tables, func(t flow.ScannedTable) bool { return t.Unchecked }); i >= 0 {
		out.Printf("not all files were looked for, as in %s; try --listing\n", r.Tables[i].Table)
	}
	if more := len(notable) - len(shown); more > 0 {
		out.Printf("%d of them are not shown; see all with -o wide\n", more)
	}
	gapsText(out, r.Notices, r.Skipped)
	out.FewNotices(output.Labelled(r.Retention))
	deadSpace(out, r.Space)
	if r.Writes != nil {
		section(out, "Writes without an index", r.Writes.Notices())
		out.Step(r.Writes.Step)
	}
	section(out, gainHeading, flow.AdvisedColumns(r.IndexAdvice, nil, func(string) remedy.Step { return r.Step }))
	if r.Curable() {
		out.Printf("\nThe commands \"table\" and \"index\" need a master. To do the maintenance without one: %v\n", r.Step)
	} else {
		out.Step(r.Step)
	}
}

const gainHeading = "Would gain from an index"

// section lists notices under a heading, without their steps.
func section(out *output.Page, heading string, list reason.Notices) {
	if len(list) > 0 {
		out.Printf("\n%s\n", heading)
	}
	for _, n := range list {
		out.Item("%s: %s", n.Subject, n.Text())
	}
}

func scannedTable(out *output.Page, t flow.ScannedTable) {
	out.Line(t.Table)
	for _, p := range t.Problems {
		out.Item("%s", p.Detail)
		if !p.IsMaintenance() {
			out.Step(p.Step)
		}
	}
	if !t.MemWAL.Empty() {
		out.Item("MemWAL: %s", text.MemWAL(t.MemWAL))
	}
	for _, n := range t.Notices {
		out.Item("refused: %s [%s]", n.Text(), n.Code)
		out.Step(n.Step)
	}
	for _, step := range t.Cures() {
		out.Step(step)
	}
	out.Blank()
}

func scanSummary(r *flow.ScanResult) string {
	read := safetext.Counted(len(r.Tables), "table") + " read, "
	switch {
	case r.Ailing > 1:
		return fmt.Sprintf("%s%d need maintenance", read, r.Ailing)
	case r.Ailing == 1:
		return read + "1 needs maintenance"
	case r.Space != nil:
		return read + text.Bytes(r.Space.Dead) + " of dead space"
	case len(r.Retention) > 0 && len(r.Unindexed) == 0:
		return read + "no index needs maintenance"
	case len(r.Unindexed) > 0:
		return read + "none needs maintenance, but searches would gain from an index"
	}
	return read + "none needs maintenance"
}

func deadSpace(out *output.Page, d *flow.DeadSpace) {
	const leastPromised = 50e3
	if d == nil {
		return
	}
	out.Printf("\nDead space\n")
	shown := output.First(out, output.Few, d.Tables)
	for _, t := range shown {
		out.Item("%s", deadLine(t))
	}
	out.More("  ", len(d.Tables)-len(shown))
	switch {
	case d.Command == nil:
	case d.Reclaimable < leastPromised:
		out.Item("to see what can be freed: %v", d.Command)
	default:
		out.Item("to free about %s now, and lose the history: %v", text.Bytes(d.Reclaimable), d.Command)
	}
}

func deadLine(t flow.DeadTable) string {
	return fmt.Sprintf("%s: %s of %s: %s", t.Table, text.Bytes(t.Dead()), text.Bytes(t.Stored), t.Holders(t.Dead()))
}
