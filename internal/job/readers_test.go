package job_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

// Each of these faults was first seen in an application, so a suite that no longer finds one has gone blind.
func TestKnownFaultsAreRefusedAndNothingBeyond(t *testing.T) {
	stable, cosine := job.TableFeatures(2), job.Features{"metric=cosine"}
	for _, c := range []struct {
		why      string
		features job.Features
		mutation job.Mutation
		kind     job.IndexType
		affected job.LanceVersion
		free     job.LanceVersion
	}{
		{"it can no longer append", stable, job.MutationCreate, job.IndexBTree, job.Lance(14, 0), job.Lance(15, 0)},
		{"it can no longer append", stable, job.MutationOptimize, job.IndexBitmap, job.Lance(14, 0), 0},
		{"a partial upsert updates no row", job.Features{"leading_nulls"}, job.MutationCreate, job.IndexBTree, job.Lance(10, 0), job.Lance(11, 0)},
		{"distances are doubled", cosine, job.MutationCreate, job.IndexIVFSQ, job.Lance(13, 0), job.Lance(14, 0)},
		{"distances are doubled", cosine, job.MutationReplace, job.IndexIVFRQ, job.Lance(13, 0), job.Lance(14, 0)},
		{"AND with a limit loses rows", nil, job.MutationCreate, job.IndexBTree, job.Lance(7, 0), job.Lance(8, 0)},
	} {
		if refusal := c.features.Check(c.affected, c.mutation, c.kind); refusal == nil || refusal.Code != job.CodeReaderTooOld {
			t.Errorf("%s of %s with %q passes for %s, where %s: %v", c.mutation, c.kind, c.features, c.affected, c.why, refusal)
		}
		if refusal := c.features.Check(c.free, c.mutation, c.kind); refusal != nil {
			t.Errorf("%s of %s with %q is refused for %s: %v", c.mutation, c.kind, c.features, c.free, refusal)
		}
		if refusal := job.CheckReader(c.affected, c.mutation, c.kind); refusal != nil && c.features != nil {
			t.Errorf("%s of %s is refused without %q: %v", c.mutation, c.kind, c.features, refusal)
		}
	}
}
