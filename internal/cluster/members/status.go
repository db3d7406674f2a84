package members

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// MemberStatus is a member as this node knows it.
type MemberStatus struct {
	NodeID            string `json:"node_id"`
	InstanceID        string `json:"instance_id"`
	Address           string `json:"address"`                     // on record
	ConfiguredAddress string `json:"configured_address,omitzero"` // where this node's own configuration says otherwise
	Voter             bool   `json:"voter"`
	Leader            bool   `json:"leader"`
	Self              bool   `json:"this_node"`
	Reachable         bool   `json:"reachable"`
	// LastHeard is how long ago the member answered; nil: never.
	LastHeard *times.Duration `json:"last_contact,omitempty"`
	RaftState string          `json:"state"`
	Applied   uint64          `json:"applied_index"` // as last heard
	Version   string          `json:"version"`
	Level     int32           `json:"feature_level"`
	MaxLevel  int32           `json:"max_feature_level"`
	// ClockOffset is how far the member's clock is ahead of this node's, where it answers.
	ClockOffset *times.Duration `json:"clock_offset,omitempty"`
	Report
	LastError string `json:"last_error,omitzero"`
}

// Warning is something that an operator should know or do.
type Warning struct {
	Code    WarningCode `json:"code"`
	Urgent  bool        `json:"urgent" doc:"it is critical: jobs are not served, or soon will not be, or a table is damaged"`
	Member  string      `json:"member,omitzero"` // whom it is about, where it is one
	Message string      `json:"message"`
	remedy.Step
}

// NewWarning returns one whose urgency follows from its condition.
func NewWarning(c alert.Condition, code WarningCode, next remedy.Step, format string, args ...any) Warning {
	return Warning{Code: code, Urgent: c.Critical(), Message: fmt.Sprintf(format, args...), Step: next}
}

// UrgentFirst sorts warnings, and keeps their order otherwise.
func UrgentFirst(list []Warning) {
	slices.SortStableFunc(list, func(x, y Warning) int {
		switch {
		case x.Urgent == y.Urgent:
			return 0
		case x.Urgent:
			return -1
		}
		return 1
	})
}

var seeStatus = remedy.Run("see", remedy.Lancemaster("cluster", "status"))

// WarningCode says for programs what a Warning is about.
type WarningCode string

// The codes of warnings.
const (
	WarnWaiting     WarningCode = "WAITING"      // this master has no cluster yet
	WarnNoQuorum    WarningCode = "NO_QUORUM"    // nothing can be changed
	WarnNoSpare     WarningCode = "NO_SPARE"     // one more failure stops the cluster
	WarnEvenMembers WarningCode = "EVEN_MEMBERS" // one member more than is of use
	WarnRemoved     WarningCode = "REMOVED"      // this master is no member any more
	WarnUnreachable WarningCode = "UNREACHABLE"  // a member does not answer
	WarnRefused     WarningCode = "REFUSED"      // a member does not talk to this master
	WarnNotVoting   WarningCode = "NOT_VOTING"   // a member has not caught up yet
	WarnBehind      WarningCode = "BEHIND"       // a voting member is far behind
	WarnClock       WarningCode = "CLOCK"        // two clocks differ
	WarnUnfenced    WarningCode = "UNFENCED"     // a member would found a cluster of its own on an empty disk
	WarnHalfAdded   WarningCode = "HALF_ADDED"   // a member was registered and not added
	WarnAddress     WarningCode = "ADDRESS"      // a member is registered at another address than configured
	WarnVersions    WarningCode = "VERSIONS"     // the masters run different builds
)

// Overview is the cluster as this node knows it.
type Overview struct {
	Members []MemberStatus `json:"members"` // by node id
	// Voters vote, Quorum of them decide, and Tolerated of those that keep up may fail.
	Voters    int       `json:"voters"`
	Quorum    int       `json:"quorum"`
	Tolerated int       `json:"failures_tolerated"`
	Warnings  []Warning `json:"warnings"`
}

