package visit

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Verdict is what became of a submission.
type Verdict int

// The verdicts.
const (
	Admitted  Verdict = iota
	Outdated          // the table is to be planned again
	Postponed         // likewise, after a pause
	Misplaced         // likewise, and it is listed again: it is gone, deregistered or renamed
)

// Submit makes a task a job. One that admission refuses backs off like one that failed.
func (v *Visit) Submit(s intake.Submission) Verdict {
	stored, err := v.env.State.TableRecord(v.Target.TableKey())
	if err != nil {
		return Postponed
	}
	status := stored.PlannerStatus()
	if status.Rev() != v.before.Revision { // a job has ended since the plan, and may have done this
		return Outdated
	}
	v.shareListing()
	ctx, cancel := context.WithTimeout(v.ctx, submitTime)
	defer cancel()
	outcome, err := v.env.Submit(ctx, s)
	b := job.BackoffFor(s.Mutation, s.IndexName, s.Options, job.CurrentLevel)
	b.TriedAt = times.MillisOf(v.Began)
	b.Cause = job.CauseFailed
	switch refusal, refused := refuse.As(err); {
	case err == nil && outcome.Kind != intake.SubmissionNoop:
		return Admitted
	case err == nil:
		b.Message = "nothing to do: " + outcome.Detail
		b.Code = reason.TableChanged
	case refused && refusal.Code == refuse.CodeDatasetMissing:
		return Misplaced
	case refuse.Is(err, refuse.CodeWrongState): // its rule has changed since the plan
		return Postponed
	case !refused || passing(refusal):
		if v.ctx.Err() == nil && (!refused || refusal.Holder == 0) {
			v.env.Logger.Warn("a maintenance job was not submitted; it is tried again", "table", s.Table, "error", err.Error())
		}
		return Postponed
	default:
		b.Message = "refused: " + refusal.Error()
		b.Code = reason.OfRefusal(refusal)
		if !overtaken(refusal) {
			b.Cause = job.CausePermanent
		}
		v.env.Logger.Warn("a maintenance job was refused; it is tried again", "table", s.Table, "mutation", s.Mutation.String(), "reason", refusal.Message)
	}
	b.Message = safetext.SanitizeMessage(b.Message)
	status = status.Clone()
	status.BackOff(b, times.MillisOf(v.env.Now()), v.policy.Settings.UpkeepInterval)
	if v.env.Note(v.ctx, v.Target.TableKey(), job.NoteTable{Status: status.Next()}) != nil {
		return Postponed
	}
	return Outdated
}

// submitTime bounds an admission, which may have to search the catalogs for clones.
const submitTime = 30 * time.Minute

// passing reports whether a refusal says nothing of the task: other jobs, an operator or an outage are in its way.
func passing(r *refuse.Refusal) bool {
	return r.Holder != 0 || slices.Contains([]refuse.Code{
		refuse.CodeGateClosed, refuse.CodeQuarantined, refuse.CodeQuotaTable, refuse.CodeQuotaCatalog, refuse.CodeQuotaGlobal,
		refuse.CodeDatasetMissing, refuse.CodeDatasetUnreadable,
	}, r.Code)
}

// overtaken reports whether a refusal most likely means that the table has changed since the plan.
func overtaken(r *refuse.Refusal) bool {
	return r.Code == refuse.CodeIndexExists || r.Code == refuse.CodeIndexMissing
}
