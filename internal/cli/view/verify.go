package view

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// totalLoss says what the plans of some tables cost together.
func totalLoss(planned []*flow.CheckedTable) string {
	var sum integrity.Loss
	proven := true
	for _, t := range planned {
		sum = sum.Plus(t.Report.Plan.Loss)
		proven = proven && text.PlanLoss(t.Report, t.Options) == text.NoLoss
	}
	if proven {
		return text.NoLoss
	}
	return sum.Words()
}

// Verify shows a verify or a repair.
type Verify struct {
	*output.Console
	Options integrity.Options
	Yes     bool

	shown bool // the plans
}

// Confirm shows the plans of the repairs, and has the user accept their loss.
func (v *Verify) Confirm(ctx context.Context, res *flow.VerifyResult) error {
	v.shown = true
	if err := v.Show(func(out *output.Page) { v.findingsText(out, res, false) }); err != nil {
		return err
	}
	planned := res.Repairable()
	return v.Console.Confirm(ctx, v.Yes, fmt.Sprintf("This repairs %s: %s", safetext.Counted(len(planned), "table"), totalLoss(planned)))
}

// Result prints what was found, or what the repairs have left.
func (v *Verify) Result(res *flow.VerifyResult) error {
	if res == nil {
		return nil
	}
	return v.Print(res, func(out *output.Page) {
		switch {
		case slices.ContainsFunc(res.Tables, func(t *flow.CheckedTable) bool { return t.Accepted }):
			v.repairedText(out, res)
		case !v.shown:
			v.verifyText(out, res)
		}
	})
}

// reportText shows what a job has found, and its repair.
func reportText(out *output.Page, r *integrity.Report, o integrity.Options, more ...text.Line) {
	c := out.Card()
	var last string
	for _, line := range append(text.Integrity(r, o), more...) {
		name := line.Name
		if name == last {
			line.Name = ""
		}
		addLine(c, line)
		last = name
	}
	c.End()
}

// findingsText shows the tables that the reader has to know of: of many, only those with damage or a note of their own.
func (v *Verify) findingsText(out *output.Page, res *flow.VerifyResult, withNext bool) {
	for _, t := range res.Tables {
		switch {
		case t.State == flow.StateDamaged:
			out.Printf("%s: damaged\n", t.Table)
		case t.State == flow.StateHealthy && (len(res.Tables) == 1 || out.Wide || t.Report.HasNews() || t.Report != nil && t.Report.Key.HasDuplicates()):
			out.Printf("%s: no damage found\n", t.Table)
		case t.State == flow.StateSkipped:
			out.Printf("%s: skipped: %s\n", t.Table, t.Message)
			out.Blank()
			continue
		default:
			continue
		}
		reportText(out, t.Report, t.Options, v.copyLines(t)...)
		if withNext {
			out.Next(t.Step)
		}
		if len(res.Tables) > 1 {
			out.Blank()
		}
	}
}

// copyLines says which copy a damaged table has in the folder that --from names.
func (v *Verify) copyLines(t *flow.CheckedTable) []text.Line {
	switch {
	case t.State != flow.StateDamaged, t.Copy == v.Options.Copy:
		return nil
	case t.NoCopy:
		return []text.Line{{Name: "copy", Value: fmt.Sprintf("none found in %s, so the plan uses none", local.Folder(v.Options.Copy))}}
	}
	return []text.Line{{Name: "copy", Value: local.Folder(t.Copy).String()}}
}

// verifyText is the result of a command that has changed nothing.
func (v *Verify) verifyText(out *output.Page, res *flow.VerifyResult) {
	v.findingsText(out, res, true)
	v.summaryText(out, res)
	if len(res.Tables) > 1 && len(res.InState(flow.StateHealthy)) > 0 && v.Options.ReadShare == 0 {
		out.Line("Only the structure was checked. To decode the rows and query the indexes, too, add --read-data.")
	}
}

func (v *Verify) summaryText(out *output.Page, res *flow.VerifyResult) {
	if len(res.Tables) == 1 {
		return
	}
	var counts []string
	for _, state := range []flow.TableState{flow.StateDamaged, flow.StateRepaired, flow.StateFailed, flow.StateUnfinished, flow.StateSkipped, flow.StateHealthy} {
		if n := len(res.InState(state)); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, state))
		}
	}
	out.Printf("%s: %s\n", safetext.Counted(len(res.Tables), "table"), strings.Join(counts, ", "))
}

// repairedText is the result of the repairs. It repeats their steps, which say what is left to the application.
func (v *Verify) repairedText(out *output.Page, res *flow.VerifyResult) {
	for _, t := range res.Tables {
		if !t.Accepted || t.State == flow.StateFailed && t.Undo == "" {
			continue
		}
		switch r := t.Report; {
		case t.State == flow.StateHealthy:
			out.Printf("\n%s: nothing was changed: the damage is gone\n", t.Table)
		case t.State == flow.StateDamaged && !r.Repaired:
			out.Printf("\n%s: %s\n", t.Table, cmp.Or(t.Message, "not repaired"))
			reportText(out, r, t.Options)
		case r != nil && r.Repaired && t.State != flow.StateFailed:
			repairCard(out, t)
		default:
			out.Printf("\n%s: the repair has not finished\n", t.Table)
		}
		if t.State != flow.StateFailed {
			out.Next(t.Step)
		}
		if t.Undo != "" {
			out.Printf("To take it back: %s\n", output.Unbroken(t.Undo))
		}
	}
	if len(res.Tables) > 1 {
		out.Blank()
	}
	v.summaryText(out, res)
}

func repairCard(out *output.Page, t *flow.CheckedTable) {
	how := "repaired"
	if t.State == flow.StateDamaged {
		how = "repaired in part"
	}
	out.Printf("\n%s: %s\n", t.Table, how)
	c := out.Card()
	if plan := t.Report.Plan; plan != nil {
		name := "done"
		for _, step := range text.Steps(plan) {
			c.Add(name, step)
			name = ""
		}
		c.Add("loss", text.PlanLoss(t.Report, t.Options))
		c.Add("still damaged", cmp.Or(plan.Obstacle, t.Message))
	}
	if t.Report.Record != "" {
		c.Addf("record", "%s, with all that was set aside", t.Report.Record)
	}
	c.End()
}

// UndoPlan shows what an undo would do.
func UndoPlan(out *output.Page, p *flow.UndoPlan) {
	out.Printf("Undo of job %d, a %s\n", p.Undoes.ID, p.Undoes.Spec.Mutation)
	c := out.Card()
	c.Add("table", p.Table)
	if result := p.Undoes.Result; result != nil {
		c.Add("job ended", out.At(result.At))
	}
	c.Add("its result", text.Happened(p.Undoes))
	c.Add("if undone", p.Effect)
	c.End()
}

// Undone shows what an undo has done. flags give another command the same master.
func Undone(out *output.Page, p *flow.UndoPlan, undo api.Job, flags []string) {
	if !undo.WentWell() {
		return
	}
	out.Printf("%s: %s\n", p.Table, text.Happened(undo))
	if p.Undoes.Spec.Mutation == mutation.Repair && !p.Undoes.OnlyLateDeletes() {
		out.Printf("To see the damage: %v\n", remedy.Lancemaster("verify", p.Table).With(flags...))
	}
}
