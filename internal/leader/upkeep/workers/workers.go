// Package workers counts the slots of the workers that take jobs, and says why no work begins.
package workers

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Kind is what a job needs of a worker.
type Kind int

// The kinds of slots.
const (
	Build Kind = iota
	Short
	Kinds
)

// KindFor returns the slot that a mutation needs.
func KindFor(m mutation.Kind) Kind {
	if !m.Short() {
		return Build
	}
	return Short
}

// KindOf returns the slot that a job needs.
func KindOf(rec *job.Record) Kind {
	if rec.Short() {
		return Short
	}
	return Build
}

// Patience is how long a job may wait beside a free slot. After that, no worker is taken to be able to do it.
const Patience = 5 * time.Second

// Fleet is the slots of the workers that take jobs.
type Fleet struct {
	Counted time.Time
	Own     [Kinds]int
	Shared  int // of workers that have one limit for both kinds
	Workers map[job.BackendID]bool
	checks  bool // one of them measures indexes
	verify  bool // one of them verifies and repairs
}

// Tell notes what no worker can do. Without workers that is nothing: one that is about to come will most likely do it all.
func (f Fleet) Tell(e *planner.Evidence) {
	e.NoChecks = len(f.Workers) > 0 && !f.checks
	e.NoVerify = len(f.Workers) > 0 && !f.verify
}

// Differs reports whether a plan was made for workers that can do other things. While there are none, as just after an
// election, each plan stands.
func (f Fleet) Differs(planned *planner.Evidence) bool {
	var now planner.Evidence
	f.Tell(&now)
	return len(f.Workers) > 0 && (now.NoChecks != planned.NoChecks || now.NoVerify != planned.NoVerify)
}

// Heartbeats says what was last heard of a worker.
type Heartbeats func(job.BackendID) (backends.Status, bool)

// Count asks for the heartbeat of each worker.
func Count(l *job.Live, heartbeats Heartbeats, now time.Time) Fleet {
	f := Fleet{Counted: now, Workers: map[job.BackendID]bool{}}
	for _, b := range l.Backends() {
		status, ok := heartbeats(b.ID)
		if !ok || !status.Alive || !b.Worker || b.State != job.BackendActive {
			continue
		}
		f.Workers[b.ID] = true
		f.checks = f.checks || status.Worker != nil && slices.Contains(status.Worker.Mutations, mutation.Check.String())
		f.verify = f.verify || status.Worker != nil && slices.Contains(status.Worker.Mutations, mutation.Verify.String())
		if limits := dispatch.LimitsOf(b, status.Worker, l.Settings()); limits.Short == 0 {
			f.Shared += limits.Slots
		} else {
			f.Own[Build] += limits.Slots
			f.Own[Short] += limits.Short
		}
	}
	return f
}

// Free returns how many more jobs of each kind fit beside some.
func (f Fleet) Free(jobs [Kinds]int) (free [Kinds]int) {
	shared := f.Shared
	for kind, n := range jobs {
		shared -= max(n-f.Own[kind], 0)
	}
	for kind, n := range jobs {
		free[kind] = max(f.Own[kind]-n, 0) + max(shared, 0)
	}
	return free
}

// Halted says why no work begins anywhere, or nothing.
func Halted(l *job.Live, heartbeats Heartbeats) reason.Reason {
	why := Paused(l)
	if why.Code == "" && len(Count(l, heartbeats, time.Time{}).Workers) == 0 {
		return report.NoWorker
	}
	return why
}

// Paused says how an operator has stopped all work, or nothing.
func Paused(l *job.Live) reason.Reason {
	resume := func(setting string) remedy.Step {
		return remedy.Run("resume with", remedy.Lancemaster("settings", "set", setting+"=false"))
	}
	switch settings, gate := l.Settings(), transition.CheckGate(l); {
	case settings.UpkeepPaused:
		return reason.Paused.With("maintenance is paused").Then(resume("upkeep.paused"))
	case settings.DispatchPaused:
		return reason.Paused.With("dispatch is paused").Then(resume("dispatch.paused"))
	case gate != nil:
		return reason.Paused.With(gate.Message).Then(gate.Step)
	}
	return reason.Reason{}
}
