package peer

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Identity is what a node says of itself at the begin of a connection.
type Identity struct {
	ClusterID   int32  `json:"cluster_id"`  // 0: belongs to no cluster yet
	Incarnation int64  `json:"incarnation"` // of the cluster, as this node knows it; 0: unknown
	NodeID      string `json:"node_id"`
	InstanceID  string `json:"instance_id"` // of the node's disk; another disk has another
	// RegisteredAt is the Raft index at which the node knows itself to be registered; 0: not yet.
	RegisteredAt uint64 `json:"registered_at"`
	Level        int32  `json:"level"`     // feature level of its cluster
	MaxLevel     int32  `json:"max_level"` // newest feature level that its build can read
	Version      string `json:"version"`   // of its build, for people

	// Start is random, and new at each start of the process. Term and LastEntry are what its disk held then.
	Start     string `json:"start,omitempty"` // empty while the node starts
	Term      uint64 `json:"term,omitempty"`
	LastEntry uint64 `json:"last_entry,omitempty"`
}

// maxName bounds each of an identity's texts, in bytes.
const maxName = 256

// check refuses an identity that no node of ours would send.
func (i Identity) check() error {
	for _, text := range []struct{ name, value string }{
		{"node id", i.NodeID}, {"instance id", i.InstanceID}, {"version", i.Version}, {"start", i.Start},
	} {
		if len(text.value) > maxName || !utf8.ValidString(text.value) || strings.ContainsFunc(text.value, unicode.IsControl) {
			return fmt.Errorf("its %s is longer than %d bytes or not plain text", text.name, maxName)
		}
	}
	if i.NodeID == "" || i.InstanceID == "" {
		return fmt.Errorf("it does not say its node id (%q) or its instance id (%q)", i.NodeID, i.InstanceID)
	}
	return nil
}

// Kind is what a connection is for.
type Kind string

// The kinds of connections.
const (
	KindRaft Kind = "raft" // between members only
	KindCall Kind = "call" // for HTTP, also with untrusted nodes
)

// Code says why a connection or a request was refused. Codes travel: one that a later version adds may
// arrive here.
type Code string

// The codes of refusals.
const (
	CodeNotFormed           Code = "NOT_FORMED"           // one side belongs to no cluster yet
	CodeOtherCluster        Code = "OTHER_CLUSTER"        //
	CodeOldIncarnation      Code = "OLD_INCARNATION"      // the other side is of before a restore
	CodeNewIncarnation      Code = "NEW_INCARNATION"      // this side is of before a restore
	CodeDuplicateNode       Code = "DUPLICATE_NODE"       // two disks under one node id
	CodeUnknownMember       Code = "UNKNOWN_MEMBER"       // never registered, or removed
	CodeOtherInstance       Code = "OTHER_INSTANCE"       // not the disk that is registered
	CodeOldDisk             Code = "OLD_DISK"             // an old copy of the registered disk
	CodeUnsupportedLevel    Code = "UNSUPPORTED_LEVEL"    // this side cannot read what the other writes
	CodeWrongNode           Code = "WRONG_NODE"           // the address leads to another node than meant
	CodeWrongCertificate    Code = "WRONG_CERTIFICATE"    // it names another node, or has expired
	CodeUnsupportedProtocol Code = "UNSUPPORTED_PROTOCOL" // another version of this package's protocol
	CodeMembersOnly         Code = "MEMBERS_ONLY"         // the route or kind is not for untrusted nodes
	CodeUnknownMethod       Code = "UNKNOWN_METHOD"       //
	CodeFull                Code = "FULL"                 // too many connections
	CodeStarting            Code = "STARTING"             // for Judge: it cannot tell yet
	CodeStopping            Code = "STOPPING"             //
	CodeRefused             Code = "REFUSED"              // Judge's error was no *Refusal
)

// codes is every code that this version knows.
var codes = []Code{
	CodeNotFormed, CodeOtherCluster, CodeOldIncarnation, CodeNewIncarnation, CodeDuplicateNode,
	CodeUnknownMember, CodeOtherInstance, CodeOldDisk, CodeUnsupportedLevel, CodeWrongNode, CodeWrongCertificate, CodeUnsupportedProtocol,
	CodeMembersOnly, CodeUnknownMethod, CodeFull, CodeStarting, CodeStopping, CodeRefused,
}

// Refusal says that one of the two sides refused a connection or, before it was begun, a call. It is
// certain then that no handler ran.
type Refusal struct {
	Code Code `json:"code"`
	// Message says what was refused, why, and what to do next, to the operator of either side.
	Message string `json:"message"`
	// Detail and Step are the parts of Message, if it has a next step.
	Detail string `json:"detail,omitzero"`
	remedy.Step
	// ByOther is true when the other side refused, false when this one did.
	ByOther bool `json:"-"`
}

// Then adds the next step.
func (r *Refusal) Then(step remedy.Step) *Refusal {
	r.Detail = r.Cause()
	r.Step = step
	r.Message = step.After(r.Detail)
	return r
}

