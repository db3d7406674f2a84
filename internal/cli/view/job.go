package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Jobs lists them.
func Jobs(out *output.Page, list api.Jobs) {
	t := out.Table("JOB", "KIND", "STATE", "AGE", "TOOK", "TABLE", "INDEX").
		Wide("TYPE", "COLUMN", "REFRESH", "HOLDS", "BACKEND", "RESULT", "BY", "ADDRESS", "WHY").Last("WHAT HAPPENED")
	for _, j := range list.Jobs {
		refresh, backend, result, took := "", "", "", ""
		if j.Refresh.State != job.RefreshNotRequired {
			refresh = j.Refresh.State.String()
		}
		if j.Dispatch.Dispatched() {
			backend, took = fmt.Sprint(j.Dispatch.BackendID), text.Duration(text.Took(j, out.Now))
		}
		if j.Result != nil {
			result = text.Result(j.Result)
		}
		t.Row(j.ID, j.Spec.Mutation, text.State(j), out.Age(j.CreatedAt), took, text.TableName(j.Target), j.Target.IndexName,
			text.IndexType(j), j.Spec.Column, refresh, locks(j), backend, result, j.Creator, j.Target.Locator, text.Why(j), happened(j))
	}
	t.End()
	if list.Next != "" {
		out.Printf("There are more jobs: add a filter, or raise --limit.\n")
	}
}

// happened is a job's line in a list, which begins with what needs an operator.
func happened(j api.Job) string {
	line := text.Happened(j)
	if percent, known := text.Percent(j); known {
		line += fmt.Sprintf(", %d%%", int(percent))
	}
	if j.Refresh.State == job.RefreshFailed {
		return "the catalog's metadata could not be refreshed; " + line
	}
	return line
}

// locks says what a job keeps others from.
func locks(j api.Job) string {
	return strings.Trim(map[bool]string{true: "name"}[j.FenceHeld]+","+map[bool]string{true: "slot"}[j.SlotHeld], ",")
}

// measurements shows what queries of a job's indexes have shown.
func measurements(out *output.Page, j api.Job) {
	for _, m := range text.Measurements(j) {
		out.Printf("\n%s\n", output.Clean(strings.TrimSuffix(m.Index+" on "+m.Column, " on ")))
		c := out.Card()
		for _, line := range text.Measured(m, j) {
			addLine(c, line)
		}
		c.End()
		if len(m.Options) == 0 {
			continue
		}
		out.Blank()
		t := out.Table("RECALL", "TIME", "QUERY IN LANCEDB")
		for _, o := range text.Options(m) {
			t.Row(job.FormatRecall(o.Recall), text.Millis(o.QueryMillis), text.Search(o))
		}
		t.End()
	}
}

// addLine shows a notice by its fields. A note that names no command is not worth more than a line.
func addLine(c *output.Card, line text.Line) {
	if n := line.Notice; n.Code == "" || n.Severity == reason.Note && len(n.Command) == 0 {
		c.Add(line.Name, line.Value)
		return
	}
	c.Reason(line.Name, line.Notice.Reason)
}

// metricNote says for which queries an index is, if it has a metric.
func metricNote(out *output.Page, spec *job.Spec) {
	if metric := spec.Properties()["metric"]; metric != "" {
		out.Printf("The index is for the metric %s: %s.\n", metric, text.MetricEffect(spec.OldestReader))
	}
}