// Overview tells what this node knows, after it has asked the others, for half a second at most.
func (c *Cluster) Overview(ctx context.Context) (Overview, error) {
	c.peers.refresh(ctx)
	if err := ctx.Err(); err != nil {
		return Overview{}, err
	}
	var o Overview
	for _, s := range c.cfg.Raft.Servers() {
		o.Members = append(o.Members, c.describe(s.ID))
	}
	behind := c.behind(o.Members)
	reachable, current := 0, 0
	for _, m := range o.Members {
		if !m.Voter {
			continue
		}
		o.Voters++
		if m.Reachable {
			reachable++
			if behind[m.NodeID] == 0 {
				current++
			}
		}
	}
	o.Quorum = o.Voters/2 + 1
	o.Tolerated = max(current-o.Quorum, 0)
	o.Warnings = c.warnings(o, reachable, behind)
	return o, nil
}

// MaxLag is how many entries a member may lack and still be ready to take another's place.
const MaxLag = 1000

// behind returns how many committed entries the logs of reachable members lack, if that is more than MaxLag.
func (c *Cluster) behind(members []MemberStatus) map[string]uint64 {
	last, newest := map[string]uint64{}, uint64(0)
	for _, m := range members {
		if !m.Reachable {
			continue
		}
		s := c.peers.get(m.NodeID).status
		if m.Self {
			own := c.cfg.Raft.Stats()
			s.LastLog, s.Commit = own.LastLogIndex, own.CommitIndex
		}
		last[m.NodeID], newest = s.LastLog, max(newest, s.Commit)
	}
	lacks := map[string]uint64{}
	for id, has := range last {
		if has+MaxLag < newest {
			lacks[id] = newest - has
		}
	}
	return lacks
}

func (c *Cluster) warnings(o Overview, reachable int, behind map[string]uint64) []Warning {
	out := []Warning{}
	warn := func(code WarningCode, member string, next remedy.Step, format string, args ...any) {
		w := NewWarning(o.conditionOf(code, reachable), code, next, format, args...)
		w.Member = member
		out = append(out, w)
	}
	if o.Voters == 0 {
		if why := c.waitsFor(); why.Detail != "" {
			warn(WarnWaiting, "", why.Step, "this master is waiting: %s", why.Detail)
		}
		return out
	}
	switch {
	case reachable < o.Quorum:
		warn(WarnNoQuorum, "", remedy.Do("bring the missing masters back"), "%d of %d voting members are reachable, which is no quorum: nothing can be changed", reachable, o.Voters)
	case o.Voters == 2:
		warn(WarnNoSpare, "", remedy.Run("add a third", remedy.Lancemaster("cluster", "add")), "two voting members tolerate no failure")
	case o.Voters > 1 && o.Tolerated == 0:
		warn(WarnNoSpare, "", remedy.Run("bring the missing masters back, or replace them", remedy.Lancemaster("cluster", "replace")), "no further voting member may fail")
	}
	if o.Voters > 2 && o.Voters%2 == 0 {
		warn(WarnEvenMembers, "", remedy.Step{}, "%d voting members tolerate no more failures than %d would", o.Voters, o.Voters-1)
	}
	removed := c.Removed()
	if removed {
		warn(WarnRemoved, "", afterRemoval, removedText)
	}
	versions := map[string]bool{}
	for i, m := range o.Members {
		c.warnOf(m, removed, warn)
		if lacks := behind[m.NodeID]; m.Voter && lacks > 0 {
			warn(WarnBehind, m.NodeID, remedy.Do("wait until it has caught up; if it does not, see its log and the leader's"),
				"%s lacks %d entries of the journal, so it cannot take the place of another master", m.NodeID, lacks)
		}
		if m.Reachable {
			versions[m.Version] = true
			out = append(out, m.Warnings...)
		}
		o.Members[i].Warnings = nil // they are told once
	}
	if len(versions) > 1 {
		warn(WarnVersions, "", remedy.Do("finish the upgrade"), "the masters run different versions: %s", strings.Join(slices.Sorted(maps.Keys(versions)), ", "))
	}
	for _, id := range c.unfenced(o) {
		warn(WarnUnfenced, id, remedy.Do("list all masters in its cluster.members"), "%s founds a cluster of its own if its disk is emptied", id)
	}
	c.cfg.State.Read(func(l *job.Live) {
		for _, m := range l.Members() {
			if removed && m.NodeID == c.cfg.NodeID {
				continue // its own registry ends before it was forgotten
			}
			if !slices.ContainsFunc(o.Members, func(s MemberStatus) bool { return s.NodeID == m.NodeID }) {
				warn(WarnHalfAdded, m.NodeID, remedy.Run("remove it, or add it again with", remedy.Lancemaster("cluster", "add", m.NodeID, m.Address)),
					"%s is registered, but no member", m.NodeID)
			}
		}
	})
	return out
}

