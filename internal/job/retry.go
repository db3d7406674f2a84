package job

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Failed reports whether a job has ended without doing its work, though nobody cancelled it.
func (r *Record) Failed() bool {
	return r.State.Terminal() && !r.WentWell() && !r.WasCancelled()
}

// WasCancelled reports whether a job has ended because somebody stopped it.
func (r *Record) WasCancelled() bool {
	return r.Result != nil && (r.Result.Reason == ReasonCancelled || r.Result.Reason == ReasonCancelledBeforeDispatch)
}

// CheckRetry refuses to retry a job, as far as its record tells. The table may give more reasons.
func (r *Record) CheckRetry() *refuse.Refusal {
	no := func(why, next string) *refuse.Refusal { return NotRetried(r, refuse.CodeWrongState, why, next) }
	switch {
	case !r.State.Terminal():
		return no("it is still "+r.State.String(), fmt.Sprintf("wait for it: lancemaster job wait %d", r.ID))
	case r.State == StateCommitted:
		return no("it succeeded", "to do the same again, submit a new job")
	case r.WentWell():
		return no("it found nothing to do", "to do the same again, submit a new job")
	case slices.ContainsFunc(r.LateResults, func(l LateResult) bool { return l.Code == CodeNativeOK }):
		return no("its backend reported later that it had succeeded", "see the indexes with: lancemaster index list TABLE")
	case r.State == StateUnknown && r.HoldsFence():
		return no("its outcome is unknown, and it may still change the table", fmt.Sprintf("see: lancemaster job explain %d", r.ID))
	case r.Snapshot.Source == SnapshotCaller:
		return no("its caller described the table, so the master cannot tell what has changed since",
			"submit a new job with the table's current --dataset-version")
	}
	return nil
}

// NotRetried is the refusal of a retry. TABLE in next stands for the job's table.
func NotRetried(r *Record, code refuse.Code, why, next string) *refuse.Refusal {
	return refuse.With(code, fmt.Sprintf("job %d is not retried: %s", r.ID, why), ForTable(next, r.Target.DisplayName(), ""))
}
