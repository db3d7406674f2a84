// Package dispatch sends jobs to backends, ends those whose time is up, and drives
// the refreshes they owe. It works on the leader only, one term at a time.
//
// # The promise
//
// No invocation is ever sent twice: not by a retry, not by a new leader, and not by a deposed one. A job of a third-party
// backend has one invocation. A job of our workers gets a new one for each attempt; see attempts.go. The promise rests on
// the order of each attempt, which no setting changes:
//
//	build the request          secrets resolved, every bound checked
//	journal MARK_RUNNING       only a certain yes goes on; a lost answer never sends
//	dial                       a fresh connection; not one byte of the call yet
//	recheck                    same term, same record, inside dispatch.send_window
//	latch  OPEN -> SENT        at most once; a sweep, a report, the end of the term
//	                           or a failed recheck takes OPEN -> CLOSED instead
//	write                      and never again, on any path, by any node
//
// Each MARK_RUNNING names one invocation. Its latch lives in the process that proposed it and is taken at most once.
//
//	        +---- recheck failed, sweep, report, end of term ----> CLOSED: not sent
//	OPEN ---+
//	        +---- the write ------------------------------------> SENT
//
// # Who may say what
//
// Only the owner of a latch knows that nothing was sent. Its table, Sends, belongs to the process and outlives the
// term. If a send was closed or plainly refused, the process concludes NOT_COMMITTED with the proof NOT_ENQUEUED. It
// does so now or when it leads again. A new leader that has no latch for a RUNNING job concludes nothing: it waits for
// the report or the deadline. After SENT, anything but a complete answer leaves the outcome UNKNOWN, with the slot, the
// fence and the quota held.
//
// If the term ends before the backend answers, the job stays RUNNING. Its report is as good to the next leader.
//
// # Rounds
//
// One goroutine runs the rounds. A round handles ended sends, deadlines, slots that may be live, refreshes, and then
// waiting jobs. It runs when woken, when something is due, and every dispatch.interval. It looks at open jobs
// only, and writes nothing when there is nothing to do. It never waits for a backend, a refresher or a source of
// secrets: those run in goroutines of their own, with timeouts. Jobs that must wait are skipped.
//
// In a large cluster a round is followed by a pause in proportion to its size, 15 ms at 1,000 workers and 2,000 open
// jobs, and all events of that time share the next one.
//
// Within a term time runs on the monotonic clock, so that a stepped wall clock
// expires nothing. The send window alone runs on a clock that counts suspend: a
// machine that slept between the journal and the write must not write.
package dispatch
