package liveness

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

func TestWhatOpenHandlesHold(t *testing.T) {
	folder, s := t.TempDir(), s3test.NewServer(t)
	pylance.Run(t, "../inspect/testdata/histories.py", folder)
	s.PutFolder(folder)
	for _, root := range []string{"file://" + folder + "/", "s3://lake/"} {
		for table, want := range map[string]int64{"idle": 2, "repacked": 3, "cleaned": 4, "replaced": 15} {
			h, err := MeasureHandles(t.Context(), new(tablefs.FS), root+table, s.Options())
			if err != nil || h.Version != want || (h.Bytes > 0) != (table != "replaced") {
				t.Errorf("%s holds %+v, want version %d: %v", root+table, h, want, err)
			}
		}
	}
}