// Cause is the message without its next step.
func (r *Refusal) Cause() string { return cmp.Or(r.Detail, r.Message) }

func (r *Refusal) Error() string {
	if r.ByOther {
		return "refused by the other side: " + r.Message
	}
	return r.Message
}

// Untrusted says whether the refusal only means that one side does not know the other as a member. The caller may then
// still use the open routes.
func (r *Refusal) Untrusted() bool {
	switch r.Code {
	case CodeNotFormed, CodeUnknownMember, CodeOtherInstance:
		return true
	default:
		return false
	}
}

// Passing says whether a refusal ends by itself, as nodes start, stop and form their cluster.
func (r *Refusal) Passing() bool {
	switch r.Code {
	case CodeStarting, CodeStopping, CodeNotFormed, CodeFull:
		return true
	default:
		return false
	}
}

func refuse(code Code, format string, args ...any) *Refusal {
	return &Refusal{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Registry looks up a member: the instance registered under a node id, and the Raft index of the registration.
type Registry func(nodeID string) (instanceID string, registeredAt uint64, ok bool)

// Check says whether other is a member of self's cluster. It goes by the members that self knows from its state, which
// is applied up to appliedIndex. It returns nil for a member, else the reason. Decide says what such a node may still
// do.
//
// A node that lags must not refuse a member that was registered meanwhile: it could then never catch
// up. So a registration beyond appliedIndex is believed.
func Check(self Identity, known Registry, appliedIndex uint64, other Identity) *Refusal {
	// First what holds for untrusted nodes too.
	if other.NodeID == self.NodeID && other.InstanceID != self.InstanceID {
		return refuse(CodeDuplicateNode, "two nodes call themselves %s, with different disks", self.NodeID).
			Then(remedy.Do("give one of them another node_id, or another address if it was reached in place of a third"))
	}
	if self.ClusterID != 0 && other.ClusterID != 0 && self.ClusterID != other.ClusterID {
		return refuse(CodeOtherCluster, "node %s belongs to cluster %d, node %s to cluster %d", other.NodeID, other.ClusterID, self.NodeID, self.ClusterID).
			Then(remedy.Do("correct the addresses in cluster.members, or empty the data directory of the node that is to change its cluster"))
	}
	if other.Level > self.MaxLevel {
		return refuse(CodeUnsupportedLevel, "node %s uses feature level %d (version %s), node %s reads up to %d (version %s)",
			other.NodeID, other.Level, other.Version, self.NodeID, self.MaxLevel, self.Version).Then(remedy.Do("upgrade " + self.NodeID))
	}
	// Then what makes a node untrusted.
	if self.ClusterID == 0 || other.ClusterID == 0 || self.Incarnation == 0 || other.Incarnation == 0 {
		unformed := self
		if other.ClusterID == 0 || other.Incarnation == 0 {
			unformed = other
		}
		return refuse(CodeNotFormed, "node %s belongs to no cluster yet", unformed.NodeID).
			Then(remedy.Run("wait until the cluster is formed, or let it join with", remedy.Lancemaster("cluster", "add")))
	}
	if r := checkIncarnation(self, other); r != nil {
		return r
	}
	return checkRegistered(self, known, appliedIndex, other)
}

// checkIncarnation refuses a node of before a restore, whichever side it is on.
func checkIncarnation(self, other Identity) *Refusal {
	if self.Incarnation == other.Incarnation {
		return nil
	}
	older, newer, code := self, other, CodeNewIncarnation
	if other.Incarnation < self.Incarnation {
		older, newer, code = other, self, CodeOldIncarnation
	}
	return refuse(code, "cluster %d was restored: node %s knows incarnation %d, node %s still has %d",
		self.ClusterID, newer.NodeID, newer.Incarnation, older.NodeID, older.Incarnation).
		Then(remedy.Do("stop " + older.NodeID + ", empty its data directory and let it join again"))
}

// checkRegistered looks the other node up among the members.
func checkRegistered(self Identity, known Registry, appliedIndex uint64, other Identity) *Refusal {
	instance, _, ok := known(other.NodeID)
	switch {
	case ok && instance == other.InstanceID:
		return nil
	case other.RegisteredAt > appliedIndex:
		return nil
	case !ok:
		return refuse(CodeUnknownMember, "node %s is not a member of cluster %d as node %s knows it: it was never added, or was removed",
			other.NodeID, self.ClusterID, self.NodeID).
			Then(remedy.Run("to add it, empty its data directory, start it with cluster.join and run", remedy.Lancemaster("cluster", "add")))
	default:
		return refuse(CodeOtherInstance, "node %s answers with another disk than the registered one", other.NodeID).
			Then(remedy.Run("if its disk was replaced, run", remedy.Lancemaster("cluster", "replace", other.NodeID)))
	}
}

// Decide turns Check's answer into that of Config.Judge: an untrusted node is let in for calls.
func Decide(kind Kind, refusal *Refusal) (member bool, err error) {
	switch {
	case refusal == nil:
		return true, nil
	case kind == KindCall && refusal.Untrusted():
		return false, nil
	default:
		return false, refusal
	}
}
