package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Run shows a run as it goes on. It implements [flow.RunObserver].
type Run struct {
	*output.Console
	Session *local.Session

	repairs bool // a rule allows automatic ones
	log     *noticeLog
}

// ServedBy says that another process does the work.
func (r *Run) ServedBy() {
	if r.Session.Own == nil && !r.Session.Quiet {
		r.Note("the master at %s serves these tables, and does the work", r.Session.Address)
	}
}

// Applied shows the rules, and what they mean for protections and old versions.
func (r *Run) Applied(rules []rule.Rule, follows flow.PlanResult) error {
	r.ServedBy()
	r.repairs = slices.ContainsFunc(rules, func(rule rule.Rule) bool { return rule.Repair })
	r.log = openNoticeLog(r.Session)
	return r.Show(func(out *output.Page) {
		if !r.Session.Quiet {
			shown := output.First(out, output.Few, rules)
			for _, rule := range shown {
				out.Printf("rule for %s: %s\n", rule.Tables, text.Rule(rule))
			}
			out.More("", len(rules)-len(shown))
		}
		protections(out, follows)
		forbiddenText(out, follows.Forbidden, false)
		workWarningsText(out, report.Plan{Work: follows.Work}) // the result of every run names the ignored filters
		if out.Wide || slices.ContainsFunc(follows.Cleanups, func(c report.PlannedCleanup) bool { return c.Error != "" }) {
			cleanupText(out, follows.Plan)
		} else if sum := totalExpiry(follows.Cleanups); sum.Bytes > 0 {
			out.Printf("warning: cleanup deletes %s (see --keep-versions)\n", text.Expiry(sum))
		}
	})
}

// Wants implements [flow.RunObserver].
func (r *Run) Wants(code reason.Code) bool {
	wanted := r.JSON() || !r.Session.Quiet && (r.Wide() || !r.log.has(code))
	if !wanted {
		r.log.keep(code)
	}
	return wanted
}

// Finished shows a job that has ended.
func (r *Run) Finished(j api.Job) error {
	return r.Show(func(out *output.Page) {
		found := j.Report()
		table := text.TableName(j.Target)
		switch {
		case flow.FailsRun(j):
			out.Notice(failureNotice(j))
		case flow.LeftAsItIs(j):
		case r.Session.Quiet && !found.Repairable() && (found == nil || !found.Repaired):
		case out.Wide:
			out.Printf("%s: %s (job %d, %s)\n", table, text.Happened(j), j.ID, text.Duration(text.Took(j, out.Now)))
			for _, line := range text.Caveats(j) {
				out.Item("%s: %s", line.Name, line.Value)
			}
		case found.Repairable() && !r.repairs: // the table's notice names the file
			out.Printf("%s: found damage (job %d)\n", table, j.ID)
		default:
			out.Printf("%s: %s (job %d)\n", table, text.Brief(j), j.ID)
		}
		r.repairCost(out, j)
	})
}

func failureNotice(j api.Job) output.Notice {
	return output.Notice{Label: output.Failed, Subject: fmt.Sprintf("job %d, %s", j.ID, subjectOf(j)), Reason: j.Why}
}

// repairCost says what a repair has cost, since nobody was asked, or what one would cost that is left to a person.
func (r *Run) repairCost(out *output.Page, j api.Job) {
	found := j.Report()
	if found.Repairable() && found.Plan.Lossy() && (!r.repairs || !found.Plan.Automatic) {
		out.Item("if you repair it: %s", found.Plan.Loss.Words())
		out.Item("backup: %s", text.BackupHint(found, j.Spec.Integrity))
	}
	if found == nil || !found.Repaired {
		return
	}
	for _, line := range text.Integrity(found, j.Spec.Integrity) {
		if slices.Contains([]string{"loss", "backup", "left over", "record"}, line.Name) {
			out.Item("%s: %s", line.Name, line.Value)
		}
	}
	out.Item("to take it back:\n    %v", r.Session.UndoCommand(j.ID))
}

// Result prints that of the run, if it has one.
func (r *Run) Result(res *flow.RunResult) error {
	if res == nil {
		return nil
	}
	err := r.Print(res, func(out *output.Page) { r.result(out, res) })
	if err == nil && res.Finished && !r.JSON() {
		_ = r.log.save() // the next run then repeats its notices
	}
	return err
}

