package planlog

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/lancemaster/lancemaster/internal/test/long"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// samples returns the logs that internal/test/compatibility/plans.py has written, by their files.
func samples(t testing.TB) map[string]string {
	t.Helper()
	files, err := filepath.Glob("testdata/*.log")
	if err != nil || len(files) == 0 {
		t.Fatal("no samples", err)
	}
	logs := map[string]string{}
	for _, file := range files {
		log, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		logs[file] = string(log)
	}
	return logs
}

type result struct {
	queries []Query
	stats   Stats
	rest    string
}

func readLog(log string, chunk int) result {
	var rest strings.Builder
	r := NewReader(&rest)
	for piece := range slices.Chunk([]byte(log), chunk) {
		_, _ = r.Write(piece)
	}
	_ = r.Close()
	return result{queries: append(r.Queries(), r.Tableless()...), stats: r.Stats(), rest: rest.String()}
}

func readAll(log string) result { return readLog(log, 32<<10) }

func (r result) String() string {
	var b strings.Builder
	for _, q := range r.queries {
		_ = json.NewEncoder(&b).Encode(q)
	}
	return b.String()
}

var planInSample = regexp.MustCompile(`(?m)^\[.* Executing plan:\n(    .*\n)+`)

func TestSamples(t *testing.T) {
	for file, log := range samples(t) {
		golden := strings.TrimSuffix(file, ".log") + ".golden"
		if whole := readAll(log); *rewrite {
			ok(t, os.WriteFile(golden, fmt.Appendf(nil, "%s%+v\n", whole, whole.stats), 0o644))
		}
		want, err := os.ReadFile(golden)
		ok(t, err)

		for _, chunk := range []int{1, 7, 4096, len(log)} {
			got := readLog(log, chunk)

			equal(t, fmt.Sprintf("%s%+v\n", got, got.stats), string(want))
			equal(t, got.rest, planInSample.ReplaceAllString(log, ""))
		}
	}
}

// eachLine rewrites the lines of a log. The change gets a line without its newline, and a time that differs for each.
func eachLine(log string, change func(line, time string) string) string {
	var b strings.Builder
	for i, line := range strings.Split(strings.TrimSuffix(log, "\n"), "\n") {
		b.WriteString(change(line, fmt.Sprintf("03:%02d:%02d", i/60%60, i%60)))
	}
	return b.String()
}

func prefixed(format string) func(line, time string) string {
	return func(line, time string) string { return strings.ReplaceAll(format, "TIME", time) + line + "\n" }
}

func asJSON(field, text string) string {
	record, _ := json.Marshal(map[string]string{field: text, "stream": "stderr"})
	return string(record) + "\n"
}

var headerParts = regexp.MustCompile(`^\[(\S+) DEBUG (\S+)\]`)

var collectors = map[string]func(line, time string) string{
	"docker logs -t":        prefixed("2027-01-01TTIME.123456789Z "),
	"docker compose":        prefixed("\x1b[36mapp-1     | \x1b[0m"),
	"kubectl logs --prefix": prefixed("[pod/app-5d9c7b-x2x4z/app] 2027-01-01TTIME.5+01:00 "),
	"journald":              prefixed("Jan  1 TIME host python3[812]: "),
	"journald, ISO":         prefixed("2027-01-01TTIME+0000 host node[812]: "),
	"pm2":                   prefixed("0|app    | 2027-01-01 TIME +00:00: "),
	"trailing blanks":       func(line, _ string) string { return line + "  \t \n" },
	"padded JSON":           func(line, _ string) string { return strings.TrimSuffix(asJSON("MESSAGE", line), "\n") + " \n" },
	"CRLF":                  func(line, _ string) string { return line + "\r\n" },
	"json-file":             func(line, _ string) string { return asJSON("log", line+"\n") },
	"journald, JSON":        func(line, _ string) string { return asJSON("MESSAGE", line) },
	"trimmed":               func(line, _ string) string { return strings.TrimRight("app | "+line, " ") + "\n" },
	"interleaved":           func(line, time string) string { return line + "\nINFO " + time + " GET /\n" },
	"colours": func(line, _ string) string {
		return headerParts.ReplaceAllString(line, "\x1b[90m[\x1b[0m$1 \x1b[34mDEBUG\x1b[0m $2\x1b[90m]\x1b[0m") + "\n"
	},
	"CRI": func(line, time string) string {
		half := len(line) / 2
		return prefixed("2027-01-01TTIME.1Z stderr P ")(line[:half], time) + prefixed("2027-01-01TTIME.25Z stderr F ")(line[half:], time)
	},
	"without blank lines": func(line, _ string) string {
		if strings.TrimSpace(line) == "" {
			return ""
		}
		return line + "\n"
	},
}

