package estimate

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

// rowCost is what each row adds to a build.
type rowCost struct{ micros, memory, bytes float64 }

func vectorCost(kind indextype.Type, properties map[string]string, c indextype.Column) rowCost {
	param := func(name string, otherwise float64) float64 {
		n, _ := strconv.ParseFloat(properties[name], 64) // a rebuild leaves some out
		return cmp.Or(n, otherwise)
	}
	dimension := float64(c.Dimension)
	rows := float64(max(c.Rows, 1))
	raw := dimension * c.ElementBytes()
	partitions := min(param("num_partitions", rows/indextype.PlainPartition), 256) // beyond that, Lance trains them as a tree
	cost := rowCost{micros: dimension * (0.07 + 0.0007*partitions), memory: 2 * (raw + 8), bytes: 2 + fileBytes/rows}
	switch name := string(kind); {
	case strings.HasSuffix(name, "_SQ"):
		cost.bytes += dimension
	case strings.HasSuffix(name, "_RQ"):
		bits := param("num_bits", likelyBits)
		cost.bytes += 64*math.Ceil(dimension/64)*bits/8 + 20
		cost.micros += dimension * 0.03 * (bits - 1)
	case strings.HasSuffix(name, "_PQ"):
		const trained = 256 * indextype.PQCodes // rows at most
		cost.bytes += param("num_sub_vectors", math.Ceil(dimension/16))*param("num_bits", 8)/8 + dimension*4*indextype.PQCodes/rows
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

func scalarCost(kind indextype.Type, c indextype.Column) rowCost {
	width := 8.0
	if strings.Contains(c.Type, "utf8") {
		width = textBytes
	}
	cost := rowCost{micros: 0.5, memory: 2 * (width + 8), bytes: width/2 + 4}
	switch kind {
	case indextype.Inverted:
		cost.micros = 9
		cost.bytes = 32
	case indextype.NGram:
		cost.micros = 10
		cost.bytes = 75
	case indextype.Bitmap, indextype.LabelList, indextype.BloomFilter:
		cost.bytes = 3
	case indextype.ZoneMap:
		cost.micros = 0.1
		cost.bytes = 0.01
	default:
	}
	return cost
}
