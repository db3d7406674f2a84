// Package fsm is the replicated state machine. It decodes committed log entries, asks package job what each one does,
// writes that to the state file, and answers reads.
//
// # What it promises
//
//   - Each applied batch is one transaction of the store, which also stores the batch's position. So a crash leaves
//     the whole state of some position. Raft replays entries at or below it, and they are skipped.
//   - The Raft log makes a command durable. Changes of jobs reach the state file with the next flush; see package
//     store. Raft cuts its log only behind a snapshot, and Snapshot flushes first.
//   - A refused command changes nothing and does not undo its neighbours. Its Change is computed before anything is
//     written, so there is nothing to roll back. Where a batch ends never shows in the state.
//   - Readers see only what is committed to the store, and never wait for the disk.
//   - An entry that cannot be decoded ends in Fatal, and so does a state file that cannot be written. Nothing is
//     applied after that: the next command could depend on the one that failed.
//
// # Two copies in memory
//
// Commands of one batch must see each other's effect, but readers must not see it before the batch ends. If the readers'
// lock were held while a batch flushes, every reader would be as slow as the disk. So there are two job.Live. Only the
// applying goroutine uses ahead, which follows each command at once. Readers see live, which follows when the
// transaction has been committed. Both share the records, which are immutable. Only the indexes over open jobs exist
// twice.
//
// # Snapshots
//
// Snapshot begins a read transaction, which bbolt keeps consistent while later batches are applied, and Persist streams
// it. Restore receives into a new file, makes it durable, opens and checks it, and only then swaps. Until then the old
// state stays in use, also when the snapshot is refused.
//
// # At start
//
// Raft must not restore a snapshot by itself (NoSnapshotRestoreOnStart), because the state file is normally newer.
// Prepare compares the file's position with the log and the newest snapshot. It restores the snapshot if the file is
// older, and fails if they contradict each other.
package fsm
