package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Integrity says what a VERIFY or a REPAIR has found, and what the repair does. Lines of one kind follow each other and
// have the same name. A nil report has no lines. The options are those of its job.
func Integrity(r *integrity.Report, o integrity.Options) []Line {
	if r == nil {
		return nil
	}
	var l lines
	l.add(r.Version > 0, "checked", "version %d, with %s", r.Version, safetext.Counted(r.Rows, "row"))
	l.add(r.Version == 0, "checked", "no version has a whole manifest")
	for _, f := range r.Findings {
		l.add(true, cmp.Or(scopeNames[f.Scope], "damaged"), "%s", finding(f))
	}
	l.add(r.MoreFindings > 0, "not listed", "%s", safetext.Counted(r.MoreFindings, "more damaged file"))
	if r.Plan != nil {
		l.addPlan(r, o)
	}
	if r.Key != nil {
		l.add(true, "key", "%s", key(r.Key))
	}
	l.add(r.Record != "", "record", "%s has the repair's record and all that it set aside", r.Record)
	for _, warning := range r.Notices().Of(reason.Warning) {
		l.addNotice("warning", warning)
	}
	for _, note := range r.Notices().Of(reason.Note) {
		l.addNotice("note", note)
	}
	return l
}

var keySources = map[integrity.KeySource]string{
	integrity.KeyOfRule: "as the rule says", integrity.KeyOfSchema: "the primary key", integrity.KeyOfUpserts: "as upserts show",
}

func key(k *integrity.Key) string {
	name := keyName(k.Columns)
	switch {
	case len(k.Candidates) > 0:
		var names []string
		for _, columns := range k.Candidates {
			names = append(names, keyName(columns))
		}
		return "upserts match by " + strings.Join(names, " or ") + ", so duplicates were not counted"
	case k.Guessed:
		return "upserts probably match by " + name + ", so duplicates were not counted"
	}
	name += ", " + cmp.Or(keySources[k.Source], string(k.Source))
	switch {
	case k.Duplicates == nil || k.ExtraRows == nil:
		return name
	case *k.Duplicates == 0:
		return name + ": no duplicates"
	}
	return fmt.Sprintf("%s: %s, with %s; lancemaster removes none", name, safetext.Counted(*k.Duplicates, "duplicate key"), safetext.Counted(*k.ExtraRows, "extra row"))
}

func keyName(columns []string) string {
	if len(columns) == 1 {
		return columns[0]
	}
	return "(" + strings.Join(columns, ", ") + ")"
}

var scopeNames = map[integrity.Scope]string{integrity.History: "old versions", integrity.Recorded: "known loss"}

func (l *lines) addPlan(r *integrity.Report, o integrity.Options) {
	p := r.Plan
	name := "repair"
	if r.Repaired {
		name = "repaired"
	}
	for _, step := range Steps(p) {
		l.add(true, name, "%s", step)
	}
	l.add(len(p.Steps) > 0, "loss", "%s", PlanLoss(r, o))
	l.add(p.Lossy(), "backup", "%s", BackupHint(r, o))
	for _, a := range p.Alternatives {
		l.add(!r.Repaired, "alternative", "--strategy %s: %s", a.Strategy, a.Text)
	}
	for _, file := range p.Leftovers {
		l.add(true, "left over", "%s", file)
	}
	l.add(p.MoreLeftovers > 0, "left over", "and %s", safetext.Counted(p.MoreLeftovers, "more file"))
	l.add(len(p.Leftovers) > 0, "left over", "the manifests of their commits are lost, so no version has the rows in these files")
	obstacles := r.Notices().Of(reason.Failure)
	l.add(p.Obstacle != "" && len(obstacles) == 0, "obstacle", "%s", p.Obstacle)
	for _, obstacle := range obstacles {
		l.addNotice("obstacle", obstacle)
	}
}

