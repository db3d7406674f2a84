//go:build real

package real

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// BenchmarkCPUOfManyTables compares run and reclaim on tables that need a compaction, and then a run with nothing to do.
func BenchmarkCPUOfManyTables(b *testing.B) {
	appended := newModel(b, "history", "12")
	workloadOf(appended, scaled(b, 100), "with 12 appends").compare(b, "at most 1x")
	workloadOf(newModel(b, "documents"), scaled(b, 100), "of documents").compare(b, "at most 1x")
	workloadOf(appended, scaled(b, 1000), "with 12 appends").compare(b, "at most 1.5x")
}

// BenchmarkCPUOnABusyMachine does so beside one process for each CPU that never waits.
func BenchmarkCPUOnABusyMachine(b *testing.B) {
	w := workloadOf(newModel(b, "history", "12"), scaled(b, 100), "with 12 appends, on a busy machine")
	for range runtime.NumCPU() {
		defer programs.Launch(b, "load", nil, "sh", "-c", "while :; do :; done").Kill()
	}
	w.compare(b, "at most 1.25x")
}

// BenchmarkCPUWithAnOlderReader does so for an application whose Lance is older than the worker's. Only run has that flag.
func BenchmarkCPUWithAnOlderReader(b *testing.B) {
	w := workloadOf(newModel(b, "history", "12"), scaled(b, 100), "with 12 appends, and a reader on Lance 12")
	w.compareRun(b, "at most 1.25x", "--oldest-reader", "lance-12.0")
}

// BenchmarkCPUOfOneTinyTable compares whole commands with a Python that only imports lance. Each figure is a median.
func BenchmarkCPUOfOneTinyTable(b *testing.B) {
	const runs = 7
	w := workloadOf(newModel(b, "history", "12"), 1, "")
	for _, command := range [][]string{{"run", "--keep-versions", "7d"}, {"reclaim", "--yes"}} {
		var ours, imports []cpuTime
		for range runs {
			ours = append(ours, commandCPU(b, append(command, w.copies(b))...))
			imports = append(imports, cpuOf(b, python, "-c", "import lance"))
		}
		median(ours).figure("one tiny table: "+command[0], median(imports), "a Python that imports lance", "at most 1.2x")
	}
}

// BenchmarkCPUOfLargeTables compares run and reclaim on single tables whose manifests outweigh their rows.
func BenchmarkCPUOfLargeTables(b *testing.B) {
	const compactEvery = 97 // with the three commits of a compaction and an optimize, that is 100 versions
	count := func(n int) string { return strconv.Itoa(scaled(b, n)) }
	for _, c := range []struct {
		has   string
		model []string
	}{
		{count(3000) + " appends", []string{"history", count(3000)}},
		{count(5000) + " fragments", []string{"fragments", count(5000)}},
		{count(10000) + " versions", []string{"history", strconv.Itoa(scaled(b, 100) * compactEvery), strconv.Itoa(compactEvery)}},
		{count(2000) + " columns", []string{"columns", count(2000)}},
	} {
		workloadOf(newModel(b, c.model[0], c.model[1:]...), 1, "with "+c.has).compare(b, "at most 1.5x")
	}
}

// BenchmarkCPUOfStaleTables compares a run that only indexes new rows with a pylance loop that syncs its own files.
func BenchmarkCPUOfStaleTables(b *testing.B) {
	w := workload{model: newModel(b, "make", "stale"), count: scaled(b, 300)}
	ours, theirs, count := w.copies(b), w.copies(b), strconv.Itoa(w.count)
	loop := cpuOf(b, python, script(b, "fleet.py"), "bare", theirs, count, "true")
	run := commandCPU(b, "run", ours)
	fleet(b, nil, python, "check", ours, count)
	run.figure(count+" tables that only need an optimize: run", loop, "a loop over optimize_indices with local_fsync", "at most 1.25x")
}

// workload is a folder with copies of one table.
type workload struct {
	name, model string
	count       int
}

func workloadOf(model string, count int, kind string) workload {
	if count == 1 {
		return workload{"a table " + kind, model, count}
	}
	return workload{fmt.Sprintf("%d tables %s", count, kind), model, count}
}

// newModel has a function of fleet.py write a table.
func newModel(b *testing.B, function string, args ...string) string {
	b.Helper()
	model := filepath.Join(b.TempDir(), "model.lance")
	fleet(b, nil, python, append([]string{function, model}, args...)...)
	return model
}

func (w workload) compare(b *testing.B, goal string) {
	b.Helper()
	w.compareRun(b, goal)
	w.compareReclaim(b, goal)
}

func (w workload) copies(b *testing.B) (folder string) {
	b.Helper()
	folder = b.TempDir()
	copyTable(b, w.model, folder, w.count)
	return folder
}

func (w workload) compareRun(b *testing.B, goal string, flags ...string) {
	b.Helper()
	ours, theirs := w.copies(b), w.copies(b)
	for _, turn := range []struct{ name, goal string }{{"run", goal}, {"a second run", "at most 0.2x"}} {
		loop := w.loopCPU(b, "run", theirs)
		run := commandCPU(b, append([]string{"run", ours, "--keep-versions", "7d"}, flags...)...)
		run.figure(w.name+": "+turn.name, loop, "a loop over optimize()", turn.goal)
	}
	w.checkAndRemove(b, "run", ours, theirs)
}

func (w workload) compareReclaim(b *testing.B, goal string) {
	b.Helper()
	ours, theirs := w.copies(b), w.copies(b)
	loop := w.loopCPU(b, "reclaim", theirs)
	commandCPU(b, "reclaim", ours, "--yes").figure(w.name+": reclaim", loop, "a loop over optimize(cleanup_older_than=0)", goal)
	w.checkAndRemove(b, "reclaim", ours, theirs)
}

func (w workload) checkAndRemove(b *testing.B, command string, folders ...string) {
	b.Helper()
	for _, folder := range folders {
		cpuOf(b, python, script(b, "fleet.py"), "check", folder, strconv.Itoa(w.count), command, w.model)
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

func (c cpuTime) figure(work string, loop cpuTime, baseline, goal string) {
	figure("CPU, "+work, fmt.Sprintf("%.2f s, %.2fx (Go %.2f s, engine %.2f s)", c.all, c.all/loop.all, c.own, max(c.all-c.own, 0)),
		fmt.Sprintf("%.2f s, %s", loop.all, baseline), goal)
}

func median(times []cpuTime) cpuTime {
	slices.SortFunc(times, func(a, b cpuTime) int { return cmp.Compare(a.all, b.all) })
	return times[len(times)/2]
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
