package planner

import (
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Task is something that a table needs, now or later.
type Task struct { //nolint:recvcheck // MarshalJSONTo must also work on a value
	Mutation mutation.Kind  `json:"mutation"`
	Index    string         `json:"index,omitzero"`
	Text     string         `json:"text" doc:"what will be done"`
	Reason   string         `json:"reason,omitzero" doc:"why it is needed"`
	At       times.Millis   `json:"at" doc:"when it is due"`
	Waits    string         `json:"waits,omitzero" doc:"why it is not done yet"`
	Why      reason.Reason  `json:"why,omitzero" doc:"the same, with its code and its next step"`
	State    State          `json:"-" cbor:"state,omitzero"` // see TaskJSON
	Warnings []string       `json:"warnings,omitzero" doc:"what applications will notice of it; only where a table was read for the answer"`
	Notices  reason.Notices `json:"notices,omitzero" doc:"the warnings with their codes, and notes"`

	Column       string                 `json:"column,omitzero" doc:"of a build"`
	Metric       string                 `json:"metric,omitzero" doc:"that the vector index gets"`
	MetricSource indextype.MetricSource `json:"metric_source,omitzero" enum:"request,rule,queries,index,application,unknown" doc:"the evidence for that metric"`
	Optional     bool                   `json:"optional,omitzero" doc:"the index would serve observed queries, and no rule names it; it fails nothing if it cannot be built"`

	TriedAt times.Millis `json:"-" cbor:"tried,omitzero"` // when its last job was submitted, if that has failed
	Rows    int64        `json:"-"`                       // that wait for it
	Options job.Options  `json:"-" cbor:"options,omitzero"`
	AnyHour bool         `json:"-"` // it may begin outside of the rule's hours

	exclusive bool // no other task begins while it is due
	asked     bool // see job.Spec.Asked

	build  *rule.Index    // the definition of what it builds
	kind   indextype.Type // that a new index gets
	spared []string       // the indexes whose fragments a compaction leaves out
	scope  scope

	against reason.Reason // what was seen, if the rule's metric contradicts that
}

// scope says whether an optimize may be done by a job on all indexes.
type scope uint8

const (
	alone scope = iota
	joinable
	joinedOnly // no job can name the index
)

// Due reports whether the task can begin.
func (c *Task) Due(now time.Time) bool { return !c.State.Stopped() && c.At <= times.MillisOf(now) }

// DeletionsPaused reports whether the task would be due if deletions were not paused.
func (c *Task) DeletionsPaused(now time.Time) bool {
	return c.Why.Code == reason.DeletionsHeld && c.At <= times.MillisOf(now)
}

// Refusal says what is not done and why, or nothing if the task is not refused.
func (c *Task) Refusal() reason.Reason {
	if !c.State.IsRefusal() {
		return reason.Reason{}
	}
	why := c.Why
	why.Detail = c.Text + ": " + why.Text()
	return why
}

// Delay says what waits and why, if the table needs the task and other writers or its space budget put it off. That can last for days.
func (c *Task) Delay() reason.Reason {
	if c.State.IsRefusal() || c.Options.Routine.MergeOnly || c.Why.Code != reason.TableBusy && c.Why.Code != reason.SpaceBudget && !c.AwaitsHold() {
		return reason.Reason{}
	}
	why := c.Why
	why.Detail = c.Text + ": " + why.Text()
	return why
}

// Explain adds to a trouble what the task against it waits for, if anything.
func (c *Task) Explain(trouble reason.Reason) reason.Reason {
	if c.Why.Code == "" {
		return trouble
	}
	trouble.Detail = trouble.Text() + "; the task to " + c.Text + " waits: " + c.Why.Text()
	return trouble.Then(c.Why.Step.Or(trouble.Step))
}

// asAsked are the codes of waits that a person has asked for, or can expect. Waits has no next step for them.
var asAsked = []reason.Code{reason.OutsideHours, reason.RuleForbids, reason.JobUndone, reason.RunEnded}

// WaitFor says why the task is not done yet.
func (c *Task) WaitFor(why reason.Reason) {
	c.Why = why
	c.Waits = why.Line()
	if slices.Contains(asAsked, why.Code) {
		c.Waits = why.Text()
	}
}

// waitUnlessRefused is WaitFor, but a refusal keeps its own reason.
func (c *Task) waitUnlessRefused(why reason.Reason) {
	if !c.State.IsRefusal() {
		c.WaitFor(why)
	}
}

// Suspend stops a task until the table or its rule changes. Nobody has to act then, but refused work is still reported.
func (c *Task) Suspend(why reason.Reason) {
	if c.State.NeedsPerson() {
		c.State = Suspended
	}
	c.State = c.State.stop()
	c.WaitFor(why)
}

// Escalate stops a task until a person has acted.
func (c *Task) Escalate(why reason.Reason) {
	c.State = Escalated
	c.WaitFor(why)
}

// refuse stops a task because of how the table is laid out or used. That is reported, but fails no run.
func (c *Task) refuse(why reason.Reason) {
	c.State = Refused
	c.WaitFor(why)
}

// Builds reports whether the task builds an index on a column.
func (c *Task) Builds(column string) bool {
	return c.Column != "" && strings.EqualFold(c.Column, column)
}

// leavesChoice reports whether the task builds an index whose type the worker may choose.
func (c *Task) leavesChoice() bool {
	return c.build != nil && indextype.LeavesChoice(string(c.build.Type), c.build.Properties())
}

// notBefore puts the task off.
func (c *Task) notBefore(at time.Time, why reason.Reason) {
	if times.MillisOf(at) <= c.At {
		return
	}
	c.At = times.MillisOf(at)
	c.waitUnlessRefused(why)
}

// Submission returns the request that does the task on a table.
func (c *Task) Submission(table job.Target, rule *rule.Rule) intake.Submission {
	s := intake.Submission{
		Actor: job.ActorSystem, Table: table.Locator, Catalog: table.Catalog, Mutation: c.Mutation, IndexName: c.Index, Options: c.Options,
		Origin: job.Origin{Rule: rule.Tables, Reason: safetext.SanitizeMessage(c.Reason)}, Mandate: job.Mandate{Rule: *rule, AnyHour: c.AnyHour},
		Asked: c.asked,
	}
	if c.scope == joinedOnly {
		s.IndexName = ""
	}
	if c.build != nil {
		s.Column, s.IndexType, s.Properties = c.build.Column, string(c.build.Type), c.build.Properties()
		s.Recall = c.build.Recall
		s.MaxSize, s.MaxShare = c.build.MaxSize, c.build.MaxShare
		s.Filters = c.build.Filters
		s.MetricSource = c.MetricSource
	}
	return s
}

// Candidates returns the tasks that are due, the best first. Before the first of several optimizes stands one of all
// indexes, which costs a single job. A cleanup waits for the result of a verification. One that keeps failing does not hold it
// up, since the worker checks the table, too.
func Candidates(tasks []Task, now time.Time) []Task {
	due := slices.DeleteFunc(slices.Clone(tasks), func(c Task) bool { return !c.Due(now) })
	if len(due) > 0 && due[0].exclusive {
		return due[:1]
	}
	if slices.ContainsFunc(due, func(c Task) bool { return c.Mutation == mutation.Verify }) {
		due = slices.DeleteFunc(due, func(c Task) bool { return c.Mutation == mutation.Cleanup })
	}
	first, all := -1, Task{Mutation: mutation.Optimize}
	var reasons []string
	for i, c := range due {
		if c.scope == alone {
			continue
		}
		if reasons = append(reasons, c.Reason); first < 0 {
			first, all.Options.Routine = i, c.Options.Routine
			all.asked = c.asked
		}
		all.Options.Routine.MergeOnly = all.Options.Routine.MergeOnly && c.Options.Routine.MergeOnly
		all.Options.Routine.MergeRoom = max(all.Options.Routine.MergeRoom, c.Options.Routine.MergeRoom)
	}
	if len(reasons) < 2 {
		return due
	}
	all.Reason = strings.Join(reasons, "; ")
	return slices.Insert(due, first, all)
}

// Covers reports whether a job for this task does another one, too.
func (c *Task) Covers(other Task) bool {
	return c.Mutation == other.Mutation && (c.Index == other.Index || c.Index == "" || c.scope == joinedOnly)
}
