package health

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// The engine's test_tiers.py has the same cases.
func TestNextCompaction(t *testing.T) {
	var cases []struct {
		Compaction

		Name string
		Runs []struct {
			Count, Bytes, Deleted int64
			Segment               string
		}
	}
	text, err := os.ReadFile("../../../testdata/tiers.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		d := &lance.Dataset{}
		for _, run := range c.Runs {
			covers := roaring.New()
			for range run.Count {
				id := uint32(len(d.Fragments))
				covers.Add(id)
				d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: 100, Deleted: run.Deleted, Bytes: run.Bytes})
			}
			if run.Segment != "" {
				d.Indexes = append(d.Indexes, lance.Index{Covers: covers})
			}
		}
		if got := NextCompaction(d); got != c.Compaction {
			t.Errorf("%s: got %+v, want %+v", c.Name, got, c.Compaction)
		}
	}
}
