package health

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// equalFragments are neighbours of one size. They share an index segment if that has a name or a size.
type equalFragments struct {
	Count, Bytes, Deleted int64
	Segment               string
	SegmentBytes          int64 `json:"segment_bytes"`
}

func datasetOf(runs []equalFragments) *lance.Dataset {
	d := &lance.Dataset{}
	for _, run := range runs {
		covers := roaring.New()
		for range run.Count {
			id := uint32(len(d.Fragments))
			covers.Add(id)
			d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: 100, Deleted: run.Deleted, Bytes: run.Bytes})
		}
		if run.Segment != "" || run.SegmentBytes != 0 {
			d.Indexes = append(d.Indexes, lance.Index{Covers: covers, Bytes: run.SegmentBytes})
		}
	}
	return d
}

func TestNextCompaction(t *testing.T) {
	var cases []struct {
		Compaction

		Name  string
		Floor int64
		Only  bool
		Runs  []equalFragments
	}
	readCases(t, "tiers.json", &cases)
	for _, c := range cases {
		predict := NextCompaction
		if c.Only {
			predict = NextMerge
		}
		if got := predict(datasetOf(c.Runs), Policy{Floor: c.Floor}); got != c.Compaction {
			t.Errorf("%s: got %+v, want %+v", c.Name, got, c.Compaction)
		}
	}
}

func TestNextBulkMerge(t *testing.T) {
	var cases []struct {
		BulkMerge

		Name string
		Runs []equalFragments
	}
	readCases(t, "bulk.json", &cases)
	for _, c := range cases {
		if got := NextBulkMerge(datasetOf(c.Runs), Policy{}); got != c.BulkMerge {
			t.Errorf("%s: got %+v, want %+v", c.Name, got, c.BulkMerge)
		}
	}
}

func TestSegmentsToMerge(t *testing.T) {
	var cases []struct {
		Name     string
		Floor    int64
		Segments [][2]int64 // rows and bytes
		Merged   int
	}
	readCases(t, "segments.json", &cases)
	for _, c := range cases {
		d := &lance.Dataset{}
		for _, s := range c.Segments {
			id := uint32(len(d.Fragments))
			d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: s[0]})
			d.Indexes = append(d.Indexes, lance.Index{Name: "x", Covers: roaring.BitmapOf(id), Bytes: s[1]})
		}
		if got := SegmentsToMerge(d, "x", c.Floor); got != c.Merged {
			t.Errorf("%s: got %d, want %d", c.Name, got, c.Merged)
		}
	}
}

func readCases(t *testing.T, name string, cases any) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err == nil {
		err = json.Unmarshal(text, cases)
	}
	if err != nil {
		t.Fatal(err)
	}
}
