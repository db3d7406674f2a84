package explain

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
)

// attempts says where a job of our workers stands, which may be sent again.
func (x *explanation) attempts() {
	d := x.rec.Dispatch
	if x.rec.Settling != "" {
		next := ""
		if job.Releasable(x.rec) == nil { // a worker has tried
			next = fmt.Sprintf("if the table is gone for good: lancemaster job force-release %d --note TEXT", x.rec.ID)
		}
		x.say(Settling, next, "it is ending: %s; a worker finds out whether it changed the table, and then its end is final", x.rec.Settling)
	}
	if n := len(x.rec.Attempts); n > 0 && x.rec.Attempts[n-1].Message != x.rec.Settling {
		a := x.rec.Attempts[n-1]
		x.say(AttemptEnded, "", "attempt %d ended at %s, on worker %d%s: %s", a.Number, at(a.EndedAt), a.BackendID, inBrackets(a.Outcome), a.Message)
	}
	if x.rec.AwaitsStore() && x.rec.Settling == "" {
		x.say(RetryLater, "", "it waits for the store until its deadline; these attempts do not count against job.max_attempts")
	}
	if x.rec.Waiting() {
		x.toBeSent()
	} else {
		x.say(Running, "", "worker %d is at it since %s; if the worker is silent for %s, another one goes on",
			d.BackendID, at(d.StartedAt), job.FormatDuration(x.settings.LostAfter))
		x.backend()
	}
	if until := x.memory.Deadline; x.rec.Settling == "" && !until.IsZero() {
		x.say(Deadline, "", "%s are left of its %s, until %s", span(until.Sub(x.now)), x.rec.Spec.ExecuteDeadline, clock(until))
	}
	x.say(FenceHeld, x.giveUp(), "it holds %s until it has ended", x.rec.Target.Holds())
}

func inBrackets(o job.WorkerOutcome) string {
	if o == "" {
		return ""
	}
	return " (" + string(o) + ")"
}

func (x *explanation) giveUp() string {
	if x.rec.Settling != "" || x.rec.Cancelled != nil || x.rec.Spec.Mutation == job.MutationDrop {
		return ""
	}
	return fmt.Sprintf("to give it up: lancemaster job cancel %d", x.rec.ID)
}
