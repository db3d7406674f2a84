// Package filters keeps the filters of FIND and ERASE jobs between their admission and their dispatch. They are personal data,
// so they stay out of the journal, and end with the process.
package filters

import (
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
)

// review is how often the vault asks whether a filter's job is still open. It outlasts any admission.
const review = time.Minute

// Vault has the filter of each open job. A nil one has none.
type Vault struct {
	read func(func(*job.Live))

	mu     sync.Mutex
	byUUID map[string]redaction.Filter
}

// New returns a Vault that reads the open jobs with a function.
func New(read func(func(*job.Live))) *Vault {
	return &Vault{read: read, byUUID: map[string]redaction.Filter{}}
}

// Keep takes the filter of a job that is about to be admitted, if it has one.
func (v *Vault) Keep(uuid string, where redaction.Filter) {
	if v == nil || where == "" {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.byUUID[uuid] = where
	time.AfterFunc(review, func() { v.review(uuid) })
}

// Of returns the filter of a job, or nothing.
func (v *Vault) Of(rec *job.Record) redaction.Filter {
	if v == nil {
		return ""
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.byUUID[rec.Spec.UUID]
}

func (v *Vault) review(uuid string) {
	var open bool
	v.read(func(l *job.Live) {
		open = slices.ContainsFunc(l.OpenJobs(), func(id job.ID) bool { return l.Job(id).Spec.UUID == uuid })
	})
	if open {
		time.AfterFunc(review, func() { v.review(uuid) })
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.byUUID, uuid)
}
