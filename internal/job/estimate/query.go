package estimate

import "github.com/lancemaster/lancemaster/internal/job/indextype"

// scanSpeeds are the values and the rows that a search compares in the time that the rest of a query takes. The engine's
// candidates.py has the same.
var scanSpeeds = map[indextype.Type]struct{ values, rows float64 }{
	indextype.IVFRQ:   {360e6, 900e3},
	indextype.IVFPQ:   {100e6, 320e3},
	indextype.IVFSQ:   {80e6, 320e3},
	indextype.IVFFlat: {13e6, 320e3},
}

// ScanCost estimates the time of a query that goes through so many rows of an index, as a multiple of the time of any
// query. A graph goes through few.
func ScanCost(kind indextype.Type, dimension, rows int64) float64 {
	speed, scans := scanSpeeds[kind]
	if !scans {
		return 1
	}
	return 1 + float64(rows)/min(speed.values/float64(max(dimension, 1)), speed.rows)
}
