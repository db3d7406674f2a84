package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// reportText shows what a job has found, and its repair.
func reportText(out *page, r *integrity.Report, o integrity.Options, more ...text.Line) {
	c, last := newCard(out), ""
	for _, line := range append(text.Integrity(r, o), more...) {
		if line.Name == last {
			c.add("", line.Value)
		} else {
			c.add(line.Name, line.Value)
		}
		last = line.Name
	}
	c.end()
}

// findingsText shows the tables that the reader has to know of: of many, only those with damage or a note of their own.
func (v *verification) findingsText(out *page, withNext bool) {
	for _, t := range v.result.Tables {
		switch {
		case t.State == stateDamaged:
			fmt.Fprintf(out, "%s: damaged\n", t.Table)
		case t.State == stateHealthy && (len(v.result.Tables) == 1 || out.wide || hasNews(t.Report) || t.Report != nil && t.Report.Key.HasDuplicates()):
			fmt.Fprintf(out, "%s: no damage found\n", t.Table)
		case t.State == stateSkipped:
			fmt.Fprintf(out, "%s: skipped: %s\n", t.Table, t.Message)
			fmt.Fprintln(out)
			continue
		default:
			continue
		}
		reportText(out, t.Report, t.options, v.copyLines(t)...)
		if withNext && t.Next != "" {
			fmt.Fprintf(out, "next: %s\n", t.Next)
		}
		if len(v.result.Tables) > 1 {
			fmt.Fprintln(out)
		}
	}
}

// hasNews reports whether a report has a note besides its last one on the limits of every check.
func hasNews(r *integrity.Report) bool {
	if r == nil || len(r.Notes) == 0 {
		return false
	}
	routine := strings.HasPrefix(r.Notes[0], "only the structure was checked") || strings.Contains(r.Notes[0], "Lance has no checksums")
	return len(r.Notes) > 1 || !routine
}

// copyLines says which copy a damaged table has in the folder that --from names.
func (v *verification) copyLines(t *checkedTable) []text.Line {
	switch {
	case t.State != stateDamaged, t.Copy == v.options.Copy:
		return nil
	case t.NoCopy:
		return []text.Line{{Name: "copy", Value: fmt.Sprintf("none found in %s, so the plan uses none", folder(v.options.Copy))}}
	}
	return []text.Line{{Name: "copy", Value: folder(t.Copy).String()}}
}

// verifyText is the result of a command that has changed nothing.
func (v *verification) verifyText(out *page) {
	v.findingsText(out, true)
	v.summaryText(out)
	if len(v.result.Tables) > 1 && len(v.inState(stateHealthy)) > 0 && v.options.ReadShare == 0 {
		fmt.Fprintln(out, "Only the structure was checked. To decode the rows and query the indexes, too, add --read-data.")
	}
}

func (v *verification) summaryText(out *page) {
	if len(v.result.Tables) == 1 {
		return
	}
	var counts []string
	for _, state := range []tableState{stateDamaged, stateRepaired, stateFailed, stateUnfinished, stateSkipped, stateHealthy} {
		if n := len(v.inState(state)); n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, state))
		}
	}
	fmt.Fprintf(out, "%s: %s\n", text.Counted(len(v.result.Tables), "table"), strings.Join(counts, ", "))
}

// repairedText is the result of the repairs. It repeats their steps, which say what is left to the application.
func (v *verification) repairedText(out *page) {
	for _, t := range v.result.Tables {
		if t.repair == nil || t.State == stateFailed && t.Undo == "" {
			continue
		}
		switch r := t.Report; {
		case t.State == stateHealthy:
			fmt.Fprintf(out, "\n%s: nothing was changed: the damage is gone\n", t.Table)
		case t.State == stateDamaged && !r.Repaired:
			fmt.Fprintf(out, "\n%s: %s\n", t.Table, cmp.Or(t.Message, "not repaired"))
			reportText(out, r, t.options)
		case r != nil && r.Repaired && t.State != stateFailed:
			repairCard(out, t)
		default:
			fmt.Fprintf(out, "\n%s: the repair has not finished\n", t.Table)
		}
		if t.Next != "" && t.State != stateFailed {
			fmt.Fprintf(out, "next: %s\n", t.Next)
		}
		if t.Undo != "" {
			fmt.Fprintf(out, "To take it back: %s\n", t.Undo)
		}
	}
	if len(v.result.Tables) > 1 {
		fmt.Fprintln(out)
	}
	v.summaryText(out)
}

func repairCard(out *page, t *checkedTable) {
	how := "repaired"
	if t.State == stateDamaged {
		how = "repaired in part"
	}
	fmt.Fprintf(out, "\n%s: %s\n", t.Table, how)
	c := newCard(out)
	if plan := t.Report.Plan; plan != nil {
		name := "done"
		for _, step := range text.Steps(plan) {
			c.add(name, step)
			name = ""
		}
		c.add("loss", text.PlanLoss(t.Report, t.options))
		c.add("still damaged", cmp.Or(plan.Obstacle, t.Message))
	}
	if t.Report.Record != "" {
		c.addf("record", "%s, with all that was set aside", t.Report.Record)
	}
	c.end()
}

// repairCommand finds the damage of a report again, and makes the same plan.
func repairCommand(table string, o integrity.Options, r *integrity.Report) string {
	command := "lancemaster repair " + safetext.Quoted(table)
	if (o.ReadShare > 0 || o.ReadBytes > 0) && slices.ContainsFunc(r.Findings, needsDecoding) {
		command += " --read-data"
	}
	if o.Copy != "" {
		command += " --from " + safetext.Quoted(folder(o.Copy).String())
	}
	if o.Strategy != "" {
		command += " --strategy " + string(o.Strategy)
	}
	return command
}

// needsDecoding reports whether a check of the structure alone may miss a finding.
func needsDecoding(f integrity.Finding) bool {
	inside := f.Problem == "zeroed" || f.Problem == "corrupt"
	return f.Kind == "blob" || inside && (f.Kind == "data" || f.Kind == "index" || f.Kind == "deletion")
}
