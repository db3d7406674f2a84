package planner

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// AwaitsHold reports whether the task begins as soon as the holds on its table have ended.
func (c *Task) AwaitsHold() bool { return c.Why.Code == reason.TableHeld }

// awaitHolds stops the tasks that are due, and could harm a batch job which holds the table. It comes last, so the plan shows
// all that will start when the holds have ended.
func (p *planner) awaitHolds(tasks []Task) []Task {
	for i := range tasks {
		if c := &tasks[i]; len(p.Holds) > 0 && hold.Blocks(c.Mutation) && c.Due(p.Now) {
			c.State = c.State.stop()
			c.waitUnlessRefused(p.Holds.Why())
		}
	}
	return tasks
}

// observeHolds ends the backoffs of the jobs that found the table busy. A worker may have met the hold before the leader did,
// and its end is the time for them in any case.
func (t *table) observeHolds() {
	if len(t.Holds) > 0 {
		t.status.Backoffs = slices.DeleteFunc(t.status.Backoffs, func(b job.Backoff) bool { return b.Code == reason.TableBusy && hold.Blocks(b.Mutation) })
	}
}
