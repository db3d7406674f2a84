package dispatch

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

// proposal is what a sweep has to journal about a job.
type proposal struct {
	rec     *job.Record
	logged  string // once it is applied
	command job.Command
}

// proposalsAtOnce bounds the proposals that share a write to the journal.
const proposalsAtOnce = 256

// proposeAll journals a sweep's proposals together, so that a thousand lost workers hold up a round for a few writes
// only. It returns when those that failed are due again.
func (r *run) proposeAll(all []proposal, level slog.Level) (next time.Time) {
	for chunk := range slices.Chunk(all, proposalsAtOnce) {
		var running sync.WaitGroup
		var trouble atomic.Bool
		for _, p := range chunk {
			if !time.Now().Before(r.proposeAfter(p.rec.ID)) {
				running.Go(func() {
					if how := r.proposeOne(p, level); how != applied && how != refused {
						trouble.Store(true)
					}
				})
			}
		}
		running.Wait()
		for _, p := range chunk {
			next = earliest(next, r.proposeAfter(p.rec.ID))
		}
		if trouble.Load() {
			break // the others would fare no better
		}
	}
	return next
}

// proposeOne journals a proposal, or keeps the sweeps away from its job for a while.
func (r *run) proposeOne(p proposal, level slog.Level) end {
	_, how, err := r.propose(r.rounds, p.command)
	r.mu.Lock()
	st := r.remembered(p.rec.ID)
	st.proposeAfter = time.Time{}
	if how != applied {
		st.lastError, st.proposeAfter = err.Error(), time.Now().Add(firstBackoff)
	}
	r.mu.Unlock()
	if how == applied {
		args := []any{"job", p.rec.ID, "backend", p.rec.Dispatch.BackendID}
		if c, ok := p.command.(job.Complete); ok {
			args = append(args, "reason", c.Message)
		}
		r.log.Log(r.rounds, level, p.logged, args...)
		r.wakeUp() // a slot is free
	}
	return how
}

// proposeAfter returns when a sweep may propose about this job again.
func (r *run) proposeAfter(id job.ID) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.remembered(id).proposeAfter
}
