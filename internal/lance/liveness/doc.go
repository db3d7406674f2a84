// Package liveness decides what a cleanup removes. It is the only place that does: a preview shows a [Plan], and a worker makes
// that plan again at the moment of acting and has its engine execute it.
//
// A version stays if it has a [Keeper], and a file stays if a version that stays names it, or another root does: the manifest of
// a branch, of a detached version, or of a table inside this one. Where a file is does not count, since its name is random.
//
// The engine adds what takes Lance to find out, such as the blobs that rows refer to. Such findings only ever keep more.
//
// Tags, branches and clones are the [Holders]: no retention ends their hold. [Kept] tells the planner and the engine what those keep,
// and a [Breakdown] tells people. Neither reads the history, and neither permits a delete.
//
// A plan takes memory for each file of its table.
package liveness
