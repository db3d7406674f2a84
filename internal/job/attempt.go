package job

import (
	"regexp"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Our own workers can prove how a job ended, so such a job may be sent again. An attempt that was lost may still commit.
// The workers see to it that only one attempt of a job does, and that none does after the job was settled.

// Attempt is a dispatch that has ended.
type Attempt struct {
	Number    int32        `cbor:"1,keyasint" json:"number"`
	Settle    bool         `cbor:"2,keyasint,omitzero" json:"settle,omitzero" doc:"whether it only found out how the job ended"`
	BackendID BackendID    `cbor:"3,keyasint" json:"backend_id"`
	StartedAt times.Millis `cbor:"4,keyasint" json:"started_at"`
	EndedAt   times.Millis `cbor:"5,keyasint" json:"ended_at"`
	Code      ResultCode   `cbor:"6,keyasint" json:"code"`
	Message   string       `cbor:"7,keyasint,omitzero" json:"message,omitzero"`

	Outcome WorkerOutcome `cbor:"8,keyasint,omitzero" json:"outcome,omitzero" level:"2" doc:"what happened, as the worker says it"`
	Why     reason.Code   `cbor:"9,keyasint,omitzero" json:"-" level:"4"`
	Parts   *reason.Parts `cbor:"10,keyasint,omitzero" json:"-" level:"5"` // of Message; nil: it has only text
}

// MaxTransaction bounds the id of a transaction, in bytes.
const MaxTransaction = 64

// Commit proves that a job changed the table.
type Commit struct {
	Version     int64  `cbor:"1,keyasint" json:"version" doc:"that the job made"`
	Transaction string `cbor:"2,keyasint" json:"transaction" max:"64"`
}

// Waiting reports whether the job can be sent now.
func (r *Record) Waiting() bool {
	return r.State == StatePending || r.State == StateRunning && r.Dispatch.EndedAt > 0
}

// NextAttempt returns the number of the attempt that a dispatch would be.
func (r *Record) NextAttempt() int32 {
	if n := len(r.Attempts); n > 0 {
		return r.Attempts[n-1].Number + 1
	}
	return 1
}

// unreachable reports whether the attempt only found the store down. It left nothing behind, and does not count.
func (a Attempt) unreachable() bool { return a.Outcome == OutcomeUnreachable && a.Code.PreInvocation() }

// AwaitsStore reports whether the newest ended attempt found the store down.
func (r *Record) AwaitsStore() bool {
	n := len(r.Attempts)
	return n > 0 && r.Attempts[n-1].unreachable()
}

// Stalled reports whether a job is tried again and again until its store or table recovers. Nobody should keep a slot
// free for it.
func (r *Record) Stalled() bool {
	n := len(r.Attempts)
	return !r.State.Terminal() && (r.AwaitsStore() || n > 0 && r.Attempts[n-1].Settle)
}

// CountedAttempts is the number of attempts that count against job.max_attempts. Only the newest can be one that does not.
func (r *Record) CountedAttempts() int {
	if r.AwaitsStore() {
		return len(r.Attempts) - 1
	}
	return len(r.Attempts)
}

// OnlySettles reports whether a job must go to one of our workers.
func (r *Record) OnlySettles() bool {
	return r.Dispatch.Settles || r.Settling != "" || r.Spec.Mutation.Upkeep()
}

// Short reports whether the job's next or present attempt takes a worker's short slot, and not a build slot.
func (r *Record) Short() bool {
	if r.HoldsSlot() {
		return r.Dispatch.Settle || r.Spec.Mutation.Short()
	}
	return r.Settling != "" || r.Spec.Mutation.Short()
}

// volatile matches the words that mix digits and letters, such as ids, durations and the names of new files.
var volatile = regexp.MustCompile(`[\pL\d.:-]*(\d\pL|\pL\d)[\pL\d.:-]*`)

// WithoutFutileRetry returns the report of an attempt, as the job's last one if its error is lasting. An error is lasting if the
// worker cannot explain it, and the attempt before has ended with it too. The worker's message has the table's version.
//
// The leader decides this before it journals the report, so that older journals are replayed as they were.
func (r *Record) WithoutFutileRetry(c Complete) Complete {
	n := len(r.Attempts)
	if n == 0 || !c.MayRetry || r.Dispatch.Settle || c.Why != reason.Failed {
		return c
	}
	last := r.Attempts[n-1]
	if last.Why != reason.Failed || volatile.ReplaceAllString(last.Message, "") != volatile.ReplaceAllString(c.Message, "") {
		return c
	}
	why := reason.LastingError.With(partsOf(c.Message, c.Parts).Detail)
	if r.Spec.Mutation.OnDamage() {
		why = why.Then(remedy.Do("remove the cause that the error names"))
	}
	parts := reason.PartsOf(why.Detail, why.Step).Bounded(safetext.SanitizeMessage)
	c.MayRetry = false
	c.Why = why.Code
	c.Message = parts.Line()
	c.Parts = parts.Beside(c.Message)
	return c
}
