package job

import (
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// A cleanup retires versions, has the leader search for clones, and then deletes files. In a large catalog those are two
// jobs, so that one search serves all tables whose versions were retired before it.

// FigureRetired counts the versions whose files a cleanup has left to a later one.
const FigureRetired = "versions_retired"

// CleanupStep says that whoever submits a cleanup also submits its second job, if it needs one.
type CleanupStep string

// The steps.
const (
	StepVersions CleanupStep = "versions"
	StepFiles    CleanupStep = "files"
)

// GoesWith reports whether a kind of job can have the step.
func (s CleanupStep) GoesWith(m mutation.Kind) bool {
	return s == "" || m == mutation.Cleanup && (s == StepVersions || s == StepFiles)
}

// LeftFiles reports whether a cleanup has ended well, and needs a second job.
func (r *Record) LeftFiles() bool {
	return r.Spec.Step != "" && r.Result != nil && r.WentWell() && r.Result.Figures.Get(FigureRetired) > 0
}

// cleanedAt is when a cleanup has ended. The second job counts for the time of the first, which chose the versions.
func (s *PlannerStatus) cleanedAt(r *Record) times.Millis {
	if r.Spec.Step == StepFiles && s != nil && s.RetiredAt != 0 {
		return s.RetiredAt
	}
	return r.Result.At
}

// Retired is what a cleanup says when it asks for the search; see TLanceIndexJobClonesRequest in idl/report.thrift.
type Retired struct {
	Digest      string `json:"retired"`
	JustRetired bool   `json:"just_retired"`
	MayWait     bool   `json:"may_wait"`
	Versions    int64  `json:"versions"`
}

// Lent is the answer.
type Lent struct {
	Versions  []int64 `json:"versions,omitzero"`
	Searching bool    `json:"searching,omitzero"`
	Later     bool    `json:"later,omitzero"`
	Error     string  `json:"error,omitzero"`
}
