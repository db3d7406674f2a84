package job

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Spared are the versions that a cleanup keeps whatever their age, beside those with a tag.
type Spared struct {
	From     int64   // this one and all later ones, for jobs and open handles
	Versions []int64 // for clones and branches, ascending
	Busy     bool    // another job may have files that no version names yet
	Recheck  bool    // the worker asks for Versions again, once it has retired the others

	HandlesFrom int64    // the part of From that is for open handles; messages name it
	Clones      []string // an erasure names them

	// That of a rule leaves out the pins that expire in time.
	EraseWithin  times.Duration
	ErasingSince times.Millis
}

// LateCommit is how long after its worker's deadline a commit may still be on its way to the store.
const LateCommit = 10 * time.Minute

// NeedsHistory reports whether the versions since a job's admission must stay. An attempt that was lost may go on until
// its deadline, also after the job has ended, and only those versions keep it from committing.
func (r *Record) NeedsHistory(now times.Millis) bool {
	if !r.State.Terminal() {
		return true
	}
	mayRun := func(started times.Millis) bool {
		return started > 0 && now < started+times.Millis((time.Duration(r.Spec.ExecuteDeadline)+LateCommit).Milliseconds())
	}
	return r.State == StateUnknown && mayRun(r.Dispatch.StartedAt) ||
		!r.Spec.Mutation.Upkeep() && slices.ContainsFunc(r.Attempts, func(a Attempt) bool {
			return !a.Settle && mayRun(a.StartedAt) && r.Spec.Classify(a.Code, a.Outcome, false).State == StateUnknown
		})
}

// LeastRetention is the shortest time for which a cleanup may keep versions.
func LeastRetention(s settings.Settings) times.Duration {
	return times.Duration(min(time.Second, 2*s.MaxExecuteDeadline))
}
