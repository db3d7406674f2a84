package planner

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// observeUndos lets the rule redo an undone job once it says something new about that.
func (t *table) observeUndos() {
	t.status.EndVetoes(func(h job.Veto) bool { return !h.Stands(t.Rule) })
}

// RespectUndo stops a task that builds or drops an index, if a person has undone such a job. The status may be nil.
func (c *Task) RespectUndo(status *job.PlannerStatus) {
	if h := status.VetoOn(c.Index); h != nil {
		c.Suspend(reason.JobUndone.With(UndoText(*h)))
	}
}

// UndoText says what a rule does not do because of an undo, and how that ends.
func UndoText(h job.Veto) string {
	if h.Mutation == mutation.Repair {
		return fmt.Sprintf("the repair of job %d was undone, so the rule repairs nothing until you repair the table yourself or change the rule's --repair", h.Job)
	}
	return fmt.Sprintf("job %d was undone, so the rule neither builds nor drops index %s until you do that yourself or change what the rule says of it", h.Job, h.Index)
}
