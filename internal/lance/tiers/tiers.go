// Package tiers chooses the fragments and index segments to merge, so that queries meet few and no small write causes a large
// rewrite. The leader asks it whether a job is due, and a worker asks it what that job rewrites.
//
// Both merge in tiers: neighbors are rewritten once that makes the largest of them half as large again. Below a floor, which the
// leader takes from the table's space budget, they merge sooner. A segment costs a query as much as twenty fragments, so segments
// merge with each optimize, and fragments once several have gathered. A query also pays for each fragment that has one of its
// hits, so larger ones are merged where they are a good part of the table.
package tiers

import (
	_ "embed"
	"encoding/json/v2"
	"math"
)

// Limits are the sizes that the choice goes by. The engine needs them too, so they are in a file.
type Limits struct {
	// A fragment of either size is merged no further, and a compaction writes none of over twice that. A build cannot resume
	// within a fragment.
	FullRows  int64   `json:"full_rows"`
	FullBytes float64 `json:"full_bytes"`
	// Floor is the highest one, in bytes. Segments and fragments below it are merged eagerly, if the space budget allows.
	Floor float64 `json:"floor"`
	// A fragment with more than this share of deleted rows is rewritten.
	DeletedShare float64 `json:"deleted_share"`
	MaxSegments  int     `json:"max_segments"` // of one index
	// GraphCost is how many times a byte of HNSW counts against the floor, since each rewrite builds the graph again.
	GraphCost float64 `json:"graph_cost"`
	// With several segments, Lance tests each row that a query probes against its segment's fragments. From so many rows on, that
	// costs a third of a query, which is worth a merge of much less growth.
	ManyProbed int64 `json:"many_probed"`
	// Partitions of fewer rows are narrow. Each segment has all of their centroids, which are half of what a cold search reads.
	// That is worth the same merge.
	NarrowRows int64 `json:"narrow_rows"`
	// A segment is mostly its own centroids and codebook if each of its rows takes so many times the bytes of one in the largest.
	Overhead float64 `json:"overhead"`
}

// LimitsJSON has the [Default] limits.
//
//go:embed limits.json
var LimitsJSON string

// Default are the limits of masters and workers.
var Default = func() (l Limits) {
	if err := json.Unmarshal([]byte(LimitsJSON), &l, json.RejectUnknownMembers(true)); err != nil {
		panic("limits.json: " + err.Error())
	}
	return l
}()

const (
	// Unbounded stands for a size that is not known, and for room without a limit. JSON has no infinity.
	Unbounded = math.MaxFloat64
	// leastGrowth is that of a merge over its largest part.
	leastGrowth = 1.5
)
