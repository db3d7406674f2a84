//go:build real

package real

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// fleetPatience bounds each step of a benchmark on many tables.
const fleetPatience = 20 * time.Minute

// BenchmarkStaleTables compares `keep` with loops over LanceDB's optimize and over pylance's optimize_indices, on twins in a folder.
func BenchmarkStaleTables(b *testing.B) {
	count, tb, twins := scaled(b, 1000), &table{t: b, folder: b.TempDir()}, b.TempDir()
	model := newModel(b, "make", "stale")
	copyTable(b, model, twins, count)
	copyTable(b, model, tb.folder, count)
	timeBare := func(syncs bool) float64 {
		others := b.TempDir()
		copyTable(b, model, others, count)
		return lastNumber(b, fleet(b, nil, python, "bare", others, strconv.Itoa(count), strconv.FormatBool(syncs)))
	}
	loop := timeLoop(b, nil, twins, count)
	bare := timeBare(false)
	synced := timeBare(true)
	tb.up()
	took := tb.timeKeep("local", tb.folder, count)
	figure(fmt.Sprintf("%d small stale tables in a folder", count), fmt.Sprintf("%.1f s, %.2fx", took, took/loop),
		fmt.Sprintf("%.1f s, a loop over optimize", loop), "at most 2x")
	figure("the same", fmt.Sprintf("%.2fx", took/bare), fmt.Sprintf("%.1f s, a loop over optimize_indices", bare), "-")
	figure("the same", fmt.Sprintf("%.2fx", took/synced), fmt.Sprintf("%.1f s, that loop with local_fsync", synced), "-")
}

// BenchmarkStaleTablesOnS3 does the same on a server that takes 30 ms for each answer. The loop takes one table after
// the other, so it is timed on a sample.
func BenchmarkStaleTablesOnS3(b *testing.B) {
	count, s3 := scaled(b, 1000), programs.LaunchS3(b)
	sample, tb := min(count, max(10, count/20)), &table{t: b, folder: b.TempDir(), s3: s3}
	fleet(b, s3.Env(), python, "make", s3.Bucket+"/model.lance", "stale")
	model, ours := filepath.Join(s3.Folder, "model.lance"), filepath.Join(s3.Folder, "db")
	copyTable(b, model, filepath.Join(s3.Folder, "twins"), sample)
	copyTable(b, model, ours, count)
	far := newFarStore(b, s3.Endpoint, 30*time.Millisecond)
	s3.Endpoint = far.URL

	loop := timeLoop(b, s3.Env(), s3.Bucket+"/twins", sample) * float64(count) / float64(sample)
	theirs := far.requests(sample)
	tb.up()
	took := tb.timeKeep("lake", ours, count)
	figure(fmt.Sprintf("%d small stale tables on S3, 30 ms an answer", count), fmt.Sprintf("%.1f s, %.2fx", took, took/loop),
		fmt.Sprintf("%.0f s, a loop over optimize (timed on %d)", loop, sample), "at most 0.5x")
	figure("requests for each of these tables", far.requests(count), theirs, "-")
}

// BenchmarkRequestsToS3 counts the requests of run and reclaim for each table, beside those of the loop.
func BenchmarkRequestsToS3(b *testing.B) {
	count, s3 := scaled(b, 20), programs.LaunchS3(b)
	fleet(b, s3.Env(), python, "history", s3.Bucket+"/model.lance", "12")
	model, tables := filepath.Join(s3.Folder, "model.lance"), strconv.Itoa(count)
	counter := newFarStore(b, s3.Endpoint, 0)
	s3.Endpoint = counter.URL
	for _, command := range [][]string{{"run", "--keep-versions", "7d"}, {"reclaim", "--yes"}} {
		ours, twins := command[0], command[0]+"-twins"
		copyTable(b, model, filepath.Join(s3.Folder, ours), count)
		copyTable(b, model, filepath.Join(s3.Folder, twins), count)
		fleet(b, s3.Env(), lancedbPython(b), "loop", s3.Bucket+"/"+twins, tables, command[0])
		loop, theirs := counter.total(), counter.requests(count)
		args := append(command, s3.Bucket+"/"+ours, "--data", b.TempDir(), "--python", python)
		p := programs.Launch(b, command[0], s3.Env(), programs.Path(b, "lancemaster"), args...)
		if p.Wait(fleetPatience); p.ExitCode() != 0 {
			b.Fatalf("%v ended with exit code %d", args, p.ExitCode())
		}
		ratio := float64(counter.total()) / float64(loop)
		figure("requests to S3 for each table: "+command[0], fmt.Sprintf("%.2fx: %s", ratio, counter.requests(count)), theirs, "at most 1.25x")
		fleet(b, nil, python, "check", filepath.Join(s3.Folder, ours), tables, command[0], model)
	}
}

// BenchmarkIdleTables measures `up` and all its processes beside tables that need nothing, and another `up` without tables.
func BenchmarkIdleTables(b *testing.B) {
	const settle, window = 30 * time.Second, 120 // seconds: two polls of each table
	count, beside, alone := scaled(b, 300), &table{t: b, folder: b.TempDir()}, &table{t: b, folder: b.TempDir()}
	copyTable(b, newModel(b, "make", "healthy"), beside.folder, count)
	pids := []int{beside.up().Pid(), alone.up().Pid()}
	beside.keep("local")
	alone.keep("local")
	await.Moment(settle)
	seconds, before, peak := scaled(b, window), []usage{usageOf(b, pids[0]), usageOf(b, pids[1])}, make([]float64, len(pids))
	for range seconds {
		await.Moment(time.Second)
		for i, pid := range pids {
			peak[i] = max(peak[i], usageOf(b, pid).megabytes)
		}
	}
	cell := func(i int) string {
		return fmt.Sprintf("%.2f %% of a core, %.0f MB", 100*(usageOf(b, pids[i]).seconds-before[i].seconds)/float64(seconds), peak[i])
	}
	figure(fmt.Sprintf("up beside %d idle tables", count), cell(0), cell(1)+" without tables", "under 1 % and 100 MB")
}

