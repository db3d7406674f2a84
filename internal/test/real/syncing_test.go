//go:build real

package real

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
)

// BenchmarkSyncing times the work of BenchmarkStaleTables with and without fsync, in alternating turns. The tables have
// just been written, so a job also syncs each of their files.
func BenchmarkSyncing(b *testing.B) {
	count, model := scaled(b, 1000), newModel(b, "make", "stale")
	seconds := map[bool][]float64{}
	for _, synced := range []bool{false, true, true, false} {
		tb := &table{t: b, folder: b.TempDir()}
		copyTable(b, model, tb.folder, count)
		up := tb.up()
		if code := tb.lancemaster("catalog", "update", "local", "--option", "local_fsync="+strconv.FormatBool(synced)); code != 0 {
			b.Fatalf("catalog update ended with exit code %d", code)
		}
		seconds[synced] = append(seconds[synced], tb.timeKeep("local", tb.folder, count))
		up.Kill()
	}
	with, without := slices.Min(seconds[true]), slices.Min(seconds[false])
	figure(fmt.Sprintf("%d small stale tables in a folder, with fsync", count), fmt.Sprintf("%.1f s, %.2fx", with, with/without),
		fmt.Sprintf("%.1f s with local_fsync=false", without), "-")
}
