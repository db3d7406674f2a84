package members

import (
	"maps"

	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// DiskReach is the most that a disk was seen to hold, and the start of the process that said so last.
type DiskReach struct {
	Start string `json:"start"`
	raftnode.Reach
}

// outdates says whether a disk held less when its process started than it was seen to hold before.
func (h DiskReach) outdates(disk peer.Identity) bool {
	return disk.Start != "" && disk.Start != h.Start && (disk.Term < h.Term || disk.LastEntry < h.Entry)
}

// noteLocked notes how far a disk goes. Only what never goes back counts: the term, and the entries that are committed.
// Both are on disk before the member tells of them. After a start its Commit is 0 for a while.
func (p *peers) noteLocked(s status) {
	disk := s.Identity.InstanceID
	was := p.disks[disk]
	if was.outdates(s.Identity) {
		return // a late answer of a process that has ended
	}
	p.disks[disk] = DiskReach{s.Identity.Start, raftnode.Reach{Term: max(was.Term, s.Term), Entry: max(was.Entry, s.Commit, s.Applied)}}
}

// checkDisk refuses an old copy of a disk: it has forgotten votes or acknowledged entries.
func (p *peers) checkDisk(other peer.Identity) *peer.Refusal {
	p.mu.Lock()
	was := p.disks[other.InstanceID]
	p.mu.Unlock()
	if !was.outdates(other) {
		return nil
	}
	refusal := &peer.Refusal{Code: peer.CodeOldDisk, Message: "the data directory of " + other.NodeID + " is an old copy"}
	return refusal.Then(remedy.Run("start "+other.NodeID+" with an empty data directory, then run", remedy.Lancemaster("cluster", "replace", other.NodeID)))
}

// keep stores what the disks of silent members held, or of all when this node stops. So it is known after a restart.
func (p *peers) keep(registered map[string]string, stopping bool) {
	standing := p.c.cfg.Disk.Standing()
	disks := map[string]DiskReach{}
	p.mu.Lock()
	for id, disk := range registered {
		held := standing.Disks[disk]
		if stopping || p.seen[id].err != "" {
			held = p.disks[disk]
		}
		if held != (DiskReach{}) {
			disks[disk] = held
		}
	}
	p.mu.Unlock()
	// Before the disk is written, a plan or an invitation may replace the standing.
	if !p.c.written.Load() || maps.Equal(disks, standing.Disks) {
		return
	}
	standing.Disks = disks
	if err := p.c.cfg.Disk.SetStanding(standing); err != nil {
		p.c.log.Warn("could not store what the disks of the other masters held", "error", err.Error())
	}
}
