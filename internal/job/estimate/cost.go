package estimate

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

// rowCost is what each row adds to a build.
type rowCost struct {
	micros, memory, bytes float64
	partitions            float64 // over which the rows of a vector index are spread
}

func vectorCost(kind indextype.Type, properties map[string]string, c indextype.Column) rowCost {
	param := func(name string, otherwise float64) float64 {
		n, _ := strconv.ParseFloat(properties[name], 64) // a rebuild leaves some out
		return cmp.Or(n, otherwise)
	}
	dimension := float64(c.Dimension)
	rows := float64(max(c.Rows, 1))
	raw := dimension * c.ElementBytes()
	partitions := max(1, param("num_partitions", rows/indextype.PlainPartition))
	compared := min(partitions, 256) // beyond that, Lance trains them as a tree, and searches them in a graph
	cost := rowCost{micros: dimension * (0.08 + 0.0002*compared), memory: raw + 8, bytes: 2 + fileBytes/rows, partitions: partitions}
	switch name := string(kind); {
	case strings.HasSuffix(name, "_SQ"):
		cost.bytes += dimension
	case strings.HasSuffix(name, "_RQ"):
		bits := param("num_bits", defaultBits)
		cost.bytes += 64*math.Ceil(dimension/64)*bits/8 + 20
		cost.micros += dimension * 0.03 * (bits - 1)
	case strings.HasSuffix(name, "_PQ"):
		const trained = 256 * indextype.PQCodes // rows at most
		cost.bytes += param("num_sub_vectors", math.Ceil(dimension/16))*param("num_bits", 8)/8 + dimension*4*indextype.PQCodes/rows
		cost.micros += dimension * 3 * min(1, trained/rows)
	default:
		cost.bytes += raw
	}
	if kind.Takes("m") {
		cost.bytes += 10 * param("m", 20)
		cost.micros += 200 + dimension
	}
	return cost
}

func scalarCost(kind indextype.Type, c indextype.Column, stored float64) rowCost {
	width := 4.0
	if strings.Contains(c.Type, "utf8") {
		width = textBytes
	}
	width = cmp.Or(stored, width)
	cost := rowCost{micros: 0.7 + width/25, memory: 1.5 * (width + 8), bytes: width + 3}
	switch kind {
	case indextype.Inverted:
		cost.micros = 0.33 * width
		cost.memory = 3 * width
		cost.bytes = 0.6 * width
	case indextype.NGram:
		cost.micros = 0.2 * width
		cost.bytes = 1.25 * width
	case indextype.Bitmap, indextype.LabelList, indextype.BloomFilter:
		cost.bytes = 3
	case indextype.ZoneMap:
		cost.micros = 0.1
		cost.bytes = 0.01
	default:
	}
	return cost
}