// conditionOf returns that of a warning, while so many voters are reachable.
func (o Overview) conditionOf(code WarningCode, reachable int) alert.Condition {
	switch {
	case code == WarnWaiting, code == WarnNoQuorum:
		return alert.NoLeader
	case code == WarnNoSpare && reachable < o.Voters:
		return alert.QuorumAtRisk
	case code == WarnUnreachable:
		return alert.MemberDown
	case code == WarnRemoved, code == WarnRefused:
		return alert.CutOff
	}
	return alert.Minor
}

// warnOf says what there is to say of one member. A master that was removed knows why others refuse it.
func (c *Cluster) warnOf(m MemberStatus, removed bool, warn func(code WarningCode, member string, next remedy.Step, format string, args ...any)) {
	r := c.peers.get(m.NodeID).refusal
	if !m.Reachable {
		next := remedy.Run("start it, or replace it if its disk is lost", remedy.Lancemaster("cluster", "replace", m.NodeID))
		if r != nil && r.Code == peer.CodeUnsupportedLevel {
			next = r.Step
		}
		warn(WarnUnreachable, m.NodeID, next, "%s is not reachable: %s", m.NodeID, m.LastError)
	} else if r != nil && !r.Passing() && !removed {
		warn(WarnRefused, m.NodeID, r.Step, "%s refuses this master: %s", m.NodeID, r.Cause())
	}
	if m.ConfiguredAddress != "" {
		warn(WarnAddress, m.NodeID, remedy.Do("correct cluster.members there, or see docs/operate.md#members"),
			"%s is registered at %s, and %s has it at %s in its configuration", m.NodeID, m.Address, c.cfg.NodeID, m.ConfiguredAddress)
	}
	if !m.Voter {
		warn(WarnNotVoting, m.NodeID, remedy.Step{}, "%s does not vote: it has not caught up yet", m.NodeID)
	}
	if d := m.ClockOffset; d != nil && time.Duration(*d).Abs() > maxClockDifference {
		warn(WarnClock, m.NodeID, remedy.Do("set the clocks by NTP"),
			"the clocks of this master and %s differ by %s: deadlines then run for their full time after a change of the leader, and nothing is removed by retention",
			m.NodeID, time.Duration(*d).Abs().Round(time.Second))
	}
}

const removedText = "this master is no member any more"

var afterRemoval = remedy.Run("stop it; to come back it needs an empty data directory and", remedy.Lancemaster("cluster", "add"))

// Removed says that this master knows the members and is not among them.
func (c *Cluster) Removed() bool {
	servers := c.cfg.Raft.Servers()
	return len(servers) > 0 && !slices.ContainsFunc(servers, func(s raftnode.Server) bool { return s.ID == c.cfg.NodeID })
}

// RemovedText says what to do with a master that was removed; empty for any other.
func (c *Cluster) RemovedText() string {
	if c.Removed() {
		return afterRemoval.After(removedText)
	}
	return ""
}

// RefusedText says which masters refuse each other with this one, and why. Waiting does not help then. It is empty if
// there are none.
func (c *Cluster) RefusedText() string {
	var out []string
	for _, m := range c.others() {
		r := c.peers.get(m.ID).refusal
		if r == nil || r.Passing() {
			continue
		}
		who := "this master refuses " + m.ID
		if r.ByOther {
			who = m.ID + " refuses this master"
		}
		who = fmt.Sprintf("%s (%s)", who, r.Code)
		if len(out) == 0 { // one reason is enough to act on
			who += ": " + r.Message
		}
		out = append(out, who)
	}
	return strings.Join(out, "; ")
}

