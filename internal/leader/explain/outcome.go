package explain

import (
	"fmt"
	"path"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// outcome says how a job ended, on whose request, and on what evidence. For an UNKNOWN job unknown does that, and says
// where to look.
func (x *explanation) outcome() {
	if x.rec.Result == nil {
		return
	}
	next := nothing
	if x.rec.Failed() && x.rec.CheckRetry() == nil && x.rec.Result.Outcome != job.OutcomeRejected && x.rec.Report() == nil {
		next = remedy.Run("once the cause is fixed", x.rec.ID.Command("retry"))
	}
	if x.rec.Result.Outcome != job.OutcomeDamaged { // that has a reason of its own
		next = x.rec.Result.Step().For(x.rec.Target.DisplayName()).Before(next)
	}
	x.say(Outcome, next, "%s", x.ended())
	x.resultCodes()
	x.integrity()
}

// integrity says what an ended job means for a damaged table, and what follows from an undo.
func (x *explanation) integrity() {
	rec := x.rec
	repair := hint.RepairCommand(rec.Target.DisplayName())
	if report := rec.Report(); report != nil && report.Repaired {
		where := "the table's folder "
		if path.IsAbs(report.Record) {
			where = ""
		}
		x.say(TableRepaired, remedy.Run("to take it back", remedy.Lancemaster("undo", fmt.Sprint(rec.ID))), "what the repair has set aside is in %s", where+report.Record)
	}
	switch undone := rec.Spec.Undoes; {
	case rec.LeftDamage():
		x.say(TableDamaged, remedy.Run("list the files and repair them with", repair), "the table had damaged files when the job ended")
	case rec.Result.Outcome == job.OutcomeDamaged:
		x.say(TableDamaged, remedy.Run("repair it with", repair.With("--read-data")), "a file of the table could not be read")
	case undone.Job == 0, !rec.WentWell():
	case undone.Mutation == mutation.Repair:
		x.say(JobUndone, remedy.Run("to repair it again", repair), "the repair of job %d is undone, which brought the damage back; a rule does not redo it", undone.Job)
	default:
		x.say(JobUndone, nothing, "job %d on index %s is undone; a rule does not redo it", undone.Job, undone.Index)
	}
}

// ended puts a job's result into words; none where it has no result.
func (x *explanation) ended() string {
	r := x.rec.Result
	if r == nil {
		return ""
	}
	return fmt.Sprintf("it ended at %s%s: %s", at(r.At), x.ender(), r.Cause())
}

// resultCodes adds the codes of the job's result to the newest reason.
func (x *explanation) resultCodes() {
	r := x.rec.Result
	if r == nil {
		return
	}
	var codes []string
	if r.Code.Valid() { // not of a job that was never invoked
		codes = append(codes, r.Code.String())
	}
	if r.Reason.Valid() && r.Reason != job.ReasonNone {
		codes = append(codes, r.Reason.String())
	}
	if r.Outcome != "" {
		codes = append(codes, string(r.Outcome))
	}
	x.detail("%s", strings.Join(codes, ", "))
}

// ender says by whose word a job ended, which the history knows. That is a courtesy:
// without it the rest is as true.
func (x *explanation) ender() string {
	events, _, err := x.e.cfg.State.History(x.rec.ID)
	if err != nil {
		return ""
	}
	for _, e := range events {
		switch {
		case e.From.Terminal() || !e.To.Terminal():
		case e.Actor == job.ActorSystem:
			return ", found by the master"
		case e.Kind == job.EventCompleted && e.Actor == fmt.Sprintf("backend:%d", x.rec.Dispatch.BackendID):
			return ", reported by " + x.runner()
		default:
			return ", by " + e.Actor
		}
	}
	return ""
}

// slotReleased says who released the job's slot without proof.
func (x *explanation) slotReleased() {
	if r := x.rec.SlotRelease; r != nil {
		x.say(SlotReleased, nothing, "%s released its slot at %s (%s)", r.Actor, at(r.At), r.Note)
	}
}
