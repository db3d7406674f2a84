package dispatch

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// Limits says how many jobs a backend runs at once.
type Limits struct {
	Slots int // for builds
	Short int // for the jobs of which job.Record.Short is true; 0: they share Slots
}

// LimitsOf returns a backend's limits: those that a worker announces, else the setting. w is what it announces.
func LimitsOf(b *job.Backend, w *backendapi.WorkerInfo, settings settings.Settings) Limits {
	switch {
	case !b.Worker || w == nil:
		return Limits{Slots: settings.MaxInflightPerBackend}
	case w.Slots <= 0: // it is stopping
		return Limits{}
	}
	return Limits{Slots: int(w.Slots), Short: int(max(w.ShortSlots, 0))}
}

// SlotLimit is how many jobs of all kinds a backend may hold.
func SlotLimit(b *job.Backend, w *backendapi.WorkerInfo, settings settings.Settings) int {
	return LimitsOf(b, w, settings).Total()
}

// Total is how many jobs of all kinds may run at once.
func (l Limits) Total() int { return l.Slots + l.Short }

// Load counts the jobs that hold a backend's slots.
type Load struct{ Builds, Short int }

// Add counts n more short jobs, or builds.
func (l *Load) Add(short bool, n int) {
	if short {
		l.Short += n
	} else {
		l.Builds += n
	}
}

// Pool returns how many of the slots that a short job or a build may take are held, and how many there are.
func (l Limits) Pool(load Load, short bool) (held, limit int) {
	switch {
	case l.Short == 0:
		return load.Builds + load.Short, l.Slots
	case short:
		return load.Short, l.Short
	}
	return load.Builds, l.Slots
}

// Free reports whether there is a slot for a short job, or for a build.
func (l Limits) Free(load Load, short bool) bool {
	held, limit := l.Pool(load, short)
	return held < limit && load.Builds+load.Short < l.Total() // limits may have shrunk under running jobs
}
