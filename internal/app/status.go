package app

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// status is what the node says of itself, without asking anybody.
func (a *App) status() api.Node {
	stats := a.node.Stats()
	formed, self := a.formed(), a.members.Identity()
	ready, reason := a.Ready()
	standby, why := a.standby()
	if !ready && !standby {
		reason = why
	}
	addrs := a.Addrs()
	n := api.Node{
		NodeID: a.cfg.NodeID, InstanceID: self.InstanceID, Version: config.BuildInfo().Version, StartedAt: times.Millis(a.started.UnixMilli()),
		Ready: ready, Standby: standby, NotReady: reason, WaitingFor: a.members.Waiting(),
		RaftState: stats.State, RaftTerm: stats.Term, AppliedIndex: a.machine.Applied().Index, CommitIndex: stats.CommitIndex,
		SnapshotIndex: stats.LastSnapshotIndex, Voters: a.members.Voters(),
		ClusterID: self.ClusterID, Incarnation: self.Incarnation, Level: formed.Level, MaxLevel: journal.MaxLevel,
		Quarantined: formed.Quarantined, QuarantineCause: formed.QuarantineCause, QuarantinedAt: formed.QuarantinedAt, DeletionPause: formed.DeletionPause,
		Address: addrs.HTTP, ReportAddress: a.reportAddress(), RaftAddress: addrs.Raft,
	}
	if leader, ok := a.whoLeads(); ok && !a.members.Removed() { // else whoever it followed last leads a cluster that it is not in
		n.LeaderID, n.LeaderAddress = leader.NodeID, leader.Address
	}
	if stats.LastContact >= 0 {
		contact := times.Duration(stats.LastContact.Truncate(time.Millisecond))
		n.LastContact = &contact
	}
	return n
}
