// Package estimate says what a build will roughly take: time, memory and space.
package estimate

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// Estimate is what a build will roughly take. The factors are from runs of pylance 15, and make bench-large checks them.
type Estimate struct {
	Type       indextype.Type `json:"type" doc:"that it is for; if the worker chooses, the likeliest"`
	Seconds    float64        `json:"cpu_seconds" doc:"of all processors together, with verification"`
	Memory     int64          `json:"memory_bytes" doc:"at the peak"`
	Bytes      int64          `json:"bytes" doc:"the size of the index"`
	TooLarge   bool           `json:"too_large,omitzero" doc:"it exceeds max_size, and a larger index is not committed"`
	OverBudget bool           `json:"over_budget,omitzero" doc:"no worker has so much memory for a job"`
}

const (
	// textBytes stands for the stored bytes of a string, where the data files do not tell.
	textBytes = 60
	// startSeconds is what a job takes on any table.
	startSeconds = 1
	// trialSeconds is what the test queries of a vector index take, and the choice of one as much again.
	trialSeconds = 3
	// fileBytes is what the files of a vector index take without rows.
	fileBytes = 16_000
	// likelyBits for each dimension give IVF_RQ the default recall on most embeddings.
	likelyBits = 6
	// defaultBits are those of an IVF_RQ that names none.
	defaultBits = 5
	// trainingRate is how many rows for each partition Lance trains on.
	trainingRate = 256
)

// Setting is what the master knows of the data files and the workers. 0 is not known.
type Setting struct {
	StoredWidth float64 // bytes of a value in the data files
	JobMemory   int64
}

// Build is what an estimate depends on beside the column.
type Build struct {
	Setting
	Mutation     mutation.Kind
	Type         indextype.Type
	Properties   map[string]string
	Goal         indextype.Goal
	OldestReader readers.LanceVersion
}

// Of estimates a build on a column, or returns nil if its rows are not known.
func Of(b Build, c indextype.Column) *Estimate {
	if c.Rows == indextype.RowsUnknown {
		return nil
	}
	kind := b.Type
	properties := b.Properties
	vector := kind.IsVector()
	if vector && b.Goal.Choose {
		likely := likelyChoice(b, c)
		kind = likely.kind
		properties = likely.properties
	}
	rows := float64(c.Rows)
	row := scalarCost(kind, c, b.StoredWidth)
	memory := scalarMemory(b.room(), rows*row.memory)
	fixed := float64(startSeconds)
	if vector {
		row = vectorCost(kind, properties, c)
		sample := min(rows, trainingRate*row.partitions) * row.memory
		if b.Goal.Choose && kind == indextype.IVFFlat { // its segments fit the budget
			row.partitions = max(row.partitions, copies*rows*row.bytes/b.room())
		}
		memory = vectorMemory(b.room(), rows*row.memory, rows*row.bytes, sample, row.partitions)
		fixed += trialSeconds
	}
	if vector && b.Goal.Choose && (kind != indextype.IVFFlat || b.Goal.Unfiltered.IsKnown()) {
		fixed += trialSeconds
	}
	return &Estimate{
		Type: kind, Seconds: math.Round(fixed + rows*row.micros/1e6), Memory: int64(memory), Bytes: int64(rows * row.bytes),
		TooLarge:   !b.fits(rows*row.bytes, c),
		OverBudget: b.JobMemory > 0 && int64(memory) > b.JobMemory,
	}
}

func (b Build) fits(size float64, c indextype.Column) bool {
	width := cmp.Or(float64(c.Dimension)*c.ElementBytes(), b.StoredWidth, textBytes)
	return b.Goal.Bound().IsZero() || size <= b.Goal.Bound().For(float64(c.Rows)*width)
}

type candidate struct {
	kind       indextype.Type
	properties map[string]string
}

// likelyChoice follows the engine's choice.py: the first candidate that fits the size bound, or else the smallest.
func likelyChoice(b Build, c indextype.Column) candidate {
	size := func(x candidate) float64 { return vectorCost(x.kind, x.properties, c).bytes * float64(c.Rows) }
	all := candidates(b, c)
	if i := slices.IndexFunc(all, func(x candidate) bool { return b.fits(size(x), c) }); i >= 0 {
		return all[i]
	}
	return slices.MinFunc(all, func(x, y candidate) int { return cmp.Compare(size(x), size(y)) })
}

func candidates(b Build, c indextype.Column) (all []candidate) {
	exact := candidate{kind: indextype.IVFFlat}
	if !b.Goal.Unfiltered.IsKnown() {
		exact.properties = map[string]string{"num_partitions": "1"}
	}
	all = append(all, exact)
	if c.ElementBytes() == 1 || b.Goal.ExactDistances {
		return all
	}
	if c.Dimension%8 != 0 || b.OldestReader.Before(readers.Since(indextype.IVFRQ, b.Mutation)) {
		all = append(all, candidate{kind: indextype.IVFSQ})
	} else {
		for bits := likelyBits; bits > 0; bits-- {
			all = append(all, candidate{indextype.IVFRQ, map[string]string{"num_bits": strconv.Itoa(bits)}})
		}
	}
	if indextype.OptimizeRuins(indextype.IVFPQ, b.Properties[indextype.Metric]) {
		return all
	}
	for width := 2; width <= 64 && int(c.Dimension)%width == 0; width *= 2 {
		all = append(all, candidate{indextype.IVFPQ, map[string]string{"num_sub_vectors": strconv.Itoa(int(c.Dimension) / width)}})
	}
	return all
}
