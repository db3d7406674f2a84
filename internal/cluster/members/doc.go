// Package members makes masters one cluster. It forms the cluster, tracks the status of the other masters, and changes
// the membership.
//
// # Formation
//
// A member list counts only on an empty disk. Every founding member asks all others, over identified connections. It
// agrees only when each is reachable, empty, and has the very same list. The coordinator is the member with the
// smallest id. It chooses the cluster's id, and sends it to the others together with every founder's instance id. When
// all have stored this plan, it writes the first member list to its log:
//
//	empty ──all reachable, all empty, same list──▶ planned ──all have stored the plan──▶ formed
//	  ▲                                              │
//	  └──────────── somebody is not as planned ──────┘
//
// Only the coordinator's disk ever writes a first member list, so one list cannot make two clusters. A plan that was
// not carried out binds nobody. A member takes the next plan instead, unless its disk already has a Raft log or a vote.
// The coordinator's own plan counts only when its disk holds the first member list. Until then it says that it belongs
// to no cluster, so that it can talk to founders with other plans. A crash between any two steps leads back to one of
// the three states.
//
// Empty disks cannot tell a first start from the loss of all disks. With AwaitInit, the coordinator plans only during an
// operator's call of Found. The call is not stored, so it never applies to later disks.
//
// When in doubt, a disk counts as not empty. A node answers nobody before it has looked at its disk. It says that its
// disk is not empty while Raft starts or has stopped.
//
// # Who belongs
//
// A member is a node id together with the instance id of its disk, registered in the replicated state. An empty disk
// under a known id has another instance id. It is refused until an operator replaces the member, because the log and
// the votes of the old disk are gone. A member that forgets its votes can elect two leaders for one term. So the old
// disk leaves the Raft configuration before the new one is registered.
//
// An old copy of a disk has the right instance id, and has forgotten votes and entries too. The others remember what the
// disk held, and refuse the copy; see olddisk.go. They ask each other every second, so a newer copy than that may pass.
//
// Members that join later start with an empty disk and wait. The leader registers them, sends them the list of members
// (the invitation), and adds them to the Raft configuration, in this order. Each step may be repeated. A new node goes
// by the invitation until its own state has reached its registration. An older state could let in a disk that has been
// replaced since. The leader's Tender gives a member its vote once it follows this leader, has applied its own
// registration, and lacks at most the newest entries.
//
// # Changes
//
// A leader makes one change at a time, each with a timeout, and only if a working quorum remains. It checks who is live
// when it makes the change. A leader that is to be removed hands over first, and its successor removes it. The
// leadership goes to a live member that is not stopping, even if another has a longer log.
//
// An address that leads a machine to itself is neither taken for another member nor recorded. Names are resolved on
// this machine only to check the addresses of others. Many machines map their own name to a loopback address.
//
// # Clocks
//
// The masters tell each other their wall clocks. A leader journals the median, so one wrong clock of three never gets
// into the journal. See ClockCorrection. A master trusts times that another one journaled only if its clock agrees with
// a majority of the voters. See AgreesWithMajority.
package members
