package dispatch

import (
	"context"
	"errors"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// spareTime bounds finding out what one cleanup must keep, which may read all tables of all catalogs.
const spareTime = 30 * time.Minute

// errUnsafe says that a cleanup was ended and not sent.
var errUnsafe = errors.New("the cleanup is not safe")

// spare finds out what a cleanup must keep. It waits for a store that is down as long as any job does. If anything else
// is in the way, the cleanup is ended, or it would wait for ever.
func (r *run) spare(rec *job.Record, recheck bool) (job.Spared, error) {
	ctx, cancel := context.WithTimeout(r.rounds, spareTime)
	defer cancel()
	spared, err := r.d.cfg.Spare(ctx, rec, recheck)
	if err == nil || r.rounds.Err() != nil {
		return spared, err
	}
	waited := time.Duration(r.header().At-rec.CreatedAt) * time.Millisecond
	if lance.StoreDown(err) && waited < time.Duration(rec.Spec.ExecuteDeadline) {
		return spared, err
	}
	why := message("no version was removed: " + err.Error())
	var end job.Command = job.RejectBeforeDispatch{Header: r.header(), Job: rec.ID, Expected: rec.Revision, Message: why}
	if rec.State == job.StateRunning {
		end = job.Complete{Header: r.header(), Identity: rec.Identity(), Code: job.CodeResourceRejected, Proof: job.ProofNone, Message: why}
	}
	if _, how, _ := r.propose(r.rounds, end); how == applied {
		err = errUnsafe
	}
	return spared, err
}
