package dispatch

import (
	"context"
	"errors"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// spareTime bounds finding out what one cleanup must keep, which may read all tables of all catalogs.
const spareTime = 30 * time.Minute

// errEnded says that a job was ended and not sent.
var errEnded = errors.New("the job cannot be sent")

// spare finds out what a cleanup must keep. It waits for a store that is down as long as any job does. If anything else
// is in the way, the cleanup is ended, or it would wait for ever.
func (r *run) spare(rec *job.Record, recheck bool) (job.Spared, error) {
	ctx, cancel := context.WithTimeout(r.rounds, spareTime)
	defer cancel()
	spared, err := r.d.cfg.Spare(ctx, rec, recheck)
	if err == nil || r.rounds.Err() != nil {
		return spared, err
	}
	if lance.StoreDown(err) && !r.hasWaitedOut(rec) {
		return spared, err
	}
	if rec.Spec.Mutation == mutation.Unpin {
		return spared, r.end(rec, job.NothingSent+err.Error(), err)
	}
	return spared, r.end(rec, job.NothingRemoved+err.Error(), err)
}

// hasWaitedOut reports whether a job is as old as the time that it may run.
func (r *run) hasWaitedOut(rec *job.Record) bool {
	return time.Duration(r.header().At-rec.CreatedAt)*time.Millisecond >= time.Duration(rec.Spec.ExecuteDeadline)
}

// end ends a job that cannot be prepared. It returns errEnded, or the cause if the job goes on.
func (r *run) end(rec *job.Record, why string, cause error) error {
	why = message(why)
	var end job.Command = job.RejectBeforeDispatch{Header: r.header(), Job: rec.ID, Expected: rec.Revision, Message: why}
	if rec.State == job.StateRunning {
		end = job.Complete{Header: r.header(), Identity: rec.Identity(), Code: job.CodeResourceRejected, Proof: job.ProofNone, Message: why}
	}
	if _, how, _ := r.propose(r.rounds, end); how == applied {
		return errEnded
	}
	return cause
}