// Submitted shows what became of a submission.
func Submitted(out *output.Page, s api.Submitted) {
	switch {
	case s.Job == nil:
		out.Printf("Nothing to do: %s\n", s.Detail)
	case s.Outcome != intake.SubmissionDryRun:
		out.Printf("job %d: %s\n", s.Job.ID, text.Change(*s.Job))
		if s.Outcome == intake.SubmissionExisting {
			out.Printf("No new job was started: this request id made job %d, %s ago. It is %s.\n", s.Job.ID, out.Age(s.Job.CreatedAt), text.Standing(*s.Job))
			if s.Job.State.Terminal() {
				out.Line("next: to start another one, give another --request-id")
				return
			}
		}
		if s.Detail != "" {
			out.Line(s.Detail)
		}
		metricNote(out, &s.Job.Spec)
		out.Printf("next: %v\n", s.Job.ID.Command("wait"))
	default:
		out.Printf("%s\n", text.Change(*s.Job))
		metricNote(out, &s.Job.Spec)
		if s.Estimate != nil {
			for line := range strings.Lines(text.Estimate(*s.Estimate, s.Job.Spec.Goal.Choose) + "\n") {
				out.Line(strings.TrimSuffix(line, "\n"))
			}
		}
		if s.Removes != nil {
			out.Printf("It would delete %s.\n", text.Expiry(*s.Removes))
		} else if s.Job.Spec.Mutation == mutation.Cleanup && s.Detail != "" {
			out.Printf("Nothing was counted: %s\n", s.Detail)
		} else if s.Detail != "" {
			out.Line(s.Detail)
		}
		for _, x := range s.Advice {
			out.Printf("It would be refused now: %s: %s\n", x.Code, x.Message)
		}
	}
}

// Job shows one, with commands that find the same journal.
func Job(out *output.Page, s *local.Session, j api.Job) {
	out.Rewrite = func(c remedy.Command) remedy.Command { return s.ByPath(c, text.TableName(j.Target), j.Target.Locator) }
	out.Printf("Job %d: %s\n", j.ID, text.Standing(j))
	c := out.Card()
	if j.Failed() {
		c.Reason("error", Failure(j))
	}
	if len(j.Holds) > 0 {
		c.Reason("waits", j.Why)
	}
	c.Add("request", text.Change(j))
	c.Add("table", j.Target.Locator)
	c.Add("why", text.Why(j))
	c.Add("rule", j.Spec.Origin.Rule)
	jobTimes(out, c, j)
	if r := j.Result; r != nil && r.Commit.Version > 0 {
		c.Addf("committed", "version %d of the table", r.Commit.Version)
	}
	for _, r := range j.LateResults {
		c.Addf("late result", "%s, at %s: %s", r.Code.Meaning(), out.At(r.At), r.Message)
	}
	if f := j.Refresh.LastFailure; f != nil && j.Refresh.State != job.RefreshDone {
		c.Addf("refresh", "attempt %d failed at %s: %s", j.Refresh.Attempt, out.At(f.At), f.Message)
		c.Add("next attempt", out.At(j.NextRefreshAt))
	}
	if r := j.ForceRelease; r != nil {
		c.Addf("released", "by %s at %s: %s", r.Actor, out.At(r.At), r.Note)
	}
	if out.Wide {
		jobProtocol(out, c, j)
	}
	c.End()
	JobFindings(out, j)
	out.Next(AfterFailure(j))
	masterHint(out, s)
}

// masterHint says how to get a master, if the session had its own and the page has a command that needs one.
func masterHint(out *output.Page, s *local.Session) {
	if i := slices.IndexFunc(out.Commands(), local.NeedsMaster); i >= 0 && s.Own != nil {
		out.Printf("The command %q needs a running master:\n  %v\n", out.Commands()[i][1], s.UpCommand())
	}
}

// Failure says why a job has failed. Its report may have the next step instead.
func Failure(j api.Job) reason.Reason {
	if j.Report().Repairable() {
		return j.Why.Then(remedy.Step{})
	}
	why := j.Why.Or(reason.Reason{Detail: j.Result.Cause()})
	repair := hint.RepairCommand(text.TableName(j.Target))
	if j.Result.Outcome == job.OutcomeDamaged && j.Report() == nil && slices.Equal(why.Command, repair) {
		return why.Then(remedy.Run(why.Action, repair.With("--read-data"))) // the job may have met the damage inside a file
	}
	return why
}

