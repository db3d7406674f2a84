package dispatch

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

// inDoubt reports whether an eligible backend should be tried last. It should if its newest heartbeat failed, or if
// connecting failed after its newest OK heartbeat was asked for. A dead backend stays eligible for three intervals.
// Each job sent to it fails to connect and frees its slot at once, so by load alone it would be tried first. unreached
// is when connecting last failed; zero: never.
func inDoubt(status backends.Status, unreached time.Time) bool {
	return status.LastError != "" || !unreached.IsZero() && !status.OKAsked.After(unreached)
}

// couldNotReach notes that a connection to a backend could not be made just now.
func (r *run) couldNotReach(id job.BackendID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unreached[id] = time.Now()
}

// forgetBackends drops what is remembered of backends that are registered no more.
func (r *run) forgetBackends(registered []*job.Backend) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.unreached {
		if _, found := slices.BinarySearchFunc(registered, id, func(b *job.Backend, id job.BackendID) int { return cmp.Compare(b.ID, id) }); !found {
			delete(r.unreached, id)
		}
	}
}
