package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// findings returns all that is known to be wrong with the table. This is the only place that ranks it: among findings of one
// severity, the order is that of this function. What was found before a failed poll still counts.
func (t *Table) findings(d Details, now time.Time) Findings {
	o := &t.Outlook
	c := collector{table: t}
	c.add(Finding{Severity: SeverityAttention, Reason: t.Failed, SeenAt: t.FailedAt, origin: fromPoll})
	c.add(Finding{Severity: SeverityAttention, Reason: o.Blocked, SeenAt: d.damageFoundAt(o.Blocked), origin: fromBlocker})
	c.addLoss(d.Loss)
	c.add(Finding{Severity: SeverityAttention, Reason: o.Erasure.Missed(now), origin: fromErasure, degree: now.Sub(o.Erasure.At).Seconds()})
	c.addProblems(health.Problem.NeedsPerson, now)
	c.addRefusals()
	c.addProblems(func(p health.Problem) bool { return !p.NeedsPerson() }, now)
	c.addRemembered()
	c.addLag(now)
	for _, warning := range o.Warnings {
		c.addRemark(warning.Reason, fromWarning)
	}
	c.addNotes(d, now)
	c.list.sort()
	return c.list
}

// damageFoundAt is the time of the verification that has found the damage, or 0 if each poll sees what blocks the table.
func (d Details) damageFoundAt(blocked reason.Reason) times.Millis {
	status := d.Record.PlannerStatus()
	if blocked.Code != reason.TableDamaged || status == nil || status.Integrity.Last.Damage == nil {
		return 0
	}
	return status.Integrity.Last.At
}

// collector gathers the findings of a table.
type collector struct {
	table *Table
	list  Findings
}

// add leaves out a finding without a reason. Its evidence is that of the last poll, unless it has its own time.
func (c *collector) add(f Finding) {
	if f.Code != "" {
		f.Reason = f.For(c.table.Name)
		f.SeenAt = cmp.Or(f.SeenAt, times.MillisOf(c.table.Polled))
		c.list = append(c.list, f)
	}
}

// addRemark adds a warning, or a note if there is no next step.
func (c *collector) addRemark(why reason.Reason, from origin) {
	f := Finding{Severity: SeverityWarning, Reason: why, origin: from}
	if why.Next == "" && why.Code != reason.TableSkipped { // that one explains why nothing is done
		f.Severity = SeverityNote
	}
	c.add(f)
}

func (c *collector) addLoss(loss reason.Reason) {
	blocked := c.table.Outlook.Blocked
	f := Finding{Severity: SeverityWarning, Reason: loss, origin: fromLoss}
	if blocked.Code != "" {
		f.Severity = SeverityAttention
		f.repeats = loss.Detail == blocked.Detail
	}
	c.add(f)
}

func (c *collector) addProblems(which func(health.Problem) bool, now time.Time) {
	for _, p := range c.table.Outlook.Problems {
		if which(p) {
			c.add(c.table.findingOf(p, now))
		}
	}
}

func (t *Table) findingOf(p health.Problem, now time.Time) Finding {
	f := Finding{Severity: SeverityRoutine, Reason: p.Then(t.advice(p)), SeenAt: t.lastEvidence(p), origin: fromProblem}
	if t.unplanned(p) {
		f.Severity = SeverityDegraded
	}
	if p.Cure == health.Repair {
		f.origin = fromLockOut
	}
	if p.Code == reason.SearchesScan {
		f.Detail += planner.LastSeen(f.SeenAt)
	}
	switch {
	case p.NeedsRetention() && t.Rule != nil && t.Rule.NeedsOnlyRetention(): // nobody has asked for the cure
		f.Severity = SeverityNote
		f.Step = RetentionStep(t.Rule.Tables, t.Rule.AdvisedRetention(t.Outlook.Forgone.Retention))
	case p.NeedsPerson(), p.Code == reason.IndexWrong:
		f.Severity = SeverityAttention
	case p.Code == reason.RecallLow, p.Code == reason.RecallPoor:
		recall, _ := planner.QualityOf(t.Outlook.Quality, p.Index).Recall()
		f.degree = -recall
		f.onlyRecall = true
		if !t.due(now) { // else the work may cure it
			f.Severity = SeverityAttention
		}
	case p.Code == t.Outlook.Blocked.Code:
		f.repeats = true
	}
	return f
}

// lastEvidence is when a problem was last seen, or 0 if each poll sees it. The journal lacks the newest searches.
func (t *Table) lastEvidence(p health.Problem) times.Millis {
	if p.Code == reason.SearchesScan {
		return t.observed().Value().SearchesOf(p.Searches.Column, p.Searches.Metric).ScannedAt
	}
	if measured := planner.QualityOf(t.Outlook.Quality, p.Index).Current; measured != nil && p.Code != reason.RebuildNeeded {
		return measured.At
	}
	return 0
}

