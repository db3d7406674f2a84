package explain

import (
	"cmp"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
)

// attempts says where a job of our workers stands, which may be sent again.
func (x *explanation) attempts() {
	d := x.rec.Dispatch
	if x.rec.Settling != "" {
		next := nothing
		if transition.Releasable(x.rec) == nil { // a worker has tried
			next = remedy.Run("if the table is gone for good", x.rec.ID.Command("force-release", "--note", "TEXT"))
		}
		x.say(Settling, next, "it is ending: %s; a worker is checking whether it changed the table, and then its end is final", x.rec.Settling)
	}
	if n := len(x.rec.Attempts); n > 0 && x.rec.Attempts[n-1].Message != x.rec.Settling {
		a := x.rec.Attempts[n-1]
		x.say(AttemptEnded, nothing, "attempt %d ended at %s, on worker %d: %s", a.Number, at(a.EndedAt), a.BackendID, a.Message)
		x.detail("%s", cmp.Or(string(a.Outcome), a.Code.String()))
	}
	if x.rec.AwaitsStore() && x.rec.Settling == "" {
		x.say(RetryLater, nothing, "it waits for the store until its deadline; these attempts do not count against job.max_attempts")
	}
	if x.rec.Waiting() {
		x.toBeSent()
	} else {
		x.say(Running, nothing, "worker %d has been running it since %s; if the worker is offline for %s, another one takes over",
			d.BackendID, at(d.StartedAt), times.FormatDuration(x.settings.LostAfter))
		x.backend()
	}
	if until := x.memory.Deadline; x.rec.Settling == "" && !until.IsZero() {
		x.say(Deadline, nothing, "%s are left of its %s, until %s", span(until.Sub(x.now)), x.rec.Spec.ExecuteDeadline, clock(until))
	}
	x.say(FenceHeld, x.giveUp(), "it locks %s until it has ended", x.rec.Target.Locks())
}

func (x *explanation) giveUp() remedy.Step {
	if x.rec.Settling != "" || x.rec.Cancelled != nil || x.rec.Spec.Mutation == mutation.Drop {
		return nothing
	}
	return remedy.Run("to cancel it", x.rec.ID.Command("cancel"))
}
