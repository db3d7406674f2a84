package worker

import (
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/worker/plans"
)

// plan answers the event "plan" of a child, which waits for that.
func (t *task) plan(c *child, planner *plans.Planner, q plans.Question) plans.Answer {
	ctx, cancel := t.whileAlive(c)
	defer cancel()
	table, _, _ := strings.Cut(t.access.uri, "?") // the query names a DynamoDB table
	options, err := t.access.current(ctx)
	if err == nil && strings.HasPrefix(t.access.uri, "/") {
		table, err = uri.Normalize(t.access.uri)
	}
	if err != nil {
		return plans.Answer{Failure: plans.FailureOf(err)}
	}
	return planner.Answer(ctx, t.files, table, options, q)
}