// unplanned reports whether no task is scheduled against a problem.
func (t *Table) unplanned(p health.Problem) bool {
	return !slices.ContainsFunc(t.Outlook.Tasks, func(c planner.Task) bool {
		return (!c.State.Stopped() || c.AwaitsHold()) && (strings.EqualFold(c.Mutation.String(), string(p.Cure)) || c.Builds(p.Column))
	})
}

// advice is the next step against a problem. There is none if a task is about it.
func (t *Table) advice(p health.Problem) remedy.Step {
	switch {
	case p.Column == "":
		return p.Step
	case t.Rule != nil && slices.ContainsFunc(t.Outlook.Tasks, func(c planner.Task) bool { return c.Builds(p.Column) }):
		return remedy.Step{}
	case p.Cure == health.Index:
		return remedy.Run("run", hint.CreateCommand(t.Name, p.Column, ""))
	case p.Cure == health.Retarget:
		return planner.Retarget(t.Name, t.Rule, p.Column, p.Index)
	}
	return remedy.Run("rebuild it with", hint.RebuildCommand(t.Name, p.Column, p.Index, 0))
}

// addRefusals adds one finding for all tasks that are refused for the same cause.
func (c *collector) addRefusals() {
	var joined []planner.Task
	for _, task := range c.table.Outlook.Tasks {
		if !task.State.IsRefusal() {
			continue
		}
		i := slices.IndexFunc(joined, func(first planner.Task) bool { return sameCause(first, task) })
		if i < 0 {
			joined = append(joined, task)
		} else {
			joined[i].Text += ", and " + task.Text
		}
	}
	for _, task := range joined {
		f := Finding{Severity: SeverityDegraded, Reason: task.Refusal(), SeenAt: task.TriedAt, Refused: true, origin: fromRefusal}
		if task.State.NeedsPerson() {
			f.Severity = SeverityAttention
		}
		c.add(f)
	}
}

// sameCause reports whether two tasks are refused alike. The messages of a store differ for each request.
func sameCause(a, b planner.Task) bool {
	ofStore := a.Why.Code == reason.AccessDenied || a.Why.Code == reason.StoreUnreachable
	return a.State.NeedsPerson() == b.State.NeedsPerson() && a.Why.Code == b.Why.Code && (ofStore || a.Waits == b.Waits)
}

// addRemembered adds what an earlier leader has found. Whether work is due against a low recall is not known.
func (c *collector) addRemembered() {
	for _, code := range c.table.Remembered {
		f := Finding{Severity: SeverityAttention, Reason: code.With(""), origin: fromJournal}
		if code == reason.RecallLow || code == reason.RecallPoor {
			f.Severity = SeverityRoutine
			f.onlyRecall = true
		}
		c.add(f)
	}
}

func (c *collector) addLag(now time.Time) {
	t := c.table
	if t.Rule == nil || t.Overdue(now) <= 0 {
		return
	}
	late := reason.IndexLag.With("")
	for i := range t.Outlook.Tasks {
		if task := &t.Outlook.Tasks[i]; task.Mutation == mutation.Optimize && !task.Options.Routine.MergeOnly && task.Why.Code != "" {
			late = task.Explain(late)
			break
		}
	}
	c.add(Finding{Severity: SeverityBehind, Reason: late, origin: fromLag, degree: t.Overdue(now).Seconds()})
}

func (c *collector) addNotes(d Details, now time.Time) {
	t := c.table
	if t.Outlook.NewerWriter != 0 {
		c.addRemark(newerWriter(t.Outlook.NewerWriter), fromNote)
	}
	if t.Rule != nil && d.Status != nil {
		for _, h := range d.Status.Vetoes {
			if !t.explains(h) {
				c.addRemark(reason.JobUndone.With(planner.UndoText(h)).Then(remedy.Step{}), fromNote)
			}
		}
	}
	if len(d.Others) > 0 {
		for _, what := range slices.Sorted(maps.Keys(d.Others)) {
			ago := times.FormatDuration(now.Sub(d.Others[what]).Truncate(time.Minute))
			why := reason.OtherProgram.Withf("somebody else %s, last seen %s ago", what, ago)
			c.add(Finding{Severity: SeverityNote, Reason: why, SeenAt: times.MillisOf(d.Others[what]), origin: fromNote})
		}
	}
	for _, why := range d.Notes {
		c.addRemark(why, fromNote)
	}
}

// explains reports whether a task or the damage already tells of an undo.
func (t *Table) explains(h job.Veto) bool {
	if h.Mutation == mutation.Repair {
		return t.Outlook.Damage.Code != "" && t.Rule.Repair
	}
	return slices.ContainsFunc(t.Outlook.Tasks, func(c planner.Task) bool {
		return c.Why.Code == reason.JobUndone && h.Covers(c.Index)
	})
}
