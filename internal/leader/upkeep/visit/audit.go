package visit

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// An audit lists a table's files, to find those that are missing.
const (
	// auditLoss is how soon it is seen that missing files are back.
	auditLoss = 10 * time.Minute
	// auditWaste is how soon it is seen that another program has deleted the files of lost commits.
	auditWaste = time.Hour
	// sampledAudits is how many new tables of object stores are audited at once. The others wait for their turn.
	sampledAudits = 20
)

// auditDue reports whether to look for missing files: before work, now and then, after a failure, and until they are back.
func (v *Visit) auditDue(work bool) bool {
	age := v.Began.Sub(v.Audited)
	switch {
	case v.events.Suspect, work && age >= inspectEvery, v.wasteMayBeGone():
		return true
	case v.Loss.String() != "":
		return v.events.Outdated() || age >= auditLoss
	case v.Audited.IsZero() && missedFiles(v.Input.Status):
		return true
	case v.Audited.IsZero() && v.Input.Manifest != nil && (v.local() || v.polled.IsZero() && v.Input.Lot < sampledAudits):
		return true
	}
	return v.isDue(v.Audited, pace.Audit(v.local(), v.Tables))
}

// Audit looks for missing files now. It returns them, and the bytes that the newest version does not need.
func (v *Visit) Audit() (_ inspect.Loss, unused int64, err error) {
	err = v.inspect(true, false)
	return v.Loss, v.unused, err
}

// wasteMayBeGone reports whether the files of lost commits, for which compactions wait, may have been deleted since the audit.
func (v *Visit) wasteMayBeGone() bool {
	if v.Input.Status == nil || v.Input.Status.Compaction.Wasted == 0 {
		return false
	}
	return v.Input.Record.Last(mutation.Cleanup).Time().After(v.Audited) || v.Began.Sub(v.Audited) >= auditWaste
}

// missedFiles reports whether an earlier leader or a verification has. The status may be nil.
func missedFiles(status *job.PlannerStatus) bool {
	st := cmp.Or(status, &job.PlannerStatus{}).Integrity
	return st.Symptom != "" || st.Last.Damage != nil && st.Last.Damage.Missing
}
