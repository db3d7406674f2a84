package dispatch

import (
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// startDispatches goes through the waiting jobs in their order, and starts an attempt for each that can go. It returns
// when the next one may go.
func (r *run) startDispatches(s *state) time.Time {
	if len(s.waiting) == 0 {
		return time.Time{}
	}
	members := r.d.cfg.Membership.Members()
	now := time.Now()
	var starts []*attempt
	r.mu.Lock()
	if r.stopping {
		r.mu.Unlock()
		return time.Time{}
	}
	free := r.capacity(s, now)
	due := free.nextOther
	for _, rec := range s.waiting {
		a, reason, again := r.consider(s, free, rec, members, now)
		r.remembered(rec.ID).reason = reason
		due = earliest(due, again)
		if a != nil {
			starts = append(starts, a)
		}
	}
	if free.tokens <= 0 {
		due = earliest(due, free.nextToken)
	}
	r.mu.Unlock()
	for _, a := range starts {
		r.running.Go(a.protocol)
	}
	return due
}

// retried begins what is said of a job that waits after an error.
const retried = "it is tried again after an error: "

func preparing(rec *job.Record) wait {
	if searchesClones(rec) {
		return wait{WaitPreparing, "the catalogs are being searched for clones of its table"}
	}
	return wait{WaitPreparing, "its secrets are being resolved"}
}

// consider decides about one waiting job: an attempt to start, or why not and
// when that may change by itself. r.mu is held.
func (r *run) consider(
	s *state, free *capacity, rec *job.Record, members int, now time.Time,
) (*attempt, wait, time.Time) {
	st := r.remembered(rec.ID)
	st.noteEnd(rec, now)
	st.restartDeadlineIfHeld(rec, now)
	catalog := s.catalogs[rec.Target.Catalog]
	_, attempted := r.attempting[rec.ID]
	switch {
	case attempted || r.d.cfg.Sends.has(rec.ID):
		return nil, wait{WaitSending, "an attempt to send it is under way"}, time.Time{}
	case s.settings.DispatchPaused:
		return nil, wait{WaitPaused, "the setting dispatch.paused is true"}, time.Time{}
	case len(s.holds.HoldsAgainst(rec)) > 0:
		st.holdFiles = nil // what was read will be outdated when this hold ends
		return nil, wait{WaitTableHeld, s.holds.HoldsAgainst(rec).Why().Detail}, time.Time{}
	case now.Before(st.notBefore):
		return nil, wait{WaitRetry, retried + st.lastError}, st.notBefore
	case catalog == nil:
		return nil, wait{WaitCatalog, fmt.Sprintf("its catalog %q does not exist", rec.Target.Catalog)}, time.Time{}
	}
	if rule := LocalRule(rec.Target.Locator, s.settings, members); rule != "" {
		return nil, wait{WaitLocal, rule}, time.Time{}
	}
	if why, again := r.awaitHoldFiles(rec, st, now); why.code != "" {
		return nil, why, again
	}
	ready := st.prep.ready(catalog, now)
	if st.prep != nil && !st.prep.done {
		return nil, preparing(rec), time.Time{}
	}
	if !ready {
		st.prep = nil
	}
	prepares := !ready && needsPreparing(rec, catalog)
	if prepares && r.preparing[laneOf(rec)] >= maxPreparing {
		return nil, wait{WaitPreparing, "other jobs of its catalog are being prepared"}, time.Time{}
	}
	to, reason := free.take(st.needsNow(rec), rec.Dispatch.BackendID, r.reservations[rec.ID])
	if to == nil {
		delete(r.reservations, rec.ID)
		return nil, reason, time.Time{}
	}
	res := &reservation{job: rec.ID, backend: to.backend.ID, short: rec.Short(), token: !to.backend.Worker}
	recheck := to.worker != nil // only our workers ask for clones again before they delete
	if prepares || st.prep.tooOldFor(recheck) {
		res.until = now.Add(prepareReserve)
		r.reservations[rec.ID] = res
		r.beginPreparing(rec, st, catalog, recheck)
		return nil, preparing(rec), res.until
	}
	r.reservations[rec.ID] = res
	r.attempting[rec.ID] = true
	a := &attempt{run: r, rec: rec, backend: to.backend, epoch: to.epoch, options: st.prep.take(catalog)}
	if ready {
		a.spared = st.prep.spared
	}
	st.prep = nil
	if to.backend.Worker {
		a.slots = int32(to.limits.Total()) //nolint:gosec // as the worker told it
		a.asks = asksForPermits(to.worker, rec)
	}
	return a,
		wait{WaitSending, "it is being sent"}, time.Time{}
}

// needsNow works them out once for each revision of the job.
func (st *jobState) needsNow(rec *job.Record) needs {
	if st.needsOf != rec {
		st.needs, st.needsOf = needsOf(rec), rec
	}
	return st.needs
}

// LocalRule says why a job on a local dataset cannot go. It is empty when the job can go, or when its dataset is not
// local. With several masters each may see other files. Whether a backend sees them is checked for each.
func LocalRule(locator string, settings settings.Settings, members int) string {
	if uri.Scheme(locator) != "file" {
		return ""
	}
	switch {
	case !settings.LocalDatasetsAllowed:
		return "its table is local (file:) and the setting local_datasets.allowed is false"
	case members != 1:
		return fmt.Sprintf("its table is local (file:), which needs exactly one master; there are %d", members)
	default:
		return ""
	}
}

// setBack makes a job wait after an error of its own, twice as long each time.
func (r *run) setBack(id job.ID, err error) {
	limit := maxPrepareBackoff
	if lance.StoreDown(err) {
		limit = maxStoreBackoff
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	st := r.remembered(id)
	st.failures++
	st.lastError = err.Error()
	st.notBefore = time.Now().Add(backoff(st.failures, limit))
	st.reason = wait{WaitRetry, retried + st.lastError}
}
