package job

import (
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// ForbiddenJob is an open job that changed rules no longer permit.
type ForbiddenJob struct {
	Job      ID            `json:"job_id"`
	Table    string        `json:"table"`
	Mutation mutation.Kind `json:"mutation"`
	Reason   string        `json:"reason"`
	TooLate  bool          `json:"too_late" doc:"it may have committed or deleted something, or may yet; false: it has not, and never will"`
}

// openJobs are the jobs that a Rulebook is held against.
type openJobs interface {
	OpenJobs() []ID
	Job(ID) *Record
}

// Forbidden lists the open jobs that are yet to be stopped.
func (b Rulebook) Forbidden(v openJobs) (list []ForbiddenJob) {
	for _, id := range v.OpenJobs() {
		r := v.Job(id)
		if r == nil || r.Stopped {
			continue
		}
		if why := b.Forbids(r); why != "" {
			list = append(list, ForbiddenJob{Job: id, Table: r.Target.DisplayName(), Mutation: r.Spec.Mutation, Reason: why, TooLate: r.MayHaveActed()})
		}
	}
	return list
}

// Stop returns the command that cancels a forbidden job.
func Stop(h Header, r *Record, why string) Cancel {
	return Cancel{Header: h, Job: r.ID, Expected: r.Revision, Note: safetext.Cut(why, safetext.MaxNote), Forbidden: true}
}

// Stoppable reports whether a Cancel would have any effect.
func (r *Record) Stoppable() bool {
	return r.Cancelled == nil && (r.State == StatePending || r.Dispatch.Settles && r.Spec.Mutation != mutation.Drop)
}
