package cli

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/intake"
)

func TestQueriesFitARequest(t *testing.T) {
	for number, all := range map[float32]bool{-0.012345678: true, -1.2345678e-6: false} {
		vectors := slices.Repeat([][]float32{slices.Repeat([]float32{number}, 768)}, intake.MostQueries(768))
		kept := fitting(vectors)
		body, err := json.Marshal(intake.Submission{Queries: kept})
		if err != nil || len(body) > api.MaxBody || len(kept) < len(vectors)/2 || all != (len(kept) == len(vectors)) {
			t.Errorf("%v: %d of %d vectors take %d bytes, %v", number, len(kept), len(vectors), len(body), err)
		}
	}
}