func (tb *table) keep(catalog string) {
	tb.t.Helper()
	if code := tb.lancemaster("keep", catalog+"/**", "--keep-versions", "7d"); code != 0 {
		tb.t.Fatalf("keep ended with exit code %d", code)
	}
}

// timeKeep returns the seconds from `keep` until each table in a folder has a new version, which covers all its rows.
func (tb *table) timeKeep(catalog, folder string, count int) float64 {
	tb.t.Helper()
	versions := func(i int) int {
		found, _ := filepath.Glob(filepath.Join(folder, fmt.Sprintf("t%d.lance", i), "_versions", "*.manifest"))
		return len(found)
	}
	before, done, began := versions(0), 0, time.Now()
	tb.keep(catalog)
	programs.Eventually(tb.t, fleetPatience, func() string {
		for ; done < count; done++ {
			if versions(done) == before {
				return fmt.Sprintf("t%d is stale", done)
			}
		}
		return ""
	})
	took := time.Since(began).Seconds()
	fleet(tb.t, nil, python, "check", folder, strconv.Itoa(count))
	return took
}

func timeLoop(b *testing.B, env []string, uri string, count int) float64 {
	b.Helper()
	return lastNumber(b, fleet(b, env, lancedbPython(b), "loop", uri, strconv.Itoa(count)))
}

func lancedbPython(b *testing.B) string {
	b.Helper()
	lancedb := os.Getenv("LANCEMASTER_LANCEDB_PYTHON")
	if lancedb == "" {
		b.Fatal("LANCEMASTER_LANCEDB_PYTHON must name a Python with lancedb")
	}
	return lancedb
}

func lastNumber(b *testing.B, output string) float64 {
	b.Helper()
	lines := strings.Split(strings.TrimSpace(output), "\n")
	seconds, err := strconv.ParseFloat(lines[len(lines)-1], 64)
	if err != nil {
		b.Fatal(err)
	}
	return seconds
}

// fleet runs fleet.py, and returns its output.
func fleet(t testing.TB, env []string, python string, args ...string) string {
	t.Helper()
	p := programs.Launch(t, args[0], env, python, append([]string{script(t, "fleet.py")}, args...)...)
	if p.Wait(fleetPatience); p.ExitCode() != 0 {
		t.Fatalf("%v ended with exit code %d", args, p.ExitCode())
	}
	return p.Out()
}

// script returns the path of a file beside the tests.
func script(t testing.TB, name string) string {
	t.Helper()
	path, err := filepath.Abs(name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// copyTable makes the tables t0, t1 and so on. cp keeps the attributes in which the S3 server has its ETags.
func copyTable(b *testing.B, model, folder string, count int) {
	b.Helper()
	const script = `mkdir -p "$2" && for i in $(seq 0 $(($3 - 1))); do cp -a "$1" "$2/t$i.lance" || exit; done && sync`
	p := programs.Launch(b, "copy", nil, "sh", "-c", script, "sh", model, folder, strconv.Itoa(count))
	if p.Wait(fleetPatience); p.ExitCode() != 0 {
		b.Fatal("the tables were not copied")
	}
}

// usage is that of a process and its descendants.
type usage struct {
	seconds   float64 // of CPU, with that of descendants that have ended
	own       float64 // of those seconds, the process's own
	megabytes float64 // resident
}

func usageOf(t testing.TB, pid int) usage {
	t.Helper()
	u := statOf(pid)
	for _, child := range children(t, pid) {
		more := usageOf(t, child)
		u.seconds, u.megabytes = u.seconds+more.seconds, u.megabytes+more.megabytes
	}
	return u
}

// statOf leaves out the descendants that still run.
func statOf(pid int) (u usage) {
	const ticks = 100 // in a second, on every Linux
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return u // it has just ended
	}
	_, rest, _ := strings.Cut(string(text), ") ")
	field := func(number int) float64 { // as proc(5) counts them
		value, _ := strconv.ParseFloat(strings.Fields(rest)[number-3], 64)
		return value
	}
	u.own = (field(14) + field(15)) / ticks
	u.seconds = u.own + (field(16)+field(17))/ticks
	u.megabytes = field(24) * float64(os.Getpagesize()) / 1e6
	return u
}

// scaled shrinks an amount of work by LANCEMASTER_BENCH_SCALE.
func scaled(b *testing.B, n int) int {
	b.Helper()
	text := cmp.Or(os.Getenv("LANCEMASTER_BENCH_SCALE"), "1")
	scale, err := strconv.ParseFloat(text, 64)
	if err != nil || scale <= 0 {
		b.Fatalf("LANCEMASTER_BENCH_SCALE=%s is no positive number", text)
	}
	return int(math.Ceil(float64(n) * scale))
}

func figure(work, measured, baseline, goal string) {
	fmt.Printf("figure:\t%s\t%s\t%s\t%s\n", work, measured, baseline, goal)
}
