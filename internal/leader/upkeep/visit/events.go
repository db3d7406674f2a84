package visit

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// PlanState says whether tasks may be submitted from the last plan. It only rises, until the next poll begins.
type PlanState uint8

// The states of a plan.
const (
	PlanCurrent  PlanState = iota
	PlanOutdated           // the next poll reads the table whether or not it has changed
	PlanUrgent             // and comes first in the queue
)

// EndedJobs says which jobs have ended on a table. It only rises, until the next poll begins.
type EndedJobs uint8

// The kinds of ended jobs.
const (
	NoJob        EndedJobs = iota
	RoutineJob             // an optimize, or one that only reads
	ReshapingJob           // any other, which gets points in the timeline
	RewindingJob           // a repair or an undo, which may also have changed which versions there are
)

// Events are what has happened to a table since a poll last began.
type Events struct {
	Plan    PlanState
	Ended   EndedJobs
	Suspect bool // files may be missing
}

// Outdated reports whether the table must be planned again.
func (e *Events) Outdated() bool { return e.Plan >= PlanOutdated }

// Urgent reports whether that comes before all routine polls.
func (e *Events) Urgent() bool { return e.Plan == PlanUrgent }

// Restore takes back the events of a poll that has not dealt with them.
func (e *Events) Restore(o Events) {
	e.Ended = max(e.Ended, o.Ended)
	e.Suspect = e.Suspect || o.Suspect
}

// JobEnded notes the end of a job.
func (e *Events) JobEnded(rec *job.Record) {
	e.Ended = max(e.Ended, RoutineJob)
	if reshapes(rec.Spec.Mutation) {
		e.Ended = max(e.Ended, ReshapingJob)
	}
	if m := rec.Spec.Mutation; m == mutation.Repair || m == mutation.Undo {
		e.Ended = RewindingJob
	}
	e.Suspect = e.Suspect || !rec.WentWell() && rec.Cancelled == nil || e.Ended == RewindingJob
}
