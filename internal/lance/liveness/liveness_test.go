package liveness

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

// removed adds up the files of a listing that are gone. The markers and the version hint are no part of a forecast.
func removed(table string, before []tablefs.Entry) (e Expiry) {
	for _, f := range before {
		if _, err := os.Stat(filepath.Join(table, f.Path)); err == nil || f.Path == lance.HintFile {
			continue
		}
		e.Bytes += f.Size
		if _, isManifest := inspect.AsManifest(f); isManifest {
			e.Versions++
		}
	}
	return e
}

func TestTheForecastIsWhatACleanupRemoves(t *testing.T) {
	long.Test(t)
	folder, drawn := t.TempDir(), "100"
	if testing.Short() {
		drawn = "10"
	}
	pylance.Run(t, "testdata/cleanups.py", "write", folder, drawn)
	tables, err := filepath.Glob(folder + "/*")
	if err != nil || len(tables) == 0 {
		t.Fatalf("there are no cases: %v", err)
	}
	for round := range 2 { // the second meets the barriers and the markers of the first
		forecasts, listings := map[string]Expiry{}, map[string][]tablefs.Entry{}
		for _, table := range tables {
			forecast, err1 := Expiring(t.Context(), new(tablefs.FS), "file://"+table, nil, time.Now(), 0, job.Spared{From: math.MaxInt64})
			files, err2 := tablefs.ListFiles(t.Context(), tablefs.Dir(table), "")
			if err1 != nil || err2 != nil {
				t.Fatal(table, err1, err2)
			}
			forecast.Spared = Spared{}
			forecasts[table], listings[table] = forecast, files
		}
		pylance.Run(t, "testdata/cleanups.py", "clean", folder)
		for _, table := range tables {
			if got := removed(table, listings[table]); got != forecasts[table] {
				t.Errorf("cleanup %d of %s has removed %+v, and the forecast was %+v", round+1, filepath.Base(table), got, forecasts[table])
			}
		}
	}
}

func TestATableThatSharesAFolderIsNotCleanedUp(t *testing.T) {
	folder, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"own", "shared", "linking"} {
		if err := os.CopyFS(folder+"/"+name+".lance", os.DirFS(lancetest.Fixture(t, "indexed.lance"))); err != nil {
			t.Fatal(err)
		}
	}
	link := folder + "/linking.lance/data"
	if err := errors.Join(os.MkdirAll(folder+"/shared.lance/data", 0o755), os.RemoveAll(link), os.Symlink("../shared.lance/data", link)); err != nil {
		t.Fatal(err)
	}
	r := new(inspect.Reader)
	others := discover.NewFinder(r).Clones(t.Context(), "file://"+folder, nil).Clones
	if _, err := Pinned(t.Context(), &r.FS, "file://"+folder+"/own.lance", nil, others); err != nil {
		t.Errorf("a table with its own files is refused: %v", err)
	}
	if _, err := Pinned(t.Context(), &r.FS, "file://"+folder+"/shared.lance", nil, others); err == nil || !strings.Contains(err.Error(), "linking.lance") {
		t.Errorf("the table that links to the data is not named: %v", err)
	}
}

func TestNoOrphanIsPromisedThatACleanupKeeps(t *testing.T) {
	cases := map[string]struct {
		change  func(table string) error
		removes bool
	}{
		"plain": {change: func(string) error { return nil }, removes: true},
		"link inside": {removes: true, change: func(table string) error {
			return errors.Join(os.Rename(table+"/data", table+"/rows"), os.Symlink("rows", table+"/data"))
		}},
		"link outside": {change: func(table string) error {
			return errors.Join(os.Rename(table+"/data", table+"/../rows"), os.Symlink("../rows", table+"/data"))
		}},
		"tag without its version": {change: func(table string) error {
			return errors.Join(os.MkdirAll(table+"/_refs/tags", 0o755), os.WriteFile(table+"/_refs/tags/a.json", []byte(`{"version":999}`), 0o644))
		}},
	}
	for name, c := range cases {
		table := t.TempDir() + "/items.lance"
		err := errors.Join(os.CopyFS(table, os.DirFS(lancetest.Fixture(t, "indexed.lance"))), os.MkdirAll(table+"/data", 0o755),
			os.WriteFile(table+"/data/orphan.lance", []byte("rows"), 0o644), c.change(table))
		if err != nil {
			t.Fatal(err)
		}

		space, err := Measure(t.Context(), new(inspect.Reader), "file://"+table, nil, Keep{At: time.Now().Add(2 * OrphanAge)})

		if err != nil || (space.Orphans > 0) != c.removes {
			t.Errorf("%s: %d bytes of orphans would go: %v", name, space.Orphans, err)
		}
	}
}

