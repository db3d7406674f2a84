// Package admission turns a caller's request into an Admit command. It checks the request, reads the dataset once, and
// answers at once if no job is needed.
//
// # Order
//
// The cheapest check comes first, and the first failure answers. The order is: a known request id, the gate, the
// request itself, the table, the dataset, the limits, the journal. A refusal leaves nothing behind. Other submissions
// can invalidate the checks of gate, fence, quotas and the catalog's store. The replicated state machine repeats those;
// here they only save a dataset read.
//
// A dry run makes every check but journals nothing. Its results for gate, fence and quotas are advice: they may change
// before the job is submitted.
//
// # The snapshot
//
// One manifest read gives version, column, rows and indexes, so a job's schema contract and its version belong
// together. What the request leaves open follows from them; see indextype.Choose. If the master cannot read the dataset,
// the caller supplies contract and version, and vouches for them.
package admission