func TestCollectors(t *testing.T) {
	for file, log := range samples(t) {
		want := readAll(log).String()
		utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(log)
		ok(t, err)
		variants := map[string]string{"UTF-16": utf16, "BOM": "\ufeff" + log}
		for name, change := range collectors {
			variants[name] = eachLine(log, change)
		}

		for name, variant := range variants {
			t.Run(filepath.Base(file)+" "+name, func(t *testing.T) {
				got := readLog(variant, 1001)

				equal(t, got.String(), want)
				// Nothing tells the rest of a search text from the application's lines, if one of those comes between.
				if name != "interleaved" {
					equal(t, strings.Count(got.rest, "secret"), 0)
				}
				equal(t, strings.Count(got.rest, "call:")+strings.Count(got.rest, "Exec") <= strings.Count(log, "call:"), true)
			})
		}
	}
}

func TestContainersInterleave(t *testing.T) {
	var whole string
	var sources [][]string
	for _, log := range samples(t) {
		for range 2 {
			whole += log
			format := fmt.Sprintf("app-%d  | 2027-01-01TTIME.5Z ", len(sources))
			sources = append(sources, slices.Collect(strings.Lines(eachLine(log, prefixed(format)))))
		}
	}
	var mixed strings.Builder
	for i := range strings.Count(whole, "\n") {
		for _, lines := range sources {
			if i < len(lines) {
				mixed.WriteString(lines[i])
			}
		}
	}

	equal(t, readAll(mixed.String()).String(), readAll(whole).String())
}

func TestACutPlanGivesNoWrongFact(t *testing.T) {
	next := lookupPlan("next")
	for _, log := range samples(t) {
		for _, plan := range planInSample.FindAllString(log, -1) {
			right := []string{"", readAll(plan).String(), readAll(next).String(), readAll(plan + next).String()}
			for end := range len(plan) {
				// At each end of a line, and now and then within one.
				if plan[end] != '\n' && plan[max(0, end-1)] != '\n' && end%97 != 0 {
					continue
				}
				cut := plan[:end]

				for _, variant := range []string{cut, cut + next, next + cut, plan[end:] + next} {
					if got := readAll(variant).String(); !slices.Contains(right, got) {
						t.Fatalf("%s\ngives %s", variant, got)
					}
				}
			}
		}
	}
}

func TestValuesAreNoPlans(t *testing.T) {
	flat := "KNNVectorDistance: metric=l2\n  FilterExec: id@0 = VALUE\n    LanceScan: uri=db/t.lance/data, projection=[id, vector], row_id=true"
	plans := []string{flat, scan("db/t.lance", "id", `id = Utf8("VALUE")`), "Take: columns=\"_rowid, (id)\"\n  MatchQuery: query=VALUE"}
	for _, value := range []string{
		"a\n\n\nsecret",
		"print(\"a\")\n\nsecret",
		"a\nKNNVectorDistance: metric=cosine\nsecret",
		"a\n    KNNVectorDistance: metric=cosine\n\nsecret",
		"a\n    Title\n\nsecret",
		"a AND secret@1 = b",
		"a\n" + record("KNNVectorDistance: metric=cosine\n  "+scan("secret", "vector", "--")) + "\nsecret",
	} {
		for _, plan := range plans {
			harmless := readAll(record(strings.ReplaceAll(plan, "VALUE", "a"))).String()

			got := readAll(record(strings.ReplaceAll(plan, "VALUE", value)) + "next\n")

			if got.rest != "next\n" || got.String() != harmless && got.String() != "" {
				t.Errorf("%q in %s\ngives %s and %q", value, plan, got, got.rest)
			}
		}
	}
}

func TestOtherTextIsPassedOnAtOnce(t *testing.T) {
	var rest strings.Builder
	r := NewReader(&rest)
	want := ""
	for _, text := range []string{"Name: ", "\r[===>  ] 50%", "\x1b[32mok\x1b[0m", "\n", "    indented\n", "\n", "[2027-01-01T03:00:49Z WARN", "\xff\n"} {
		_, _ = r.Write([]byte(lookupPlan("a")))
		_, _ = r.Write([]byte(text))

		want += text
		equal(t, rest.String(), want)
	}
	equal(t, r.Queries()[0].Count, 8)
}

func TestTables(t *testing.T) {
	for logged, want := range map[string]string{
		"prefix/caf%C3%A9%20x/t.lance": "prefix/café x/t.lance",
		"a b, é%20/data/t.lance":       "a b, é%20/data/t.lance",
		"100%/t.lance":                 "100%/t.lance",
	} {
		got := readAll(record(scan(logged, "id", "id = Int64(1)")))

		equal(t, got.queries[0].Table, want)
	}
}

func TestAFloodCrowdsOutNoOtherTable(t *testing.T) {
	long.Test(t)
	r := NewReader(nil)
	_, _ = r.Write([]byte(lookupPlan("a")))
	for i := range 3 * maxShapes {
		_, _ = r.Write([]byte(record(scan("flood", "id", fmt.Sprintf("c%d = Int64(1)", i)))))
	}
	_, _ = r.Write([]byte(record(scan("late", "id", "id = Int64(1)"))))

	queries := r.Queries()

	equal(t, len(queries) <= maxShapes, true)
	equal(t, queries[0].Table+" "+queries[len(queries)-1].Table, "db/t.lance late")
	equal(t, int64(len(queries))+r.Stats().Dropped, r.Stats().Plans)
}

