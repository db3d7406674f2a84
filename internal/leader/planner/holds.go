package planner

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// observeHolds ends those about which the rule says something new.
func (t *table) observeHolds() {
	t.status.EndHolds(func(h job.Hold) bool { return !h.Stands(t.Rule) })
}

// HoldBack stops a task that builds or drops an index, if a person has undone such a job. The status may be nil.
func (c *Task) HoldBack(status *job.PlannerStatus) {
	if h := status.HoldOn(c.Index); h != nil {
		c.Suspend(reason.JobUndone.With(HoldText(*h)))
	}
}

// HoldText says what a rule does not do because of an undo, and how that ends.
func HoldText(h job.Hold) string {
	if h.Mutation == mutation.Repair {
		return fmt.Sprintf("the repair of job %d was undone, so the rule repairs nothing until you repair the table yourself or change the rule's --repair", h.Job)
	}
	return fmt.Sprintf("job %d was undone, so the rule neither builds nor drops index %s until you do that yourself or change what the rule says of it", h.Job, h.Index)
}
