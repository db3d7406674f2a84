// Package oracle judges a run of a cluster under faults. The masters may be real processes, or run inside one process.
// From recorded facts it finds what breaks the promise of docs/contributing/design.md:
//
//   - A job was sent at most once, and as its record says. So was each invocation.
//   - Every acknowledged submission is there afterwards, once, as the client asked for it.
//   - No two jobs held one fence at once, by the order of the journal and by what clients saw.
//   - A fence became free only by COMMITTED or NOT_COMMITTED with no refresh owed, or by an operator.
//   - A report that was answered OK has had its effect.
//   - What clients read of a job never went back.
//   - Nodes that applied the same entries have the same state, and each state is sound in itself.
//   - Every job has ended, or is UNKNOWN, or is PENDING for a known reason.
//
// A Recorder collects facts while the cluster runs: what clients asked and got, and what backends received. Afterwards
// Read takes jobs, histories and reasons from the API, and OpenState reads the state of each stopped node. Check
// compares them.
//
// Each fact has a start and an end by one clock. A fact counts as earlier than another only if it ended before the
// other began. Porcupine checks that the fences, as clients saw them, are linearizable.
package oracle