func TestTheDetachedVersionOfACloneKeepsWhatItBorrows(t *testing.T) {
	folder := t.TempDir()
	pylance.Run(t, "-c", `
import lance, os, pyarrow as pa, sys
rows = pa.table({"id": [1]})
source = lance.write_dataset(rows, sys.argv[1] + "/source.lance")
clone = source.shallow_clone(sys.argv[1] + "/clone.lance", 1)
lance.LanceDataset.commit(clone.uri, lance.LanceOperation.Append([]), read_version=1, detached=True)
for ds in source, clone: ds.delete("true")
os.remove(f"{clone.uri}/_versions/{2**64 - 2}.manifest")`, folder)
	r := new(inspect.Reader)

	pinned, err := Pinned(t.Context(), &r.FS, "file://"+folder+"/source.lance", nil, discover.NewFinder(r).Clones(t.Context(), "file://"+folder, nil).Clones)

	if err != nil || len(pinned) != 1 || pinned[0] != 1 {
		t.Errorf("the source keeps the versions %v: %v", pinned, err)
	}
}

func TestAPermutationFromAClockThatIsBehindKeepsItsVersion(t *testing.T) {
	folder := t.TempDir()
	pylance.Run(t, "-c", `
import lance, pyarrow as pa, sys
sys.path.insert(0, "../../worker")
from engine.tests.test_clocks import YEAR, stamp
for _ in 1, 2: lance.write_dataset(pa.table({"id": [1]}), sys.argv[1] + "/base.lance", mode="overwrite")
permutation = lance.write_dataset(pa.table({"row_id": [0]}, metadata={"base_version": "1"}), sys.argv[1] + "/order.lance")
stamp(permutation.uri, 1, YEAR)`, folder)
	r := new(inspect.Reader)

	pinned, err := Pinned(t.Context(), &r.FS, "file://"+folder+"/base.lance", nil, discover.NewFinder(r).Clones(t.Context(), "file://"+folder, nil).Clones)

	if err != nil || !slices.Equal(pinned, []int64{1}) {
		t.Errorf("the base keeps the versions %v: %v", pinned, err)
	}
}

func TestATagThatLanceCannotUseKeepsNothingForAClone(t *testing.T) {
	folder := t.TempDir()
	pylance.Run(t, "-c", `
import lance, pyarrow as pa, sys
for version in 1, 2, 3:
    source = lance.write_dataset(pa.table({"id": [1]}), sys.argv[1] + "/source.lance", mode="overwrite")
    source.shallow_clone(f"{sys.argv[1]}/clone{version}.lance", version)
    source.tags.create(f"v{version}", version)
open(source.uri + "/_refs/tags/v1.json", "w").close()
with open(source.uri + "/_refs/tags/v3.json", "w") as tag: tag.write('{"branch": "main", "version": 3}')`, folder)
	r := new(inspect.Reader)
	clones := discover.NewFinder(r).Clones(t.Context(), "file://"+folder, nil).Clones

	untagged, err := Untagged(t.Context(), &r.FS, "file://"+folder+"/source.lance", nil, clones, false)

	if err != nil || !slices.Equal(untagged, []int64{1, 3}) {
		t.Errorf("the versions %v need a tag: %v", untagged, err)
	}
}
