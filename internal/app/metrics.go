package app

import (
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/cluster/term"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/metrics"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
)

// The metrics are defined beside the code that changes them. They are registered here, once each, when the parts of the
// node are created.

// registerNode registers what a node tells of itself, leader or not.
func (a *App) registerNode() {
	a.registry.MustRegister(
		metrics.NewState(passed{a.machine, a.node}, a.now),
		metrics.NewDisk(a.cfg.DataDir, filepath.Join(a.cfg.DataDir, datadir.StateFile)),
		a.node.Collector(),
	)
}

// passed is the state with the position up to which everything is applied. The state machine never sees the barriers
// that reads put into the log. If they did not count, a cluster that only serves reads would seem to fall behind.
type passed struct {
	*fsm.Machine
	node interface{ Stats() raftnode.Stats }
}

// Applied returns that position.
func (p passed) Applied() job.Position {
	at := p.Machine.Applied()
	at.Index = max(at.Index, p.node.Stats().PassedIndex)
	return at
}

func (a *App) registerLeading(m *term.Manager) {
	a.registry.MustRegister(m.Collector(), metrics.NewSlots(a.machine, a.monitor.Status))
}

// timedFSM measures how long applying takes.
type timedFSM struct {
	raft.BatchingFSM
	duration prometheus.Histogram
}

func newTimedFSM(below raft.BatchingFSM, r prometheus.Registerer) timedFSM {
	duration := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "lancemaster_state_apply_duration_seconds",
		Help:    "Time to apply a batch of journal entries to the state, including any flush.",
		Buckets: prometheus.ExponentialBuckets(0.0005, 2, 15),
	})
	r.MustRegister(duration)
	return timedFSM{BatchingFSM: below, duration: duration}
}

// ApplyBatch applies a batch, and counts the time that it takes.
func (f timedFSM) ApplyBatch(entries []*raft.Log) []any {
	defer func(began time.Time) { f.duration.Observe(time.Since(began).Seconds()) }(time.Now())
	return f.BatchingFSM.ApplyBatch(entries)
}
