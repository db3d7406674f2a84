package datafile_test

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance/datafile"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

func read(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func content[T any](t *testing.T, path string) (v T) {
	t.Helper()
	if err := json.Unmarshal(read(t, path), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// damage changes a few bytes, mostly near the end, where the metadata is.
func damage(random *rand.Rand, file []byte) []byte {
	file = slices.Clone(file)
	for range 1 + random.IntN(3) {
		file[len(file)-1-random.IntN(min(len(file), 1<<random.IntN(20)))] ^= byte(1 << random.IntN(8))
	}
	return file
}

func TestFilesReadAsPylanceWroteThem(t *testing.T) {
	long.Test(t)
	folder, random := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	pylance.Run(t, "testdata/write.py", folder, "1")

	files, _ := filepath.Glob(folder + "/*.lance")
	for _, path := range files {
		file, columns := read(t, path), content[[][]string](t, strings.TrimSuffix(path, ".lance")+".json")
		for i, want := range columns {
			if got, err := datafile.Strings(file, i); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s, column %d: %d values differ from the %d that were written: %v", filepath.Base(path), i, len(got), len(want), err)
			}
		}
		if _, err := datafile.Strings(file[:len(file)-1], 0); err == nil {
			t.Errorf("%s is read though it is cut", filepath.Base(path))
		}
		for range min(200, 2_000_000/len(file)) { // any answer will do but a panic
			_, _ = datafile.Strings(damage(random, file), random.IntN(len(columns)))
		}
	}

	deletions, _ := filepath.Glob(folder + "/every-*/_deletions/*")
	formats := map[string]bool{}
	for _, path := range deletions {
		formats[filepath.Ext(path)] = true
		got, err := datafile.Deleted(read(t, path))
		if err != nil || !slices.Equal(got.ToArray(), content[[]uint32](t, filepath.Dir(path)+"/../deleted.json")) {
			t.Errorf("%s: %v", path, err)
		}
		for range 200 {
			_, _ = datafile.Deleted(damage(random, read(t, path)))
		}
	}
	if len(files) < 100 || len(formats) != 2 {
		t.Errorf("only %d data files and the deletion formats %v were compared", len(files), formats)
	}
}
