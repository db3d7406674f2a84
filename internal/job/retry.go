package job

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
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
	no := func(why string, next remedy.Step) *refuse.Refusal {
		return NotRetried(r, refuse.CodeWrongState, why, next)
	}
	switch {
	case !r.State.Terminal():
		return no("it is still "+r.State.String(), remedy.Run("wait for it", r.ID.Command("wait")))
	case r.State == StateCommitted:
		return no("it succeeded", remedy.Do("to do the same again, submit a new job"))
	case r.WentWell():
		return no("it found nothing to do", remedy.Do("to do the same again, submit a new job"))
	case slices.ContainsFunc(r.LateResults, func(l LateResult) bool { return l.Code == CodeNativeOK }):
		return no("its backend reported later that it had succeeded", hint.SeeIndexes(r.Target.DisplayName()))
	case r.State == StateUnknown && r.HoldsFence():
		return no("its outcome is unknown, and it may still change the table", remedy.Run("see", r.ID.Command("explain")))
	case r.Spec.Mutation.ChoosesRows():
		return no("its filter is kept nowhere", redaction.Repeat)
	case r.Snapshot.Source == SnapshotCaller:
		return no("its caller described the table, so the master cannot tell what has changed since",
			remedy.Do("submit a new job with the table's current --dataset-version"))
	}
	return nil
}

// NotRetried is the refusal of a retry.
func NotRetried(r *Record, code refuse.Code, why string, next remedy.Step) *refuse.Refusal {
	return refuse.New(code, fmt.Sprintf("job %d is not retried: %s", r.ID, why), next)
}
