package inspect

import (
	"maps"
	"path/filepath"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

func buildsByIndex(builds []job.AppBuild) map[string]int {
	count := map[string]int{}
	for _, b := range builds {
		count[b.Key]++
	}
	return count
}

// Tables that pylance has written are read in a folder and in a bucket.
func TestHistories(t *testing.T) {
	folder, s := t.TempDir(), s3test.NewServer(t)
	pylance.Run(t, "testdata/histories.py", folder)
	s.PutFolder(folder)
	for _, root := range []string{"file://" + folder + "/", "s3://lake/"} {
		r := &Reader{Whole: true}
		for table, want := range map[string][2]map[string]int{
			"replaced":   {{"text_idx": 2}, {}},
			"maintained": {{}, {"id_idx": 3}},
			"optimized":  {{}, {"id_idx": 1}},
		} {
			h, err := r.History(t.Context(), root+table, s.Options(), History{})
			if err == nil { // a second reading adds nothing
				h, err = r.History(t.Context(), root+table, s.Options(), h)
			}
			certain, doubtful := buildsByIndex(h.Builds), buildsByIndex(h.DoubtfulBuilds)
			if err != nil || !maps.Equal(certain, want[0]) || !maps.Equal(doubtful, want[1]) {
				t.Errorf("%s has the builds %v and perhaps %v, want %v: %v", root+table, certain, doubtful, want, err)
			}
		}
		for _, table := range []string{"blobs1", "blobs12", "blobs12"} { // the last from the cache
			d, err := r.Open(t.Context(), root+table, s.Options())
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range d.Fragments {
				if f.Bytes < 200_000 || f.Bytes > 210_000 {
					t.Errorf("a fragment of %s with a blob of 200 kB has %d bytes", root+table, f.Bytes)
				}
			}
		}
	}

	t.Run("builds between samples", func(t *testing.T) {
		in := tablefs.Dir(filepath.Join(folder, "replaced"))
		list, err := ListManifests(t.Context(), in, historyDepth)
		finder := newBuildFinder()
		if err == nil {
			err = EachOutline(t.Context(), in, []Manifest{list[5], list[14]}, false, finder.add)
		}
		if err == nil {
			err = EachOutline(t.Context(), in, finder.skipped(list), false, finder.add)
		}
		if builds, _ := finder.builds(); err != nil || len(builds) != 2 {
			t.Errorf("found %v: %v", builds, err)
		}
	})
}
