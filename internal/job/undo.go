package job

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// finalKinds says why jobs of a kind cannot be undone.
var finalKinds = map[mutation.Kind]string{
	mutation.Optimize: "it only indexed new rows, in several commits",
	mutation.Compact:  "a compaction changes no row, and later writes refer to its new fragments",
	mutation.Cleanup:  "a cleanup deletes files for good",
	mutation.Erase:    "an erasure deletes values for good",
	mutation.Pin:      "a pin commits no version, and can be released",
	mutation.Unpin:    "a pin commits no version, and can be taken again",
	mutation.Undo:     "it is an undo itself",
}

// Undoable returns what an UNDO of the job is given, or refuses it as far as the record tells. The table may give the
// worker more reasons.
func (r *Record) Undoable() (Undone, *refuse.Refusal) {
	no := func(why string, next remedy.Step) (Undone, *refuse.Refusal) {
		return Undone{}, refuse.New(refuse.CodeWrongState, fmt.Sprintf("job %d cannot be undone: %s", r.ID, why), next)
	}
	kind := r.Spec.Mutation
	undone := Undone{Job: r.ID, Mutation: kind, UUID: r.Spec.UUID}
	switch {
	case kind == mutation.Undo:
		return no(finalKinds[kind], remedy.Do(fmt.Sprintf("to do what job %d did again, submit a new job", r.Spec.Undoes.Job)))
	case finalKinds[kind] != "":
		return no(finalKinds[kind], remedy.Do("only a build, a rebuild, a drop and a repair can be undone"))
	case kind.Def().ReadOnly:
		return no("a "+kind.String()+" changes nothing", remedy.Do("only a build, a rebuild, a drop and a repair can be undone"))
	case !r.State.Terminal():
		return no("it is still "+r.State.String(), remedy.Run("cancel it instead", r.ID.Command("cancel")))
	case kind == mutation.Repair && r.mayHaveRepaired():
		return undone, nil
	case r.State == StateUnknown:
		return no("it is not known whether it changed the table", remedy.Run("see", r.ID.Command("explain")))
	case r.State != StateCommitted:
		return no("it has not changed the table", remedy.Run("see how it ended", r.ID.Command("show")))
	case r.Result == nil || r.Result.Commit.Version <= 0:
		return no("its backend did not report which version it committed", hint.SeeIndexes(r.Target.DisplayName()))
	}
	undone.Index = r.Target.IndexName
	undone.Version = r.Result.Commit.Version
	undone.Transaction = r.Result.Commit.Transaction
	return undone, nil
}

// mayHaveRepaired reports whether a REPAIR that has ended can have carried out steps. One that was interrupted reports
// nothing, but leaves its record in the table, by which the worker tells.
func (r *Record) mayHaveRepaired() bool {
	if report := r.Report(); r.State == StateCommitted || report != nil && report.Repaired {
		return true
	}
	if r.Permitted { // an attempt that was handed back is not listed
		return true
	}
	for _, a := range r.Attempts {
		switch a.Outcome {
		case OutcomeNothingToDo, OutcomeStale, OutcomeDamaged, OutcomeRefused: // it ended before its first step
		default:
			return true
		}
	}
	return false
}