// unfenced are the members of a larger cluster that would form one of their own on an empty disk.
func (c *Cluster) unfenced(o Overview) (ids []string) {
	if len(o.Members) < 2 {
		return nil
	}
	for _, m := range o.Members {
		if m.Self && !c.fenced() || !m.Self && m.Reachable && !c.peers.get(m.NodeID).status.Fenced {
			ids = append(ids, m.NodeID)
		}
	}
	return ids
}

// fenced says whether the current configuration keeps this node from founding a cluster of its own if its disk is
// emptied. It would look for the other members, or wait to be added.
func (c *Cluster) fenced() bool {
	if c.cfg.Join {
		return true
	}
	if c.cfg.AddressOf == nil {
		return len(c.cfg.Founders) > 1
	}
	listed := func(id string) bool { // now: the founders are those of the start
		_, listed := c.cfg.AddressOf(id)
		return listed && id != c.cfg.NodeID
	}
	return slices.ContainsFunc(c.cfg.Founders, func(m Member) bool { return listed(m.ID) }) ||
		slices.ContainsFunc(c.cfg.Raft.Servers(), func(s raftnode.Server) bool { return listed(s.ID) })
}

// describe tells what is known of one member.
func (c *Cluster) describe(id string) MemberStatus {
	m := MemberStatus{NodeID: id, Self: id == c.cfg.NodeID}
	if s, ok := c.listed(id); ok {
		m.Voter, m.Address = s.Voter, s.Address
	}
	m.InstanceID, _, _ = c.registered(id)
	if c.cfg.AddressOf != nil {
		if address, ok := c.cfg.AddressOf(id); ok && address != m.Address {
			m.ConfiguredAddress = address
		}
	}
	leader, _ := c.cfg.Raft.Leader()
	m.Leader = leader == id
	if m.Self {
		c.fillSelf(&m)
		return m
	}
	s := c.peers.get(id)
	m.LastError = s.err
	if s.at.IsZero() {
		if m.LastError == "" {
			m.LastError = "not asked yet"
		}
		return m
	}
	heard := times.Duration(time.Since(s.at).Truncate(time.Millisecond))
	m.Reachable, m.LastHeard = c.reachable(id), &heard
	m.RaftState, m.Applied, m.Report = s.status.RaftState, s.status.Applied, s.status.Report
	m.Version, m.Level, m.MaxLevel = s.status.Identity.Version, s.status.Identity.Level, s.status.Identity.MaxLevel
	if d, ok := c.clockDifference(s); ok && m.Reachable {
		ahead := times.Duration(-d.Truncate(time.Millisecond))
		m.ClockOffset = &ahead
	}
	switch {
	case m.Reachable || m.LastError != "":
	case !c.isRegistered(s):
		// What it has applied says nothing of the member's disk.
		m.RaftState, m.Applied = stateOtherDisk, 0
		m.LastError = "it answers with another disk than the registered one"
	default:
		m.LastError = fmt.Sprintf("it has not answered for %s", time.Duration(heard).Round(time.Second))
	}
	return m
}

// stateOtherDisk is what a member does in whose place another disk answers: it is heard, and is not the member.
const stateOtherDisk = "another disk answers"

func (c *Cluster) fillSelf(m *MemberStatus) {
	self := c.Identity()
	stats := c.cfg.Raft.Stats()
	m.Reachable, m.LastHeard = true, new(times.Duration)
	m.InstanceID, m.RaftState, m.Applied = self.InstanceID, stats.State, c.cfg.State.Applied().Index
	m.Version, m.Level, m.MaxLevel, m.Report = self.Version, self.Level, self.MaxLevel, c.cfg.Report()
	if m.Address == "" {
		m.Address = c.cfg.Address
	}
}

// Members counts the members of the Raft configuration.
func (c *Cluster) Members() int { return len(c.cfg.Raft.Servers()) }

// Voters counts the members that vote.
func (c *Cluster) Voters() int {
	voters := 0
	for _, s := range c.cfg.Raft.Servers() {
		if s.Voter {
			voters++
		}
	}
	return voters
}
