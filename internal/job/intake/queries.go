package intake

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// MaxQueries bounds the query vectors of a CHECK, in bytes of base64. It leaves room for the rest of the job in a journal
// command and in a dispatch, which have 512 KiB each.
const MaxQueries = 384 << 10

// MostQueries is how many query vectors of a dimension a CHECK takes. More than 200 would add time and little precision.
func MostQueries(dimension int) int {
	return min(200, base64.StdEncoding.DecodedLen(MaxQueries)/(4*max(dimension, 1)))
}

// EncodeQueries returns vectors as Spec.Queries holds them. All must have the given dimension.
func EncodeQueries(vectors [][]float32, dimension int) (string, *refuse.Refusal) {
	if most := MostQueries(dimension); len(vectors) > most {
		return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("%d queries were given; with %d dimensions the limit is %d", len(vectors), dimension, most),
			"send a sample of them")
	}
	var data []byte
	for i, vector := range vectors {
		if len(vector) != dimension {
			return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("query %d has %d dimensions, and the indexed vectors have %d", i+1, len(vector), dimension),
				"give vectors of the same model as the column's")
		}
		for _, x := range vector {
			if math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) {
				return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("query %d holds %v, so it has no nearest neighbours", i+1, x), "leave it out")
			}
			data = binary.LittleEndian.AppendUint32(data, math.Float32bits(x))
		}
	}
	return base64.StdEncoding.EncodeToString(data), nil
}
