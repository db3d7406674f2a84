package transition

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// register makes a member's record of what a command says about it.
func register(p job.Position, h job.Header, m job.Member) *job.Member {
	return &job.Member{
		NodeID: m.NodeID, InstanceID: m.InstanceID, Address: m.Address,
		RegisteredAt: p.Index, AddedAt: h.At, AddedBy: h.Actor,
	}
}

// registry replaces all members by a list, sorted by node id, that a formation or a quarantine brings.
func registry(v job.View, p job.Position, h job.Header, list []job.Member) ([]job.MemberChange, *refuse.Refusal) {
	if len(list) == 0 {
		return nil, refuse.Invalid("no member was given; a cluster has at least one")
	}
	if len(list) > job.MaxMembers {
		return nil, tooManyMembers()
	}
	instances, addresses := map[string]bool{}, map[string]bool{}
	for i, m := range list {
		if refusal := checkMember(m.NodeID, m.InstanceID, m.Address); refusal != nil {
			return nil, refusal
		}
		if i > 0 && list[i-1].NodeID >= m.NodeID {
			return nil, refuse.Invalid("members are given sorted by node id, each once")
		}
		if instances[m.InstanceID] || addresses[m.Address] {
			return nil, refuse.Invalid("two members have one instance id or one address")
		}
		instances[m.InstanceID], addresses[m.Address] = true, true
	}
	return mergeMembers(v.Members(), p, h, list), nil
}

// mergeMembers makes the changes from one list to another. Both are sorted by node
// id, and so are the changes.
func mergeMembers(old []*job.Member, p job.Position, h job.Header, list []job.Member) []job.MemberChange {
	var changes []job.MemberChange
	for len(old) > 0 || len(list) > 0 {
		switch {
		case len(list) == 0 || len(old) > 0 && old[0].NodeID < list[0].NodeID:
			changes = append(changes, job.MemberChange{NodeID: old[0].NodeID, Old: old[0]})
			old = old[1:]
		case len(old) == 0 || list[0].NodeID < old[0].NodeID:
			changes = append(changes, job.MemberChange{NodeID: list[0].NodeID, New: register(p, h, list[0])})
			list = list[1:]
		default:
			changes = append(changes, job.MemberChange{NodeID: list[0].NodeID, Old: old[0], New: register(p, h, list[0])})
			old, list = old[1:], list[1:]
		}
	}
	return changes
}

// putMember registers a node, changes its address, or replaces its instance. A node id is a name that an operator can
// reuse; the instance id is the disk behind it. A wiped disk comes back under the known name without the votes it has
// given. So a command must name the instance that it replaces.
//
// Two members may share an address for a while, since addresses change one at a time. Each connection checks who
// answers.
func putMember(v job.View, p job.Position, c job.PutMember) (job.Change, *refuse.Refusal) {
	if refusal := checkMember(c.NodeID, c.InstanceID, c.Address); refusal != nil {
		return job.Change{}, refusal
	}
	members := v.Members()
	for _, m := range members {
		if m.InstanceID == c.InstanceID && m.NodeID != c.NodeID {
			return job.Change{}, refuse.With(refuse.CodeAlreadyExists,
				fmt.Sprintf("member %s was not registered: its instance id is that of member %s", c.NodeID, m.NodeID),
				"a data directory belongs to one node; start this one with an empty data directory")
		}
	}
	old := v.Member(c.NodeID)
	if old == nil {
		if c.Replaces != "" {
			return job.Change{}, noMember(c.NodeID)
		}
		if len(members) >= job.MaxMembers {
			return job.Change{}, tooManyMembers()
		}
		return putMemberChange(nil, register(p, c.Header, memberOf(c))), nil
	}
	if old.InstanceID == c.InstanceID {
		if old.Address == c.Address {
			return job.Change{Answer: job.Answer{Member: old, Existing: true}}, nil
		}
		moved := *old
		moved.Address = c.Address
		return putMemberChange(old, &moved), nil
	}
	if c.Replaces != old.InstanceID {
		return job.Change{}, refuse.New(refuse.CodeInUse,
			fmt.Sprintf("member %s is registered with another instance: this data directory is not the one that it joined with", c.NodeID),
			remedy.Run("start the node with the old one; if that is lost for good, run", remedy.Lancemaster("cluster", "replace", c.NodeID)))
	}
	return putMemberChange(old, register(p, c.Header, memberOf(c))), nil
}

func memberOf(c job.PutMember) job.Member {
	return job.Member{NodeID: c.NodeID, InstanceID: c.InstanceID, Address: c.Address}
}

func putMemberChange(old, now *job.Member) job.Change {
	return job.Change{
		Members: []job.MemberChange{{NodeID: now.NodeID, Old: old, New: now}},
		Answer:  job.Answer{Member: now},
	}
}

// removeMember forgets a member. Its node is refused from then on; to come back it
// joins anew.
func removeMember(v job.View, c job.RemoveMember) (job.Change, *refuse.Refusal) {
	old := v.Member(c.NodeID)
	if old == nil {
		return job.Change{}, noMember(c.NodeID)
	}
	if len(v.Members()) == 1 {
		return job.Change{}, refuse.With(refuse.CodeInUse, fmt.Sprintf("member %s was not removed: it is the last one", c.NodeID),
			"add another member first")
	}
	return job.Change{Members: []job.MemberChange{{NodeID: old.NodeID, Old: old}}, Answer: job.Answer{Member: old}}, nil
}

func noMember(id string) *refuse.Refusal {
	return refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no member %+q", safetext.Clipped(id)), remedy.Run("see", remedy.Lancemaster("cluster", "status")))
}

func tooManyMembers() *refuse.Refusal {
	return refuse.Invalid("a cluster has at most %d members", job.MaxMembers)
}

// checkMember holds what names a member to forms that mean the same everywhere.
// Signs that separate ids from addresses in lists cannot be in an id.
func checkMember(nodeID, instanceID, address string) *refuse.Refusal {
	if !isToken(nodeID, job.MaxNodeID) || strings.ContainsAny(nodeID, "@=,/") {
		return refuse.Invalid("a node id must be 1 to %d printable ASCII characters without spaces and without @ = , /", job.MaxNodeID)
	}
	if !isToken(instanceID, job.MaxInstanceID) {
		return refuse.Invalid("an instance id must be 1 to %d printable ASCII characters without spaces", job.MaxInstanceID)
	}
	// An address with a zone means something else on each master.
	if !safetext.IsHostPort(address, true) || strings.Contains(address, "%") {
		return refuse.Invalid("the address of member %s must be host:port, with a DNS name, an IPv4 address or an IPv6 address in brackets", nodeID)
	}
	return nil
}

// isToken accepts a word of printable ASCII.
func isToken(s string, limit int) bool {
	good := s != "" && len(s) <= limit
	for i := range len(s) {
		good = good && s[i] > ' ' && s[i] <= '~'
	}
	return good
}
