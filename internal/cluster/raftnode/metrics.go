package raftnode

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
)

// events counts what Stats does not have: what has happened since the start, and which members do not answer a leader.
// Its methods are safe on nil and for concurrent use.
type events struct {
	leaderChanges prometheus.Counter
	snapshots     *prometheus.CounterVec
	appends       prometheus.Histogram

	mu     sync.Mutex
	silent map[raft.ServerID]bool
}

func newEvents() *events {
	e := &events{
		leaderChanges: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "lancemaster_raft_leader_changes_total",
			Help: "Changes of the leader that this master has seen.",
		}),
		snapshots: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_raft_snapshots_total",
			Help: "Snapshots that this master has taken or received.",
		}, []string{"result"}),
		appends: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "lancemaster_raft_log_append_duration_seconds",
			Help:    "Duration of a durable write to the Raft log.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 15),
		}),
		silent: make(map[raft.ServerID]bool),
	}
	for _, result := range []string{snapshotWritten, snapshotFailed} {
		e.snapshots.WithLabelValues(result)
	}
	return e
}

const (
	snapshotWritten = "written"
	snapshotFailed  = "failed"
)

// observe is called by Raft on the goroutine that makes the observation, and asks
// for none to be sent.
func (e *events) observe(seen *raft.Observation) bool {
	switch data := seen.Data.(type) {
	case raft.LeaderObservation:
		if data.LeaderID != "" {
			e.leaderChanges.Inc()
		}
	case raft.RaftState: // what is known of the others is a leader's knowledge of its term
		e.mu.Lock()
		clear(e.silent)
		e.mu.Unlock()
	case raft.FailedHeartbeatObservation:
		e.setSilent(data.PeerID, true)
	case raft.ResumedHeartbeatObservation:
		e.setSilent(data.PeerID, false)
	case raft.PeerObservation:
		if data.Removed {
			e.setSilent(data.Peer.ID, false)
		}
	}
	return false
}

func (e *events) setSilent(id raft.ServerID, silent bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if silent {
		e.silent[id] = true
	} else {
		delete(e.silent, id)
	}
}

// silentAmong counts the voters that do not answer.
func (e *events) silentAmong(servers []Server) (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range servers {
		if s.Voter && e.silent[raft.ServerID(s.ID)] {
			n++
		}
	}
	return n
}

func (e *events) appended(took time.Duration) {
	if e != nil {
		e.appends.Observe(took.Seconds())
	}
}

func (e *events) snapshotEnded(result string) {
	if e != nil {
		e.snapshots.WithLabelValues(result).Inc()
	}
}

// roles are the values of the label role.
var roles = []string{"follower", "candidate", "leader", "shutdown"}

// collector exports what the node says of itself, read at each scrape.
type collector struct {
	n *Node

	role, term, known, contact                 *prometheus.Desc
	silent                                     *prometheus.Desc
	last, commit, logSize                      *prometheus.Desc
	snapshotIndex, snapshotTime, snapshotBytes *prometheus.Desc
}

// Collector exports the node's metrics; the owner registers it once.
func (n *Node) Collector() prometheus.Collector {
	d := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("lancemaster_raft_"+name, help, labels, nil)
	}
	return &collector{
		n:       n,
		role:    d("role", "1 for this master's Raft role, and 0 for the other roles.", "role"),
		term:    d("term", "The current Raft term."),
		known:   d("leader_known", "1 while this master knows the leader."),
		contact: d("last_contact_seconds", "Time since this master last heard from the leader; 0 on the leader. Absent before the first contact."),
		silent:  d("voters_unreachable", "Voters that do not answer the leader's heartbeats; 0 on followers."),
		last:    d("last_log_index", "Raft index of the newest log entry, committed or not."),
		commit:  d("commit_index", "Raft index of the newest committed entry."),
		logSize: d("log_size_bytes", "Size of the Raft log's file, including free pages."),

		snapshotIndex: d("snapshot_index", "Raft index of this master's newest snapshot, or 0."),
		snapshotTime:  d("snapshot_timestamp_seconds", "When this master's newest snapshot was started, or 0."),
		snapshotBytes: d("snapshot_size_bytes", "Size of this master's newest snapshot, or 0."),
	}
}

// Describe names the metrics.
func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		c.role, c.term, c.known, c.contact, c.silent, c.last, c.commit, c.logSize,
		c.snapshotIndex, c.snapshotTime, c.snapshotBytes,
	} {
		ch <- d
	}
	e := c.n.events
	for _, of := range []prometheus.Collector{e.leaderChanges, e.snapshots, e.appends} {
		of.Describe(ch)
	}
}

// Collect reads the node's state.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	truth := map[bool]float64{true: 1}
	s := c.n.Stats()
	for _, role := range roles {
		gauge(c.role, truth[role == strings.ToLower(s.State)], role)
	}
	gauge(c.term, float64(s.Term))
	gauge(c.known, truth[s.LeaderID != ""])
	if s.LastContact >= 0 {
		gauge(c.contact, s.LastContact.Seconds())
	}
	silent := 0
	if s.State == raft.Leader.String() { // elsewhere the end of a term may have left something behind
		silent = c.n.events.silentAmong(c.n.Servers())
	}
	gauge(c.silent, float64(silent))
	gauge(c.last, float64(s.LastLogIndex))
	gauge(c.commit, float64(s.CommitIndex))
	if info, err := os.Stat(c.n.storage.logPath); err == nil {
		gauge(c.logSize, float64(info.Size()))
	}
	gauge(c.snapshotIndex, float64(s.LastSnapshotIndex))
	taken, size := c.n.newestSnapshot()
	gauge(c.snapshotTime, taken)
	gauge(c.snapshotBytes, size)
	e := c.n.events
	for _, of := range []prometheus.Collector{e.leaderChanges, e.snapshots, e.appends} {
		of.Collect(ch)
	}
}

// newestSnapshot tells when the newest snapshot was begun, in seconds since 1970, and its size.
func (n *Node) newestSnapshot() (taken, size float64) {
	all, err := n.snapshots.List()
	if err != nil || len(all) == 0 {
		return 0, 0
	}
	// The library's name of a snapshot ends with the milliseconds of its making.
	id := all[0].ID
	ms, _ := strconv.ParseFloat(id[strings.LastIndexByte(id, '-')+1:], 64)
	return ms / 1000, float64(all[0].Size)
}
