package planner

import (
	"cmp"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// KnownDamage says what jobs have found in a table and what to do, or nothing. The status may be nil.
func KnownDamage(status *job.PlannerStatus, table string) reason.Reason {
	st := cmp.Or(status, &job.PlannerStatus{}).Integrity
	found := st.Last.Damage
	switch {
	case found != nil && mayBeWhole(st):
		why := reason.TableDamaged.Withf("job %d found that %s, but %s", st.Last.Job, found.Text, st.Doubt.Reason)
		return why.Then(remedy.Run("check whether the table is intact with", remedy.Lancemaster("verify", table)))
	case found != nil && !found.Missing && !found.Unapplied && st.Symptom == "": // the master would not notice a restore
		return reason.TableDamaged.With(found.Text).Then(repairStep(table).Preceded("if you have restored files, verify the table; otherwise "))
	case found != nil:
		return reason.TableDamaged.With(found.Text).Then(repairStep(table))
	case st.Doubt.ReadAll:
		return reason.TableDamaged.With(st.Doubt.Reason).Then(remedy.Run("find the damage with", remedy.Lancemaster("verify", table, "--read-data")))
	case status.VetoOn("") != nil && st.Doubt.Reason != "": // a repair was undone
		return reason.TableDamaged.With(st.Doubt.Reason).Then(repairStep(table))
	}
	return reason.Reason{}
}

// mayBeWhole reports whether a table has changed since its damage was found, and shows none now. Only a verification proves it.
func mayBeWhole(st job.IntegrityStatus) bool {
	return st.Doubt.Since != 0 && !st.Doubt.ReadAll && st.Symptom == ""
}

// filesAreBack reports whether a listing has found the files that the last verification missed. The master need not have
// seen them go: nothing polls a folder between two runs.
func (t *table) filesAreBack(symptom string) bool {
	st := t.status.Integrity
	missed := st.Last.Damage != nil && st.Last.Damage.Missing && st.Doubt.Since == 0
	return missed && symptom == "" && !t.Loss.Partial && t.Audited.After(st.Last.At.Time())
}

// damage says what the last verification found and what to do, or nothing.
func (p *planner) damage() reason.Reason {
	found := p.status.Integrity.Last.Damage
	if found == nil {
		return reason.Reason{}
	}
	why := KnownDamage(p.status, p.Table)
	undone := p.status.VetoOn("")
	switch {
	case !p.Rule.Repair, mayBeWhole(p.status.Integrity), found.LateDeletes != "":
	case undone != nil:
		why.Detail += "; " + UndoText(*undone)
	case !found.Automatic && !found.Unapplied:
		why.Detail += "; an automatic repair may lose only what a crash has destroyed, so this repair needs your decision"
		return why.Then(remedy.Run("see what can be done with", hint.RepairCommand(p.Table))) // it may need a backup
	}
	return why
}

func repairStep(table string) remedy.Step {
	return remedy.Run("repair it with", hint.RepairCommand(table))
}

const lateDeleteSeen = "a commit has deleted rows of a fragment that was gone"

// observeLateDelete calls for a verification once for each such commit that the master sees.
func (t *table) observeLateDelete() {
	st := &t.status.Integrity
	if !t.verifies() || t.LateDelete == "" || t.LateDelete == st.LateDelete {
		return
	}
	st.LateDelete = t.LateDelete
	st.Question(times.MillisOf(t.Now), lateDeleteSeen)
}

// observeRollback calls for a verification if the application may have discarded the version in which damage was found.
func (t *table) observeRollback() {
	st := &t.status.Integrity
	if t.verifies() && st.Last.Damage != nil && max(st.Last.At, st.Doubt.Since) < t.rolledBack() {
		st.Question(times.MillisOf(t.Now), "the table was rolled back")
	}
}

// appliesLateDeletes returns which late deletes the rule's repair is to apply, or nothing. Those that a compaction of ours
// has caused are our duty under any rule. An undo need not stop them, since it gives up the delete in the table.
func (p *planner) appliesLateDeletes(found *job.Damage) integrity.LateDeletes {
	switch {
	case found == nil || found.LateDeletes == "":
		return ""
	case p.Rule.Repair:
		return integrity.AllLateDeletes
	case found.LateDeletes == integrity.OwnLateDeletes:
		return integrity.OwnLateDeletes
	}
	return ""
}
