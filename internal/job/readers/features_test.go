package readers_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func TestNothingIsRefusedThatTheApplicationsOwnCallDoesNoBetter(t *testing.T) {
	byName := readers.Features{readers.ByName}
	for why, refusal := range map[string]*refuse.Refusal{
		"a compaction for vectordb":        (readers.Features{}).Check(readers.Lance(0, 10), mutation.Compact),
		"a compaction for Node 0.15":       (readers.Features{}).Check(readers.Lance(0, 22), mutation.Compact),
		"a compaction with its BTREE":      (readers.Features{}).Check(readers.Lance(1, 0), mutation.Compact, indextype.BTree),
		"an optimize of its cosine IVF_PQ": readers.Features{"metric=cosine"}.Check(readers.Lance(0, 39), mutation.Optimize, indextype.IVFPQ),
		"a BTREE that a person asks for":   byName.Check(readers.Lance(0, 39), mutation.Create, indextype.BTree),
	} {
		if refusal != nil {
			t.Errorf("%s is refused: %v", why, refusal)
		}
	}
	if byName.Check(readers.Lance(7, 0), mutation.Create, indextype.IVFRQ) == nil {
		t.Error("a person gets an IVF_RQ that only we write wrongly")
	}
	if !readers.Lance(1, 0).IgnoresMetric() || readers.Lance(2, 0).IgnoresMetric() || readers.LanceVersion(0).IgnoresMetric() {
		t.Errorf("queries for another metric bypass an index from %s on", readers.ChecksMetricSince())
	}
}

// Each of these faults was first seen in an application, so a suite that no longer finds one has gone blind.
func TestKnownFaultsAreRefusedAndNothingBeyond(t *testing.T) {
	stable, cosine := readers.TableFeatures(2), readers.Features{"metric=cosine"}
	for _, c := range []struct {
		why      string
		features readers.Features
		mutation mutation.Kind
		kind     indextype.Type
		affected readers.LanceVersion
		free     readers.LanceVersion
	}{
		{"it can no longer append", stable, mutation.Create, indextype.BTree, readers.Lance(14, 0), readers.Lance(15, 0)},
		{"it can no longer append", stable, mutation.Optimize, indextype.Bitmap, readers.Lance(14, 0), 0},
		{"a partial upsert updates no row", readers.Features{"leading_nulls"}, mutation.Create, indextype.BTree, readers.Lance(10, 0), readers.Lance(11, 0)},
		{"distances are doubled", cosine, mutation.Create, indextype.IVFSQ, readers.Lance(13, 0), readers.Lance(14, 0)},
		{"distances are doubled", cosine, mutation.Replace, indextype.IVFRQ, readers.Lance(13, 0), readers.Lance(14, 0)},
		{"AND with a limit loses rows", nil, mutation.Create, indextype.BTree, readers.Lance(7, 0), readers.Lance(8, 0)},
	} {
		if refusal := c.features.Check(c.affected, c.mutation, c.kind); refusal == nil || refusal.Code != refuse.CodeReaderTooOld {
			t.Errorf("%s of %s with %q passes for %s, where %s: %v", c.mutation, c.kind, c.features, c.affected, c.why, refusal)
		}
		if refusal := c.features.Check(c.free, c.mutation, c.kind); refusal != nil {
			t.Errorf("%s of %s with %q is refused for %s: %v", c.mutation, c.kind, c.features, c.free, refusal)
		}
		if refusal := (readers.Features{}).Check(c.affected, c.mutation, c.kind); refusal != nil && c.features != nil {
			t.Errorf("%s of %s is refused without %q: %v", c.mutation, c.kind, c.features, refusal)
		}
	}
}

func TestAChosenTypeIsOneThatARuleMaintains(t *testing.T) {
	for _, release := range readers.Measured().Releases {
		reader := release.Lance.Version()
		for _, d := range indextype.All() {
			byName := readers.Features{readers.ByName}
			maintained := (readers.Features{}).Check(reader, mutation.Optimize, d.Name) == nil && (readers.Features{}).Check(reader, mutation.Compact, d.Name) == nil
			unlisted := map[indextype.Type]readers.LanceVersion{
				indextype.IVFSQ: readers.Lance(0, 39), indextype.IVFHNSWFlat: readers.Lance(4, 0), indextype.BloomFilter: readers.Lance(12, 0),
			}
			want := maintained && reader > unlisted[d.Name] && byName.Check(reader, mutation.Create, d.Name) == nil

			refusal := append(byName, readers.Chosen).Check(reader, mutation.Create, d.Name)

			if (refusal == nil) != want {
				t.Errorf("%s for %s: the refusal is %v", d.Name, reader, refusal)
			}
		}
	}
}
