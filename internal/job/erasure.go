package job

import (
	"cmp"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Erasure tells the worker of a cleanup that erases why versions are spared, so that it can name what holds removed values.
type Erasure struct {
	Clones      []string `json:"clones,omitzero"`       // and permutations that need versions of the table
	HandlesFrom int64    `json:"handles_from,omitzero"` // this version and all later ones stay for open handles
	Busy        bool     `json:"busy,omitzero"`         // another job may need its checkpoint
	// WithinMs and SinceMs give each removal its deadline, if a rule has ordered the job; see [ErasureStatus.Since].
	WithinMs int64 `json:"within_ms,omitzero"`
	SinceMs  int64 `json:"since_ms,omitzero"`
}

// The figures of a cleanup that erases. The times are left out if there is no such removal.
const (
	FigureErasureChecked = "erasure_checked_version" // up to which it has read the history
	FigureUnerasedSince  = "unerased_since_ms"       // the oldest removal whose values may be in any file
	FigureUnwrittenSince = "unwritten_since_ms"      // the oldest whose values may be in the newest version; of a compaction, at its start
)

// ErasureStatus is what the jobs that erase have said of a table. Its worker keeps the details in the table itself.
type ErasureStatus struct {
	Since times.Millis `cbor:"1,keyasint,omitzero"` // the table has had a deadline; earlier removals count from here

	// These are of the last cleanup.
	CheckedAt      times.Millis   `cbor:"2,keyasint,omitzero"`
	CheckedVersion int64          `cbor:"3,keyasint,omitzero"`
	Unerased       times.Millis   `cbor:"4,keyasint,omitzero"`
	Unwritten      times.Millis   `cbor:"5,keyasint,omitzero"`
	Holder         *reason.Remark `cbor:"6,keyasint,omitzero"`  // the most lasting
	ErasedUntil    times.Millis   `cbor:"11,keyasint,omitzero"` // what was removed before is proven to be gone

	Unchecked   times.Millis `cbor:"7,keyasint,omitzero"`  // since when the table has commits that no cleanup has seen
	TriedAt     times.Millis `cbor:"8,keyasint,omitzero"`  // when the last compaction was submitted
	RewrittenAt times.Millis `cbor:"9,keyasint,omitzero"`  // when the last one succeeded
	MissedAt    times.Millis `cbor:"10,keyasint,omitzero"` // when a plan first saw the last miss of a deadline
}

// after takes in a job that has ended.
func (e *ErasureStatus) after(r *Record, cleanedAt times.Millis) {
	switch {
	case !r.Spec.Erase, r.LeftFiles():
	case r.Spec.Mutation == mutation.Compact:
		e.TriedAt = r.CreatedAt
		if r.WentWell() {
			e.Unwritten = 0
			e.RewrittenAt = r.Result.At
		}
	case r.WentWell():
		figures := r.Result.Figures
		before := e.Unerased
		e.CheckedAt = cleanedAt
		e.CheckedVersion = figures.Get(FigureErasureChecked)
		e.Unchecked = 0
		// A writer's clock may be ahead.
		e.Unerased = min(times.Millis(figures.Get(FigureUnerasedSince)), r.Result.At)
		e.Unwritten = min(times.Millis(figures.Get(FigureUnwrittenSince)), r.Result.At)
		// The first removal stands for the table's unknown past, so its time proves nothing.
		if e.Unerased == 0 || e.ErasedUntil != 0 || before != 0 && e.Unerased > before {
			e.ErasedUntil = cmp.Or(e.Unerased, r.CreatedAt)
		}
		e.Holder = nil
		for _, remark := range r.Result.Remarks {
			if remark.Code == reason.NotErased && e.Holder == nil {
				e.Holder = &remark
			}
		}
	}
}
