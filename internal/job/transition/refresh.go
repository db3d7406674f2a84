package transition

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// refreshStart begins an attempt at a refresh. A known outcome owes one, and so does a late NATIVE_OK of an UNKNOWN
// job.
func refreshStart(v job.View, p job.Position, c job.RefreshStart) (job.Change, *refuse.Refusal) {
	r, refusal := at(v, c.Job, c.Expected, "refreshed", job.StateCommitted, job.StateNotCommitted, job.StateUnknown)
	if refusal != nil {
		return job.Change{}, refusal
	}
	state := dueRefresh(r).State
	// A late refresh is tried once: it holds nothing, so nothing waits for it.
	retry := state == job.RefreshFailed && r.State != job.StateUnknown
	if state != job.RefreshRequired && !retry {
		return job.Change{}, wrongState(fmt.Sprintf("job %d was not refreshed: its refresh is %s", r.ID, state),
			"only a refresh that is REQUIRED, or FAILED and not a late one, can begin")
	}
	attempt := dueRefresh(r).Attempt + 1
	return one(transition(r, p, c.Header, job.EventRefreshRunning, fmt.Sprintf("attempt %d", attempt), func(r *job.Record) {
		f := dueRefresh(r)
		f.State, f.Attempt, f.StartedAt = job.RefreshRunning, attempt, c.At
	})), nil
}

// refreshFinish ends the attempt under way. It names the attempt and no revision:
// what else happened to the job meanwhile does not invalidate it.
func refreshFinish(v job.View, p job.Position, c job.RefreshFinish) (job.Change, *refuse.Refusal) {
	r, refusal := find(v, c.Job)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if due := dueRefresh(r); due.State != job.RefreshRunning || due.Attempt != c.Attempt {
		return job.Change{}, refuse.With(refuse.CodeAttemptMismatch,
			fmt.Sprintf("attempt %d at the refresh of job %d is not under way: the refresh is %s, attempt %d",
				c.Attempt, r.ID, due.State, due.Attempt),
			"its outcome is dropped; a new attempt decides")
	}
	if c.Failed {
		return refreshFailed(r, p, c)
	}
	if c.Evidence == "" {
		return job.Change{}, refuse.Invalid("the refresh of job %d is not done without evidence", r.ID)
	}
	if refusal := refuse.CheckText("the refresh's evidence", c.Evidence, safetext.MaxMessage); refusal != nil {
		return job.Change{}, refusal
	}
	return one(transition(r, p, c.Header, job.EventRefreshDone, c.Evidence, func(r *job.Record) {
		f := dueRefresh(r)
		f.State, f.FinishedAt, f.Evidence = job.RefreshDone, c.At, c.Evidence
	})), nil
}

func refreshFailed(r *job.Record, p job.Position, c job.RefreshFinish) (job.Change, *refuse.Refusal) {
	if refusal := refuse.CheckText("the refresh's failure", c.Message, safetext.MaxMessage); refusal != nil {
		return job.Change{}, refusal
	}
	return one(transition(r, p, c.Header, job.EventRefreshFailed, c.Message, func(r *job.Record) {
		f := dueRefresh(r)
		f.State, f.LastFailure = job.RefreshFailed, &job.Failure{At: c.At, Message: c.Message}
	})), nil
}

// NoRefresher is what DONE rests on where there is nothing to refresh.
const NoRefresher = "the catalog has no refresher: there is nothing to refresh"

// skipRefresh records a refresh that would do nothing as done. That saves two of a job's five journal entries.
func skipRefresh(r *job.Record, c *catalog.Catalog, at times.Millis) {
	if r.Refresh.State == job.RefreshRequired && c != nil && c.Refresher.Kind == catalog.RefresherNone {
		r.Refresh = job.Refresh{State: job.RefreshDone, Attempt: 1, StartedAt: at, FinishedAt: at, Evidence: NoRefresher}
	}
}

// dueRefresh returns the refresh that can be due: an UNKNOWN outcome owes none of
// its own, only a late one.
func dueRefresh(r *job.Record) *job.Refresh {
	if r.State == job.StateUnknown {
		return &r.LateRefresh
	}
	return &r.Refresh
}
