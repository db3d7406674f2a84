package planner

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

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