// Steps returns the texts of a plan's steps, numbered if there are several.
func Steps(p *integrity.Plan) []string {
	var texts []string
	for i, step := range p.Steps {
		if len(p.Steps) > 1 {
			step.Text = fmt.Sprintf("%d. %s", i+1, step.Text)
		}
		texts = append(texts, step.Text)
	}
	return texts
}

// NoLoss is said only of a plan that proves it.
const NoLoss = "no row is lost"

// PlanLoss says what a report's plan costs, or why it is not certain that it costs nothing.
func PlanLoss(r *integrity.Report, o integrity.Options) string {
	p := r.Plan
	counted := p.Loss.Words()
	switch {
	case p.Lossy():
		return counted
	case p.Obstacle != "":
		return counted + ", but some damage remains"
	case o.Copy != "" && slices.ContainsFunc(p.Steps, mayUseCopy) && !r.Says(reason.CopyUseless):
		return counted + ", but Lance has no checksums to prove the copy right"
	case !p.Automatic, r.Version == 0: // without a whole manifest, nothing says which rows there were
		return counted + ", but the table's files cannot prove it"
	}
	return NoLoss
}

func mayUseCopy(s integrity.Step) bool {
	return !slices.Contains([]string{"set_aside", "rebuild_index", "drop_index", integrity.DeleteRows, "record"}, s.Action)
}

// BackupHint says how a backup can lessen the loss of a plan. It is empty if there is no loss.
func BackupHint(r *integrity.Report, o integrity.Options) string {
	switch {
	case !r.Plan.Lossy():
		return ""
	case len(r.Findings) > 0 && !slices.ContainsFunc(r.Findings, func(f integrity.Finding) bool { return f.Problem != integrity.Stray }):
		return "none would help; if the conflict copy holds another machine's write, repeat that write here"
	case r.Repaired:
		return "if you have one, undo this repair, and repair again with --from COPY"
	case o.Copy != "":
		return "this copy does not prevent the loss; try --from with another one"
	}
	return "if you have one, repair with --from COPY to take the damaged files from it"
}

// finding says what is wrong with a file, and which rows and versions that affects.
func finding(f integrity.Finding) string {
	if f.Problem == integrity.Unapplied {
		return oneLine(f.Detail)
	}
	text := fmt.Sprintf("%s file %s is %s", f.Kind, f.File, f.Problem)
	if f.File == "_versions" {
		text = "the folder _versions is missing or empty"
	}
	if f.Detail != "" && f.Detail != "it is "+f.Problem {
		text += " (" + oneLine(f.Detail) + ")"
	}
	var affected []string
	for _, part := range []string{prefixed("index ", f.Index), affectedRows(f), affectedVersions(f), prefixed("branch ", f.Branch)} {
		if part != "" {
			affected = append(affected, part)
		}
	}
	if len(affected) == 0 {
		return text
	}
	return text + "; it affects " + strings.Join(affected, ", ")
}

func prefixed(what, name string) string {
	if name == "" {
		return ""
	}
	return what + name
}

func affectedRows(f integrity.Finding) string {
	switch rows := safetext.Counted(f.Rows, "row"); {
	case f.Fragment == nil && f.Rows == 0:
		return ""
	case f.Fragment == nil:
		return rows
	case f.Rows == 0:
		return fmt.Sprintf("fragment %d", *f.Fragment)
	case f.FirstRow == nil:
		return fmt.Sprintf("%s of fragment %d", rows, *f.Fragment)
	default:
		return fmt.Sprintf("%s of fragment %d from offset %d", rows, *f.Fragment, *f.FirstRow)
	}
}

func affectedVersions(f integrity.Finding) string {
	switch last := max(f.FirstVersion, f.LastVersion); {
	case last == 0:
		return ""
	case f.FirstVersion == 0 || f.FirstVersion == last:
		return fmt.Sprintf("version %d", last)
	default:
		return fmt.Sprintf("versions %d to %d", f.FirstVersion, last)
	}
}
