// Package job is the core of lancemaster: the durable record of a job, the states it moves through, and the transition of
// every command of the journal.
//
// The packages in its folder describe what jobs are about: mutation (the kinds of jobs), indextype, readers, estimate, rule,
// catalog and settings. The files apply_*.go here are the commands that change the last three, and table_*.go are what the
// journal keeps of each table; see [TableRecord].
//
// All of these packages are pure. They do no I/O, read no clock and no randomness, and start no goroutine. A transition
// takes a View and a Command. It returns a Change (what to write) or a Refusal (why nothing happens). So masters that apply the
// same commands in the same order hold the same state. The replicated journal rests on that.
//
// # Mutation state
//
//	           MarkRunning            Complete
//	PENDING ----------------> RUNNING ---------> COMMITTED      the dataset has changed
//	   |                         |-------------> NOT_COMMITTED  it has not; maintenance keeps its finished steps
//	   |                         '-------------> UNKNOWN        nobody can say
//	   |--- Cancel, RejectBeforeDispatch ------> NOT_COMMITTED
//	   '--- Quarantine (also from RUNNING) ----> UNKNOWN
//
// There is no other edge, no state moves back, and RUNNING is entered at most
// once in a job's life.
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
//
// # Between builds
//
// Masters of two builds apply the same journal during an upgrade. So a transition decides by bytes, ASCII letters and
// stored values only. Some values depend on tables of the build: the lower case of an index name, the form of a
// locator, the JSON of properties. They are computed before a command is proposed, and travel in it.
package job
