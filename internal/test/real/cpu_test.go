//go:build real

package real

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// BenchmarkCPUOfManyTables compares run and reclaim on tables that need a compaction, and then a run with nothing to do.
func BenchmarkCPUOfManyTables(b *testing.B) {
	const appends = 12
	model := makeAppended(b, appends, 0)
	for _, c := range []struct {
		count        int
		run, reclaim string
	}{{100, "at most 1x", "at most 1.25x"}, {1000, "at most 1.5x", "at most 2x"}} {
		w := workload{model: model, count: scaled(b, c.count), appends: appends}
		w.name = fmt.Sprintf("%d tables with %d appends", w.count, appends)
		w.compareRun(b, c.run)
		w.compareReclaim(b, c.reclaim)
	}
}

// BenchmarkCPUOfManyAppends does so on one table that was never compacted, whose manifests outweigh its rows.
func BenchmarkCPUOfManyAppends(b *testing.B) {
	appends := scaled(b, 3000)
	w := workload{name: fmt.Sprintf("a table with %d appends", appends), model: makeAppended(b, appends, 0), count: 1, appends: appends}
	w.compareRun(b, "at most 0.3x")
	w.compareReclaim(b, "at most 1x")
}

// BenchmarkCPUOfManyVersions does so on one table that was compacted as it went, but never cleaned up.
func BenchmarkCPUOfManyVersions(b *testing.B) {
	const compactEvery = 97 // with the three commits of a compaction and an optimize, that is 100 versions
	rounds := scaled(b, 200)
	appends := rounds * compactEvery
	w := workload{name: fmt.Sprintf("a table with %d versions", rounds*100), model: makeAppended(b, appends, compactEvery), count: 1, appends: appends}
	w.compareRun(b, "-")
	w.compareReclaim(b, "-")
}

// BenchmarkCPUOfStaleTables compares a run that only indexes new rows with a pylance loop that syncs its own files.
func BenchmarkCPUOfStaleTables(b *testing.B) {
	w := workload{model: makeModel(b, "stale"), count: scaled(b, 300)}
	ours, theirs, count := w.copies(b), w.copies(b), strconv.Itoa(w.count)
	loop := cpuOf(b, python, script(b, "fleet.py"), "bare", theirs, count, "true")
	run := commandCPU(b, "run", ours)
	fleet(b, nil, python, "check", ours, count)
	run.figure(count+" tables that only need an optimize: run", loop, "optimize_indices with local_fsync", "at most 1.25x")
}

// workload is a folder with copies of one table.
type workload struct {
	name, model    string
	count, appends int
}

func makeAppended(b *testing.B, appends, compactEvery int) string {
	b.Helper()
	model := filepath.Join(b.TempDir(), "model.lance")
	cpuOf(b, python, script(b, "fleet.py"), "history", model, strconv.Itoa(appends), strconv.Itoa(compactEvery))
	return model
}

func (w workload) copies(b *testing.B) (folder string) {
	b.Helper()
	folder = b.TempDir()
	copyTable(b, w.model, folder, w.count)
	return folder
}

func (w workload) compareRun(b *testing.B, goal string) {
	b.Helper()
	ours, theirs := w.copies(b), w.copies(b)
	for _, turn := range []struct{ name, goal string }{{"run", goal}, {"a second run", "at most 0.2x"}} {
		loop := w.loopCPU(b, "run", theirs)
		commandCPU(b, "run", ours, "--keep-versions", "7d").figure(w.name+": "+turn.name, loop, "optimize()", turn.goal)
	}
	w.checkAndRemove(b, "run", ours, theirs)
}

func (w workload) compareReclaim(b *testing.B, goal string) {
	b.Helper()
	ours, theirs := w.copies(b), w.copies(b)
	loop := w.loopCPU(b, "reclaim", theirs)
	commandCPU(b, "reclaim", ours, "--yes").figure(w.name+": reclaim", loop, "optimize(cleanup_older_than=0)", goal)
	w.checkAndRemove(b, "reclaim", ours, theirs)
}

func (w workload) checkAndRemove(b *testing.B, command string, folders ...string) {
	b.Helper()
	for _, folder := range folders {
		cpuOf(b, python, script(b, "fleet.py"), "check", folder, strconv.Itoa(w.count), command, strconv.Itoa(w.appends))
		if err := os.RemoveAll(folder); err != nil {
			b.Fatal(err)
		}
	}
}

// cpuTime is that of a whole command, in seconds.
type cpuTime struct {
	all float64 // with all child processes
	own float64
}

func (c cpuTime) figure(work string, loop cpuTime, call, goal string) {
	figure("CPU, "+work, fmt.Sprintf("%.2f s, %.2fx (Go %.2f s, engine %.2f s)", c.all, c.all/loop.all, c.own, max(c.all-c.own, 0)),
		fmt.Sprintf("%.2f s, a loop over %s", loop.all, call), goal)
}

func commandCPU(b *testing.B, args ...string) cpuTime {
	b.Helper()
	return cpuOf(b, programs.Path(b, "lancemaster"), append(args, "--python", python)...)
}

func (w workload) loopCPU(b *testing.B, command, folder string) cpuTime {
	b.Helper()
	return cpuOf(b, lancedbPython(b), script(b, "fleet.py"), "loop", folder, strconv.Itoa(w.count), command)
}

// cpuOf runs a program to its end. The kernel reports only the sum with its children then, so its own time is sampled.
func cpuOf(b *testing.B, program string, args ...string) (c cpuTime) {
	b.Helper()
	p := programs.Launch(b, filepath.Base(program), nil, program, args...)
	for deadline := time.Now().Add(fleetPatience); p.Running(); {
		if time.Now().After(deadline) {
			b.Fatalf("%v has not ended", args)
		}
		c.own = max(c.own, statOf(p.Pid()).own)
		select {
		case <-p.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
	if p.ExitCode() != 0 {
		b.Fatalf("%v ended with exit code %d", args, p.ExitCode())
	}
	c.all = (p.Cmd.ProcessState.UserTime() + p.Cmd.ProcessState.SystemTime()).Seconds()
	return c
}
