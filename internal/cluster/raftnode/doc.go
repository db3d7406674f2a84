// Package raftnode runs one member of the Raft cluster that replicates the journal. It knows nothing
// of jobs: it moves bytes. Around github.com/hashicorp/raft it puts what that library leaves to its
// user, or gets wrong.
//
// # Life of a node
//
//	New -> (Reach, Bootstrap) -> Start -> Propose, ReadBarrier, ... -> Shutdown
//
// ReadDisk and Plant work on the disk of a node that does not run: a cluster of restored data begins there.
//
// New opens the disk. Start calls Config.Prepare, where the owner of the state machine checks its state against the log
// and the snapshots. Then it joins the cluster. A cluster of one member takes the same path as one of several.
//
// # What it promises
//
//   - Propose says that a command was certainly not appended (ErrNotAppended), that it was applied, or that the outcome
//     is unknown. It never calls an unknown outcome a failure.
//   - ReadBarrier returns nil only when everything acknowledged before the call has been applied here.
//   - Commands of one caller are appended in the order of its calls, even when it gives one up.
//   - Every wait ends with the caller's context, and at the latest with the node. Shutdown leaves no goroutine and no
//     connection behind.
//   - A disk that hangs or fails is fatal, and DiskWatch reports it once. The package never ends the process itself.
//
// # What it guards against
//
// The heartbeat fast path. A transport may answer heartbeats outside Raft's own goroutine. A heartbeat of a newer term
// then deposes the leader in the middle of its loop. The leader writes the next command in that newer term, which it
// never won, and replicas differ. The transport here never installs the fast path, and heartbeats queue with everything
// else.
//
// Pipelining. One request at a time is in flight to a member.
//
// The two halves of a vote. Raft stores the term of its vote and then the candidate. After a crash between the two, the
// new term stands beside the candidate of the old vote. If that candidate asks again, it gets the vote without a look
// at its log. voteOrder stores the candidate first.
//
// The two halves of formation. Raft stores the term and then the member list. After a crash between the two, the node
// can neither form a cluster nor start. Bootstrap stores the member list first.
//
// Futures that never answer. Commands handed to the state machine's queue when Raft stops are
// answered by nobody. await gives every future an end.
//
// VerifyLeader. It counts answers to older requests and those of members without a vote, so it
// proves nothing about now. ReadBarrier commits and applies an entry instead. The only voter needs that once in a term,
// and afterwards only behind commands that are still under way.
//
// Notices of leadership. Raft's channel keeps only the newest value, and the term may have changed by the time it is
// read. Here Raft's own goroutine notes the term at the moment it is won or lost. A node wins a term at most once, so a
// reader that sees another term knows that the former was lost.
//
// A failed write. Raft goes on after a failed write to its log, and panics after a failed write of its term. Here the
// goroutine that made the write stops. That takes the node out of the cluster until its owner has ended the process. A
// write that hangs is reported while it hangs.
//
// A vote kept by address. Raft stores for whom it voted as an address. Addresses may change hands: after a restart,
// another member could collect the vote given to the former holder in the same term. So members name themselves
// "ID@host:port" here, and votes are stored that way.
//
// Members that have been removed. A member that receives the list without it asks for no more votes. One that was down
// keeps its old list and asks for pre-votes when it comes back. The others answer no, since it is not in their list. A
// pre-vote raises no term, so the leader is not disturbed.
//
// Members of another time. Raft takes entries of a newer term from anybody who connects. The lost members of a
// recovered cluster may have won such a term among themselves. So may a node whose disk was restored from an image. The
// stream must check who is at the other end and keep them out: see Config.Stream.
//
// A snapshot left half written by a crash. It is removed at the next start.
//
// A snapshot that is missing or damaged. Raft would try for ever to send it to a member that needs it. A new one is made
// instead.
package raftnode
