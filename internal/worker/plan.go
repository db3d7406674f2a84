package worker

import "github.com/lancemaster/lancemaster/internal/worker/plans"

// plan answers the event "plan" of a child, which waits for that.
func (t *task) plan(c *child, planner *plans.Planner, q plans.Question) plans.Answer {
	ctx, cancel := t.whileAlive(c)
	defer cancel()
	table, err := t.access.locator()
	if err != nil {
		return plans.Answer{Failure: plans.FailureOf(err)}
	}
	options, err := t.access.current(ctx)
	if err != nil {
		return plans.Answer{Failure: plans.FailureOf(err)}
	}
	return planner.Answer(ctx, t.files, table, options, q)
}