// result ends with the most urgent notices, which then stay on the screen.
func (r *Run) result(out *output.Page, res *flow.RunResult) {
	quiet := r.Session.Quiet
	for _, j := range res.Open {
		out.Printf("%s: job %d is not finished: %s\n", text.TableName(j.Target), j.ID, text.Standing(j))
		if res.Master == "" && j.Progress.Stage != "build_parts" {
			out.Item("This stage starts over. If the next run gets no further, raise --timeout.")
		}
	}
	if !quiet {
		out.Printf("%s, in %s.\n", runSummary(res), seconds(res.Seconds))
		if out.Wide {
			gainsText(out, "Measured with lancemaster's test queries", text.Measures(res.Gains))
			gainsText(out, "Gained", text.Work(res.Gains))
		}
	}
	spaced := quiet
	for _, list := range r.notices(out, res) {
		list = r.log.choose(list, quiet, out.Wide)
		if len(list) == 0 {
			continue
		}
		if !spaced {
			out.Blank()
			spaced = true
		}
		if quiet || slices.ContainsFunc(list, showsOnce) || list[0].Label == output.Loss { // no later run would show the rest
			out.Notices(list)
		} else {
			out.FewNotices(list)
		}
	}
	masterHint(out, r.Session)
}

// notices returns a list for each label and each kind of note, the most urgent last.
func (r *Run) notices(out *output.Page, res *flow.RunResult) [][]output.Notice {
	all := output.Labelled(res.Notices)
	if out.Wide {
		all = withDetails(all, res)
	}
	if res.HasStaleHandles() { // the advice holds until the application refreshes its handles
		r.log.keep(reason.StaleHandles)
	}
	for _, task := range res.Later {
		all = append(all, laterNotice(out, task))
	}
	for _, j := range res.Jobs { // many lines of jobs would hide what a repair has cost
		if j.Report().HasLost() {
			all = append(all, lossNotice(text.TableName(j.Target), j))
		}
	}
	var lists [][]output.Notice
	for _, label := range []output.Label{output.Note, output.Deferred, output.Skipped, output.Refused, output.Warning, output.Loss, output.Attention} {
		for _, n := range all {
			if n.Label != label {
				continue
			}
			// A long list is cut, so each kind of advice has its own.
			i := slices.IndexFunc(lists, func(l []output.Notice) bool {
				return l[0].Label == label && (label != output.Note || l[0].Code == n.Code)
			})
			if i < 0 {
				i, lists = len(lists), append(lists, nil)
			}
			lists[i] = append(lists[i], n)
		}
	}
	return lists
}

// withDetails adds what only -o wide shows.
func withDetails(list []output.Notice, res *flow.RunResult) []output.Notice {
	for i, n := range list {
		if n.Code == reason.StaleHandles {
			list[i].Details = strings.Split(text.OpenHandles, "\n")[1:]
		}
		if n.Code == reason.DeadSpace {
			for _, t := range res.Space.Tables {
				list[i].Details = append(list[i].Details, deadLine(t))
			}
		}
	}
	return list
}

func lossNotice(subject string, repair api.Job) output.Notice {
	return output.Notice{Label: output.Loss, Subject: subject, Reason: reason.DataLost.With(repair.Report().Plan.Loss.Words())}
}

// laterNotice says why a task was not done.
func laterNotice(out *output.Page, task report.PlannedJob) output.Notice {
	why := task.Why.For(task.Table).Or(reason.Reason{Detail: cmp.Or(task.Waits, task.Reason)})
	what := strings.TrimSpace(strings.ToLower(task.Mutation.String()) + " " + task.Index)
	if task.State.IsRefusal() {
		return output.Notice{Label: output.Refused, Subject: task.Table + ": " + what, Reason: why}
	}
	if task.Declined() {
		return output.Notice{Label: output.Note, Subject: task.Table, Reason: why}
	}
	if why.Code != reason.TableBusy {
		why.Step = remedy.Step{}
	}
	if why.Code == reason.TooFewRows || why.Code == reason.JobUndone || task.Optional && task.State.Stopped() { // it may wait for ever, and that is fine
		return output.Notice{Label: output.Note, Subject: task.Table + ", " + task.Index, Reason: why}
	}
	if out.Wide {
		what = task.Text
		why.Step = task.Why.For(task.Table).Step
	} else if !task.AwaitsHold() { // whose detail names the holder
		why.Detail = cmp.Or(why.Message, why.Detail)
	}
	if !task.State.Stopped() && task.At.Time().After(out.Now) {
		what += " in " + out.Age(task.At)
	}
	return output.Notice{Label: output.Deferred, Subject: task.Table + ": " + what, Reason: why}
}

func runSummary(res *flow.RunResult) string {
	did := safetext.Counted(len(res.Jobs), "job")
	switch {
	case res.Failed > 0:
		did += fmt.Sprintf(", of which %d failed", res.Failed)
	case len(res.Jobs)+len(res.Attention) == 0 && res.Finished && !slices.ContainsFunc(res.Later, func(w report.PlannedJob) bool { return !w.Optional }):
		did = "nothing was due"
	}
	if res.Finished && slices.ContainsFunc(res.Later, func(w report.PlannedJob) bool { return !w.State.IsRefusal() && !w.Optional }) {
		did += ", some work deferred"
	}
	if len(res.Refused) > 0 {
		did += ", some work refused"
	}
	if !res.Finished {
		did += fmt.Sprintf(", %s not finished", safetext.Counted(res.Left, "table"))
	}
	return safetext.Counted(res.Tables, "table") + ", " + did
}
