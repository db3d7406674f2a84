package job

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Estimate is what a build will roughly take. The factors are from runs of pylance 15; time can be off by a factor of 3.
type Estimate struct {
	Type     IndexType `json:"type" doc:"that it is for; if the worker chooses, the likeliest"`
	Seconds  float64   `json:"cpu_seconds" doc:"of all processors together, with verification"`
	Memory   int64     `json:"memory_bytes" doc:"at the peak"`
	Bytes    int64     `json:"bytes" doc:"the size of the index"`
	TooLarge bool      `json:"too_large,omitzero" doc:"it exceeds max_size, and a larger index is not committed"`
}

const (
	// losslessRows is the size of a table up to which a worker chooses an index that loses nothing.
	losslessRows = 10_000
	// textBytes stands for the length of a string, which no manifest tells.
	textBytes = 100
	// startSeconds is what a job takes on any table.
	startSeconds = 1
	// trialSeconds is what the test queries of a vector index take, and the choice of one as much again.
	trialSeconds = 3
	// fileBytes is what the files of a vector index take without rows.
	fileBytes = 16_000
	// likelyBits for each dimension give IVF_RQ the default recall on most embeddings.
	likelyBits = 5
)

// EstimateBuild estimates a build on a column, or returns nil if its rows are not known.
func EstimateBuild(spec *Spec, c Column) *Estimate {
	if c.Rows == RowsUnknown {
		return nil
	}
	kind, properties := spec.IndexType, spec.Properties()
	vector := kind.Takes(metric.Name)
	if vector && spec.Goal.Choose {
		likely := likelyChoice(spec, c)
		kind, properties = likely.kind, likely.properties
	}
	row, least, fixed := scalarCost(kind, c), 170<<20, float64(startSeconds)
	if vector {
		row, least, fixed = vectorCost(kind, properties, c), 350<<20, fixed+trialSeconds
	}
	if vector && spec.Goal.Choose && c.Rows > losslessRows {
		fixed += trialSeconds
	}
	rows := float64(c.Rows)
	return &Estimate{
		Type: kind, Seconds: math.Round(fixed + rows*row.micros/1e6),
		Memory: int64(least) + int64(rows*row.memory), Bytes: int64(rows * row.bytes),
		TooLarge: spec.Goal.MaxSize > 0 && rows*row.bytes > float64(spec.Goal.MaxSize),
	}
}

type candidate struct {
	kind       IndexType
	properties map[string]string
}

// likelyChoice follows the engine's choice.py: the first candidate that fits the size bound, or else the smallest.
func likelyChoice(spec *Spec, c Column) candidate {
	size := func(x candidate) float64 { return vectorCost(x.kind, x.properties, c).bytes * float64(c.Rows) }
	all := candidates(spec, c)
	if i := slices.IndexFunc(all, func(x candidate) bool { return spec.Goal.MaxSize == 0 || size(x) <= float64(spec.Goal.MaxSize) }); i >= 0 {
		return all[i]
	}
	return slices.MinFunc(all, func(a, b candidate) int { return cmp.Compare(size(a), size(b)) })
}

func candidates(spec *Spec, c Column) (all []candidate) {
	if c.elementBytes() == 1 {
		return []candidate{{kind: IndexIVFFlat}}
	}
	if c.Rows <= losslessRows || spec.Goal.Recall == 1 {
		all = append(all, candidate{kind: IndexIVFFlat})
	}
	if c.Dimension%8 != 0 || spec.OldestReader.Before(IndexIVFRQ.since(spec.Mutation)) {
		all = append(all, candidate{kind: IndexIVFSQ})
	} else {
		for bits := likelyBits; bits > 0; bits-- {
			all = append(all, candidate{IndexIVFRQ, map[string]string{"num_bits": strconv.Itoa(bits)}})
		}
	}
	if OptimizeRuins(IndexIVFPQ, spec.Properties()[metric.Name]) {
		return all
	}
	for width := 2; width <= 64 && int(c.Dimension)%width == 0; width *= 2 {
		all = append(all, candidate{IndexIVFPQ, map[string]string{"num_sub_vectors": strconv.Itoa(int(c.Dimension) / width)}})
	}
	return all
}

// rowCost is what each row adds to a build.
type rowCost struct{ micros, memory, bytes float64 }

func vectorCost(kind IndexType, properties map[string]string, c Column) rowCost {
	param := func(name string, otherwise float64) float64 {
		n, _ := strconv.ParseFloat(properties[name], 64) // a rebuild leaves some out
		return cmp.Or(n, otherwise)
	}
	dimension, rows := float64(c.Dimension), float64(max(c.Rows, 1))
	raw := dimension * c.elementBytes()
	partitions := min(param("num_partitions", rows/plainPartition), 256) // beyond that, Lance trains them as a tree
	cost := rowCost{micros: dimension * (0.07 + 0.0007*partitions), memory: 2 * (raw + 8), bytes: 2 + fileBytes/rows}
	switch name := string(kind); {
	case strings.HasSuffix(name, "_SQ"):
		cost.bytes += dimension
	case strings.HasSuffix(name, "_RQ"):
		bits := param("num_bits", likelyBits)
		cost.bytes += 64*math.Ceil(dimension/64)*bits/8 + 20
		cost.micros += dimension * 0.03 * (bits - 1)
	case strings.HasSuffix(name, "_PQ"):
		const trained = 256 * pqCodes // rows at most
		cost.bytes += param("num_sub_vectors", math.Ceil(dimension/16))*param("num_bits", 8)/8 + dimension*4*pqCodes/rows
		cost.micros += dimension * 3 * min(1, trained/rows)
		cost.memory = raw + 8
	default:
		cost.bytes += raw
		cost.memory = 3 * (raw + 8)
	}
	if kind.Takes("m") {
		cost.bytes += 10 * param("m", 20)
		cost.micros += 200 + dimension
		cost.memory = 4 * (raw + 8)
	}
	return cost
}

// elementBytes is the size of one number of a vector.
func (c Column) elementBytes() float64 {
	bits, _ := strconv.Atoi(c.Type[len(strings.TrimRight(c.Type, "0123456789")):])
	return float64(cmp.Or(bits, 32)) / 8
}

func scalarCost(kind IndexType, c Column) rowCost {
	width := 8.0
	if strings.Contains(c.Type, "utf8") {
		width = textBytes
	}
	cost := rowCost{micros: 0.5, memory: 2 * (width + 8), bytes: width/2 + 4}
	switch kind {
	case IndexInverted:
		cost.micros, cost.bytes = 9, 32
	case IndexNGram:
		cost.micros, cost.bytes = 10, 75
	case IndexBitmap, IndexLabelList, IndexBloomFilter:
		cost.bytes = 3
	case IndexZoneMap:
		cost.micros, cost.bytes = 0.1, 0.01
	default:
	}
	return cost
}