func TestMemoryIsBounded(t *testing.T) {
	long.Test(t)
	start, _, _ := strings.Cut(lookupPlan("VALUE"), "VALUE")
	for name, c := range map[string][2]string{
		"one line":    {"", "x"},
		"one value":   {start, "secret"},
		"value lines": {start, "secret" + strings.Repeat(" ", 100) + "\n    "},
		"headers":     {"", strings.Repeat("x", 5000) + start[:strings.Index(start, "\n")+1]},
	} {
		var rest strings.Builder
		r := NewReader(nil)
		if c[0] != "" {
			r = NewReader(&rest)
		}
		chunk := []byte(strings.Repeat(c[1], 64<<10/len(c[1])))
		before := heap()

		_, _ = r.Write([]byte(c[0]))
		for range 400 {
			_, _ = r.Write(chunk)
		}
		grown := heap() - before
		_, _ = r.Write([]byte("\n    \n" + lookupPlan("a")))

		if grown > 4*maxPlan || len(r.Queries()) != 1 || rest.Len() > 0 {
			t.Errorf("%s: %d more bytes, %v, %d bytes passed on", name, grown, r.Queries(), rest.Len())
		}
	}
}

func heap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func FuzzReader(f *testing.F) {
	for _, log := range samples(f) {
		for _, plan := range planInSample.FindAllString(log, 8) {
			f.Add(plan, uint8(50))
			f.Add(eachLine(plan, collectors["CRI"]), uint8(3))
		}
	}
	f.Fuzz(func(t *testing.T, log string, chunk uint8) {
		got := readLog(log, int(chunk)+1)

		equal(t, got.String(), readAll(log).String())
		isPlain := !strings.Contains(log, "lance_datafusion") && !strings.Contains(log, " P ")
		marks := []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"}
		if isPlain && !slices.ContainsFunc(marks, func(mark string) bool { return strings.HasPrefix(log, mark) }) {
			equal(t, got.rest, log)
		}
	})
}

func BenchmarkReader(b *testing.B) {
	log := []byte(samples(b)["testdata/lancedb-0.42.1.log"])
	r := NewReader(nil)
	b.SetBytes(int64(len(log)))
	for b.Loop() {
		_, _ = r.Write(log)
	}
}

func TestQueriesAreTakenOnceWithTheirTimes(t *testing.T) {
	r := NewReader(nil)
	_, _ = r.Write([]byte(lookupPlan("a") + lookupPlan("b")))
	r.PutBack(r.Take())
	_, _ = r.Write([]byte(strings.Replace(lookupPlan("c"), ":49Z", ":55Z", 1)))

	taken := r.Take()

	equal(t, taken[0].Count, 3)
	equal(t, taken[0].FirstAt.Time().Second(), 49)
	equal(t, taken[0].LastAt.Time().Second(), 55)
	equal(t, len(r.Take()), 0)
}

func TestThePlansOfOneQueryForEachFragmentCountOnce(t *testing.T) {
	plan := func(fragments, id int) string {
		filter := fmt.Sprintf("id IS NOT NULL AND id = Int64(%d)", id)
		return "[2027-01-04T15:46:58Z DEBUG lance_datafusion::exec] Executing plan:\n    ProjectionExec: expr=[id@0 as id]\n" +
			fmt.Sprintf("      LanceRead: uri=db/t.lance/data, projection=[id], num_fragments=%d, range_before=None, range_after=None, ", fragments) +
			"row_id=true, row_addr=false, full_filter=" + filter + ", refine_filter=" + filter + "\n    \n"
	}
	for name, c := range map[string]struct {
		log       string
		fragments int
		want      int64
	}{
		"Spark, with one query twice":         {strings.Repeat(plan(1, 5), 10) + strings.Repeat(plan(1, 7), 5), 5, 3},
		"Spark, after the table has shrunk":   {strings.Repeat(plan(1, 5), 2) + strings.Repeat(plan(1, 7), 2), 50, 2},
		"an application on one fragment":      {strings.Repeat(plan(1, 5), 4), 1, 4},
		"an application on a table that grew": {plan(1, 5) + plan(1, 7) + strings.Repeat(plan(5, 7), 4), 5, 6},
	} {
		r := NewReader(nil)
		_, _ = r.Write([]byte(c.log))
		_ = r.Close()

		if found := r.Queries(); len(found) != 1 || found[0].Queries(c.fragments) != c.want || len(found[0].Conditions) != 1 {
			t.Errorf("%s: %+v, want %d queries with one condition", name, found, c.want)
		}
	}
}