// JobFindings shows what a job has left to a person, and what it has measured or found.
func JobFindings(out *output.Page, j api.Job) {
	if j.Result != nil && len(j.Result.Remarks) > 0 {
		for _, n := range output.Labelled(j.Result.Notices()) {
			if n.Next != "" { // the job's first line has the others
				out.Notice(n)
			}
		}
	}
	measurements(out, j)
	jobReport(out, j)
}

// jobReport shows what a VERIFY or a REPAIR has found.
func jobReport(out *output.Page, j api.Job) {
	r := j.Report()
	if r == nil {
		return
	}
	out.Blank()
	reportText(out, r, j.Spec.Integrity)
	if r.Repairable() {
		out.Printf("next: %v\n", flow.RepairCommand(text.TableName(j.Target), j.Spec.Integrity, r))
	}
	if r.Repaired {
		out.Printf("To take it back: %v\n", remedy.Lancemaster("undo", fmt.Sprint(j.ID)))
	}
}

// jobTimes adds when a job ran, and the attempts that its first line does not tell of.
func jobTimes(out *output.Page, c *output.Card, j api.Job) {
	c.Add("submitted", out.At(j.CreatedAt))
	d, earlier := j.Dispatch, j.Attempts
	switch took := text.Duration(text.Took(j, out.Now)); {
	case !d.Dispatched():
	case j.State.Terminal():
		c.Addf("took", "%s, on worker %d", took, d.BackendID)
		if n := len(earlier); n > 0 && earlier[n-1].EndedAt == j.Result.At {
			earlier = earlier[:n-1]
		}
	default:
		c.Addf("worked", "%s so far", took)
		if !j.Waiting() {
			c.Add("deadline", out.At(d.DeadlineAt))
		}
	}
	if j.Result != nil {
		c.Add("ended", out.At(j.Result.At))
	}
	if out.Wide {
		earlier = j.Attempts
	}
	for _, t := range earlier {
		c.Addf(fmt.Sprintf("attempt %d", t.Number), "%s on worker %d, ended %s ago: %s",
			text.Duration(t.EndedAt.Time().Sub(t.StartedAt.Time())), t.BackendID, out.Age(t.EndedAt), t.Message)
	}
}

// jobProtocol adds what matters to those who run or write backends.
func jobProtocol(out *output.Page, c *output.Card, j api.Job) {
	c.Add("request id", j.RequestID)
	if d := j.Dispatch; d.Dispatched() {
		c.Addf("backend", "%d, since %s", d.BackendID, out.At(d.StartedAt))
		c.Addf("invocation", "%s, for process epoch %d", d.InvocationID, d.ProcessEpoch)
		if d.Proof.Proves() {
			c.Addf("termination", "%s at %s", d.Proof, out.At(d.ProofAt))
		}
	}
	if r := j.Result; r != nil {
		c.Addf("result", "%s: %s", text.Result(r), r.Message)
		c.Add("outcome", r.Outcome)
		c.Add("transaction", r.Commit.Transaction)
	}
	for _, r := range j.LateResults {
		c.Add("late code", r.Code)
	}
	c.Add("refresh state", j.Refresh.State)
	c.Add("holds", locks(j))
	if r := j.SlotRelease; r != nil {
		c.Addf("slot released", "by %s at %s: %s", r.Actor, out.At(r.At), r.Note)
	}
}

// AfterFailure is the next step for a job that failed, or nothing.
func AfterFailure(j api.Job) remedy.Step {
	switch {
	case !j.Failed(), j.Report() != nil: // its report has the next step
	case j.State == job.StateUnknown:
		return remedy.Run("see what is known", j.ID.Command("explain"))
	case j.SupersededBy != 0:
		return remedy.Run("a later job has repeated it, see", j.SupersededBy.Command("show"))
	case j.CheckRetry() == nil && j.Result.Outcome == job.OutcomeDamaged:
		return remedy.Run("once the table is whole", j.ID.Command("retry"))
	case j.CheckRetry() == nil && j.Result.Outcome != job.OutcomeRejected: // the same request would miss its bounds again
		return remedy.Run("once the cause is fixed", j.ID.Command("retry"))
	}
	return remedy.Step{}
}

