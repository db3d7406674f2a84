package dispatch

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
)

// A person's job waits here for the lease files in its table, as it does for the holds in the journal. That takes no slot and
// no journal entry. A rule's job needs none of this, since the planner has read the files before it ordered the job.

// holdFiles is what the leader has read of the lease files in a waiting job's table. It is guarded by run.mu.
type holdFiles struct {
	holds   hold.List
	readAt  time.Time // zero until the first read has ended
	reading bool
}

// awaitHoldFiles says why a job waits for lease files, if it does, and when they are to be read again. A table without a hold
// is read once for each attempt, and the worker hands the job back if a hold begins after that. r.mu is held.
func (r *run) awaitHoldFiles(rec *job.Record, st *jobState, now time.Time) (wait, time.Time) {
	if r.d.cfg.HoldFiles == nil || rec.Spec.OfRule() || !rec.WaitsForHolds() {
		return wait{}, time.Time{}
	}
	if st.holdFiles == nil {
		st.holdFiles = &holdFiles{}
	}
	files := st.holdFiles
	why := wait{WaitTableHeld, files.holds.Why().Detail}
	switch due := files.readAt.Add(hold.Renewal); {
	case files.readAt.IsZero():
		why = wait{WaitPreparing, "the lease files of its table are being read"}
	case len(files.holds) == 0:
		return wait{}, time.Time{}
	case now.Before(due):
		return why, due
	}
	r.readHoldFiles(rec, files)
	return why, time.Time{} // the end of any read starts a round
}

// readHoldFiles reads them outside the round, unless too many reads are under way. r.mu is held.
func (r *run) readHoldFiles(rec *job.Record, files *holdFiles) {
	in := lane{catalog: rec.Target.Catalog, holdFiles: true}
	if files.reading || r.preparing[in] >= maxPreparing {
		return
	}
	files.reading = true
	r.preparing[in]++
	r.running.Go(func() {
		defer r.wakeUp()
		ctx, cancel := context.WithTimeout(r.rounds, prepareTime)
		defer cancel()
		// If the files cannot be read, the job is sent, and its worker finds the hold or reports the error.
		holds, _ := r.d.cfg.HoldFiles(ctx, rec, r.d.wall(time.Now()))
		r.mu.Lock()
		defer r.mu.Unlock()
		r.leave(in)
		*files = holdFiles{holds: holds, readAt: time.Now()}
	})
}

// isHeld reports whether the newest round has left a job waiting for a hold.
func (r *run) isHeld(id job.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.remembered(id).reason.code == WaitTableHeld
}

// restartDeadlineIfHeld gives a job that has waited for a hold its whole time again, since a hold may outlast any deadline.
// r.mu is held.
func (st *jobState) restartDeadlineIfHeld(rec *job.Record, now time.Time) {
	if st.reason.code == WaitTableHeld && rec.State == job.StateRunning {
		st.deadline = &deadline{invocation: deadlineID(rec), at: now.Add(time.Duration(rec.Spec.ExecuteDeadline)), fixed: true}
	}
}

// HoldFiles returns the lease files for which a job waits. Only the leader knows them.
func (d *Dispatcher) HoldFiles(id job.ID) hold.List {
	d.mu.Lock()
	r := d.run
	d.mu.Unlock()
	if r == nil {
		return nil
	}
	x, _ := r.remembers(id)
	return x.HoldFiles
}
