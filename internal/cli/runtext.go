package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// jobText shows a job that has ended.
func (r *runner) jobText(out *page, j api.Job) {
	found := j.Report()
	table := text.TableName(j.Target)
	switch {
	case blames(j):
		out.notice(r.byPath(failureNotice(j), table, j.Target.Locator))
	case foundNoSafeType(j):
	case r.quiet && !found.Repairable() && (found == nil || !found.Repaired):
	case out.wide:
		out.printf("%s: %s (job %d, %s)\n", table, text.Happened(j), j.ID, text.Duration(text.Took(j, out.now)))
		caveatsText(out, j)
	case found.Repairable() && !r.repairs(): // the table's notice names the file
		out.printf("%s: found damage (job %d)\n", table, j.ID)
	default:
		all := clauses(text.Brief(j))
		out.printf("%s: %s (job %d)\n", table, all[0], j.ID)
		for _, clause := range all[1:] {
			out.step("", clause)
		}
	}
	r.repairText(out, j)
}

func failureNotice(j api.Job) notice {
	return notice{kind: noticeFailed, subject: fmt.Sprintf("job %d, %s", j.ID, subjectOf(j)), message: text.Happened(j), why: j.Why}
}

// byPath rewrites the commands of a notice that take a path. Once the session's own master has stopped, no name finds a table.
func (s *folderSession) byPath(n notice, table, locator string) notice {
	if s.own == nil || locator == "" {
		return n
	}
	path := folder(locator).String()
	commands := strings.NewReplacer(
		job.RepairCommand(table).String(), job.RepairCommand(path).String()+s.sameMaster(),
		"lancemaster verify "+safetext.Quoted(table), "lancemaster verify "+safetext.Quoted(path)+s.sameMaster(),
		"lancemaster reclaim FOLDER", s.reclaimCommand(),
	)
	n.message = commands.Replace(n.message)
	n.why.Next = commands.Replace(n.why.Next)
	return n
}

// masterHint says how to get a master, if the page has a command that needs one.
func (s *folderSession) masterHint(out *page) {
	if s.own == nil {
		return
	}
	for line := range strings.Lines(out.text.String()) {
		_, command, _ := cutCommand(line)
		if words := strings.Fields(command); len(words) > 1 && slices.Contains([]string{"index", "table", "keep", "job", "doctor"}, words[1]) {
			up := "lancemaster up " + safetext.Quoted(folder(s.catalog.Root).String()) + dataFlag(s.local.data)
			out.printf("The command %q needs a running master:\n  %s\n", words[1], up)
			return
		}
	}
}

func (r *runner) repairs() bool {
	return slices.ContainsFunc(r.result.Rules, func(rule rule.Rule) bool { return rule.Repair })
}

// repairText says what a repair has cost, since nobody was asked, or what one would cost that is left to a person.
func (r *runner) repairText(out *page, j api.Job) {
	found := j.Report()
	if found.Repairable() && found.Plan.Lossy() && (!r.repairs() || !found.Plan.Automatic) {
		out.item("if you repair it: %s", text.Loss(found.Plan.Loss))
		out.item("backup: %s", text.BackupHint(found, j.Spec.Integrity))
	}
	if found == nil || !found.Repaired {
		return
	}
	for _, line := range text.Integrity(found, j.Spec.Integrity) {
		if slices.Contains([]string{"loss", "backup", "left over", "record"}, line.Name) {
			out.item("%s: %s", line.Name, line.Value)
		}
	}
	out.step("", "to take it back: "+r.undoCommand(j.ID))
}

// resultText ends with the most urgent notices, which then stay on the screen.
func (r *runner) resultText(out *page) {
	res := &r.result
	for _, j := range res.Open {
		fmt.Fprintf(out, "%s: job %d is not finished: %s\n", text.TableName(j.Target), j.ID, text.Standing(j))
		if res.Master == "" && j.Progress.Stage != "build_parts" {
			out.item("This stage starts over. If the next run gets no further, raise --timeout.")
		}
	}
	if !r.quiet {
		out.printf("%s, in %s.\n", res.summary(), text.Duration(r.now().Sub(r.began)))
		if out.wide {
			gainsText(out, "Measured", text.Measures(res.Gains))
			gainsText(out, "Gained", text.Work(res.Gains))
		}
	}
	spaced := r.quiet
	for _, list := range slices.Concat(r.advice(out), res.remaining(out), r.troubles()) {
		list = r.shown.choose(list, r.quiet, out.wide)
		if len(list) == 0 {
			continue
		}
		if !spaced {
			fmt.Fprintln(out)
			spaced = true
		}
		out.notices(list, r.quiet || list[0].once || list[0].kind == noticeLoss) // no later run would show the rest
	}
	r.masterHint(out)
}

func (res *runResult) summary() string {
	did := text.Counted(len(res.Jobs), "job")
	switch {
	case res.Failed > 0:
		did += fmt.Sprintf(", of which %d failed", res.Failed)
	case len(res.Jobs)+len(res.Attention) == 0 && res.Finished && !slices.ContainsFunc(res.Later, func(w report.PlannedJob) bool { return !w.Optional }):
		did = "nothing was due"
	}
	if res.Finished && slices.ContainsFunc(res.Later, func(w report.PlannedJob) bool { return !w.Refused && !w.Optional }) {
		did += ", some work deferred"
	}
	if len(res.Refused) > 0 {
		did += ", some work refused"
	}
	if !res.Finished {
		did += fmt.Sprintf(", %s not finished", text.Counted(res.Left, "table"))
	}
	return text.Counted(res.Tables, "table") + ", " + did
}