// WrongIndexes says which of a check's indexes are wrong, and has a step for the rebuild of each.
func WrongIndexes(j api.Job) []reason.Reason {
	names := strings.Join(text.WrongIndexes(j), ", ")
	why := reason.IndexWrong.With("wrong rows or failed queries with " + names)
	action := "rebuild with"
	if text.Fault(j) != text.WrongRows {
		why.Detail = "distances of another scale with " + names
		action = planner.ScaleAdvice + "run"
	}
	var reasons []reason.Reason
	for _, command := range text.Rebuilds(j) {
		reasons = append(reasons, why.Then(remedy.Run(action, command)))
		why = reason.Reason{}
		action = "and"
	}
	return reasons
}

// routine are the reasons that hold for most jobs. They are news only if something can be done about them.
var routine = []explain.Code{explain.Closed, explain.BackendAlive, explain.FenceHeld, explain.SlotHeld}

// Explanation says what a job waits for, or why it ended.
func Explanation(out *output.Page, x api.Explanation) {
	out.Printf("Job %d: %s\n", x.Job.ID, text.Standing(x.Job))
	if !out.Wide {
		out.Printf("- %s; %s\n", text.Change(x.Job), text.Why(x.Job))
	}
	for _, r := range x.Reasons {
		switch {
		case out.Wide && r.Detail != "":
			out.Printf("%s: %s (%s)\n", r.Code, r.Message, r.Detail)
		case out.Wide:
			out.Printf("%s: %s\n", r.Code, r.Message)
		case r.Next != "" || !slices.Contains(routine, r.Code):
			out.Printf("- %s\n", r.Message)
		}
		if r.Next != "" {
			out.Item("next: %v", r.Step)
		}
	}
}

// History lists the steps of a job.
func History(out *output.Page, h api.History, j api.Job) {
	t := out.Table("AGE", "AFTER", "STATE", "BY").Wide("REFRESH", "STEP", "REASON", "AT", "REVISION", "RAFT-INDEX").Last("WHAT HAPPENED")
	for _, e := range h.Events {
		t.Row(out.Age(e.At), text.Duration(e.At.Time().Sub(j.CreatedAt.Time())), e.To, text.Actor(e.Actor),
			e.ToRefresh, e.Kind, e.Reason, output.Moment(e.At), e.Revision, e.Index, text.Step(e, &j))
	}
	t.End()
	if h.Dropped > 0 {
		out.Printf("%s in between are no longer kept.\n", safetext.Counted(h.Dropped, "step"))
	}
}

// subjectOf says in few words what a job is about, as "optimize local/items".
func subjectOf(j api.Job) string {
	subject := text.TableName(j.Target)
	if j.Target.IndexName != "" {
		subject = j.Target.IndexName + " of " + subject
	}
	return strings.ToLower(j.Spec.Mutation.String()) + " " + subject
}

// Event shows a step of a job in one line.
func Event(out *output.Page, e job.Event) {
	state := e.To.String()
	if e.From.Valid() && e.From != e.To {
		state = e.From.String() + " -> " + state
	}
	if !out.Wide {
		out.Printf("%s job %d: %s, by %s: %s\n", output.Moment(e.At), e.Job, state, text.Actor(e.Actor), text.Step(e, nil))
		return
	}
	if e.ToRefresh != job.RefreshNotRequired {
		state += ", refresh " + e.ToRefresh.String()
	}
	out.Printf("%s job %d: %s, by %s %s\n", output.Moment(e.At), e.Job, state, e.Actor, e.Reason)
}
