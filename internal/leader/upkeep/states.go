package upkeep

// pollState says where a table is in its polls:
//
//	pollQueued --> pollProbing ---> pollQueued     its plan is current, so it is read only if it has changed
//	           '-> pollPlanning --> pollQueued     its plan is outdated
type pollState uint8

const (
	pollQueued pollState = iota // in its catalog's queue, until table.pollAt
	pollProbing
	pollPlanning
)

// taskState says where the due tasks of a table are on their way to becoming jobs:
//
//	tasksIdle --> tasksQueued --> tasksSubmitting --> tasksIdle
//	                  ^ |
//	                  | v
//	             tasksThrottled
//
// Whatever outdates the plan takes queued and throttled tasks back to tasksIdle.
type taskState uint8

const (
	tasksIdle       taskState = iota // none is due, or the plan is outdated
	tasksQueued                      // in the lanes for a slot; or out of them until a lock's release or a poll offers it again
	tasksThrottled                   // too many of the catalog's jobs wait already
	tasksSubmitting                  // admission has one of them
)

// planState says whether tasks may be submitted from the last plan. It only rises, until the next poll begins.
type planState uint8

const (
	planCurrent  planState = iota
	planOutdated           // the next poll reads the table whether or not it has changed
	planUrgent             // and comes first in the queue
)

// endedJobs says which jobs have ended on a table. It only rises, until the next poll begins.
type endedJobs uint8

const (
	noJob        endedJobs = iota
	routineJob             // an optimize, or one that only reads
	reshapingJob           // any other, which gets points in the timeline
	rewindingJob           // a repair or an undo, which may also have changed which versions there are
)

// events are what has happened since a poll last began.
type events struct {
	plan    planState
	ended   endedJobs
	suspect bool // files may be missing
}

func (e *events) outdated() bool { return e.plan >= planOutdated }

func (e *events) urgent() bool { return e.plan == planUrgent }

// restore takes back the events of a poll that has not dealt with them.
func (e *events) restore(o events) {
	e.ended = max(e.ended, o.ended)
	e.suspect = e.suspect || o.suspect
}
