package liveness

import (
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

func TestTheForecastOfALongHistoryNeedsNoFileTimes(t *testing.T) {
	long.Test(t)
	table := filepath.Join(t.TempDir(), "items.lance")
	pylance.Run(t, "-c", `
import lance, pyarrow as pa, sys
for number in range(120): lance.write_dataset(pa.table({"id": [number]}), sys.argv[1], mode="overwrite")`, table)
	files, err := tablefs.ListFiles(t.Context(), tablefs.Dir(table), "")
	if err != nil {
		t.Fatal(err)
	}
	want, err := Expiring(t.Context(), new(tablefs.FS), "file://"+table, nil, time.Now(), 0, job.Spared{From: math.MaxInt64})
	if err != nil || want.Versions != 119 {
		t.Fatalf("the forecast is %+v, %v", want, err)
	}

	for i, f := range files { // a copy goes folder by folder
		copied := time.Unix(int64(i), 0)
		if err := os.Chtimes(filepath.Join(table, f.Path), copied, copied); err != nil {
			t.Fatal(err)
		}
	}

	for _, in := range []tablefs.Folder{tablefs.Dir(table), &store{Dir: tablefs.Dir(table)}} {
		_, space, err := preview(t.Context(), in, Terms{At: time.Now(), sample: 20})
		if err != nil {
			t.Fatal(err)
		}
		if got := space.Removable(); got != want.Bytes {
			t.Errorf("in a %T, %d bytes would go, and %d before the copy", in, got, want.Bytes)
		}
	}
}

// The engine's tests/test_clocks.py has the same histories.
func TestNoVersionIsOlderThanItsPredecessor(t *testing.T) {
	folder := t.TempDir()
	cases := map[string]int64{ // by the days that each manifest claims to be old: the versions that go
		"1,0,365,365,0": 0, "30,20,1,365,365": 1, "30,20,365,365": 1, "30,365,365,20,1": 3, "30,-365,20,1": 0, "30,20,-365,0": 1,
	}
	pylance.Run(t, slices.AppendSeq([]string{"-c", `
import sys
sys.path.insert(0, "../../worker")
from engine.tests.test_clocks import history
for ages in sys.argv[2:]: history(f"{sys.argv[1]}/{ages}", list(map(int, ages.split(","))))`, folder}, maps.Keys(cases))...)
	for ages, want := range cases {
		got, err := Expiring(t.Context(), new(tablefs.FS), "file://"+folder+"/"+ages, nil, time.Now(), 7*24*time.Hour, job.Spared{From: math.MaxInt64})

		if err != nil || got.Versions != want {
			t.Errorf("%s: %d versions would go, and not %d: %v", ages, got.Versions, want, err)
		}
	}
}
