package job_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

// With one, Lance 0.39 finds no rows for != and deletes none.
func TestABloomFilterNeedsLanceOne(t *testing.T) {
	for reader, refused := range map[job.LanceVersion]bool{job.Lance(0, 39): true, job.Lance(1, 0): false} {
		if got := job.CheckReader(reader, job.MutationCreate, job.IndexBloomFilter); (got != nil) != refused {
			t.Errorf("%s: %v", reader, got)
		}
	}
}
