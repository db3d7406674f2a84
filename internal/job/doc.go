// Package job is the core of lancemaster: the durable record of a job, the states it moves through, and the commands of the
// journal. The files table_*.go are what the journal keeps of each table; see [TableRecord].
//
// Package transition applies the commands, and backendapi has what masters and backends tell each other. The other packages in
// this folder describe what jobs are about: mutation (the kinds of jobs), indextype, readers, estimate, rule, catalog and settings.
//
// All of these packages are pure. They do no I/O, read no clock and no randomness, and start no goroutine.
//
// # Mutation state
//
//	           MarkRunning            Complete
//	PENDING ----------------> RUNNING ---------> COMMITTED      the table has changed
//	   |                       |   ^ |---------> NOT_COMMITTED  it has not; maintenance keeps its finished steps
//	   |                       |   | '---------> UNKNOWN        nobody can say
//	   |              Complete |   | MarkRunning
//	   |                       v   |
//	   |                 RUNNING, waiting
//	   |                       |--- Cancel ----> NOT_COMMITTED  unless an attempt may have committed
//	   |                       '- ForceRelease > UNKNOWN        after a try to settle it has failed
//	   |--- Cancel, RejectBeforeDispatch ------> NOT_COMMITTED
//	   '--- Quarantine (also from RUNNING) ----> UNKNOWN        only in a cluster with other backends
//
// A job on one of our workers may wait for another attempt, or for a worker that settles it. It stays RUNNING meanwhile, but
// holds no slot; see [Record.Waiting]. A late report of the attempt before can still end it. A job on another backend is sent
// only once. No job returns to PENDING, and the three states on the right are final.
//
// # Refresh state
//
//	NOT_REQUIRED
//	REQUIRED -> RUNNING -> DONE
//	               '-----> FAILED -> RUNNING (a retry)
//	RUNNING -> REQUIRED at the start of a leader's term
//
// # What a job holds
//
// From admission until it is resolved, a job holds the fence on its index name and one unit of each unresolved quota
// (Record.HoldsFence). From MarkRunning it holds a possible-live slot on its backend, until a termination proof or an
// operator releases it (Dispatch.SlotHeld). Fence and quota come from the same predicate, so they always agree. A job
// that holds a fence or a slot is open.
//
// Live keeps in memory what is open, with the indexes that the rules need. It follows each Change and can be rebuilt at
// any time from what is stored.
package job
