package web_test

import (
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// lake has tables t0, t1, and so on, of which there is only the manifest. Every third is behind.
func lake(t testing.TB, tables int) string {
	t.Helper()
	root := t.TempDir()
	var manifests [2][]byte
	for i, name := range []string{"behind.lance/_versions/18446744073709551608.manifest", "typed.lance/_versions/18446744073709551614.manifest"} {
		var err error
		if manifests[i], err = os.ReadFile("../../testdata/lance/" + name); err != nil {
			t.Fatal(err)
		}
	}
	for n := range tables {
		kind := min(n%3, 1)
		write(t, fmt.Sprintf("%s/t%d.lance/_versions/%s.manifest", root, n, []string{"18446744073709551608", "18446744073709551614"}[kind]), manifests[kind])
	}
	return root
}

func write(t testing.TB, path string, content []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

func (b *browser) listed() (names []string) {
	for _, m := range regexp.MustCompile(`<td class="full"><a href="/tables/lake/([^"]+)"`).FindAllStringSubmatch(b.page, -1) {
		names = append(names, m[1])
	}
	return names
}

func TestFindingTables(t *testing.T) {
	root := lake(t, 120)
	write(t, root+"/t_broken.lance/_versions/18446744073709551614.manifest", []byte("this is no manifest of Lance"))
	if err := os.Rename(root+"/t119.lance", root+"/other119.lance"); err != nil {
		t.Fatal(err)
	}
	b := openAt(t, authz.RoleAdmin, root)
	b.see("/tables", 200, "No table has a rule", "lake/other119", "1 to 50 of 121")
	b.put(rule.Rule{Tables: "lake/t*"})
	b.awaitRead("t_broken")

	b.see("/", 200, "Needs attention", `href="/tables/lake/t_broken"`)
	b.see("/tables/lake/t_broken", 200, "<h1>lake/t_broken", "needs attention", "manifest")
	b.see("/tables?sort=wrong&condition=wrong&offset=-1", 200, "1 to 50 of 120")
	if first := b.listed()[0]; first != "t_broken" {
		t.Errorf("the worst table is %s", first)
	}

	// Links keep the search and the order, and the pages have each table once.
	b.see("/?search=T", 200)
	b.see(b.find(`href="([^"]+)">Unindexed`), 200, `aria-sort="descending"`)
	all := b.listed()
	for range 2 {
		b.see(b.find(`href="([^"]+)" rel="next"`), 200, `name="search" value="T"`)
		all = append(all, b.listed()...)
	}
	for i, name := range all[:40] {
		var n int
		if _, err := fmt.Sscanf(name, "t%d", &n); err != nil || n%3 != 0 {
			t.Errorf("%s is number %d by unindexed rows", name, i)
		}
	}
	if slices.Sort(all); len(slices.Compact(all)) != 120 {
		t.Errorf("the pages have %v", all)
	}

	for query, want := range map[string][]string{
		"condition=attention": {"t_broken"}, "condition=no_rule": {"other119"}, "search=19": {"t19", "other119"}, "search=her": {"other119"}, "offset=500": nil,
	} {
		if b.see("/tables?"+query, 200); !slices.Equal(b.listed(), want) {
			t.Errorf("%s lists %v, not %v", query, b.listed(), want)
		}
	}
}

func TestChartsOfATable(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.see("/tables/lake/indexed", 200, "No vector index was measured yet", `aria-label="Check Vec_IvfPq"`)
	check := url.Values{"table": {"lake/indexed"}, "index": {"Vec_IvfPq"}, "back": {"/tables/lake/indexed"}}
	for id, recall := range []float64{0.9, 0.7} {
		b.send("/do/check", check, 200, "<h1>lake/indexed", ">checking<")
		b.see(fmt.Sprint("/jobs/", id+1), 200)
		b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Measurements: []job.Measurement{{
			Index: "Vec_IvfPq", Column: "vec", Queries: 100, Recall: &recall, QueryMillis: 2, ScanMillis: 40,
			Rows: 256, Bytes: 41e6, ColdBytes: 60e6, FetchesRows: true, FilteredRecall: new(0.58),
			Options: []job.QueryOptions{{RefineFactor: 5, Recall: 0.99, QueryMillis: 8}, {RefineFactor: 2, Recall: 0.95, QueryMillis: 4}, {Nprobes: 50, Recall: 0.8, QueryMillis: 6}},
		}}})
	}
	b.see("/", 200, "Our query without it", "40.0 ms", "2.0 ms", "41 MB", "60 MB", "recall under the worst filter")
	b.see("/tables/lake/indexed", 200, "Search quality of Vec_IvfPq", "<td>job 2: check</td>",
		"a scan takes 40.0 ms; the index adds 41 MB; a cold query reads 60 MB", "0.580 under the worst filter", "Vec_IvfPq, filtered")
	var got []string
	for _, m := range regexp.MustCompile(`data-chart="([^"]+)"`).FindAllStringSubmatch(b.page, -1) {
		var c struct {
			X, Y   string
			Marks  []struct{}
			Series []struct{ Points []struct{ Y float64 } }
		}
		if err := json.Unmarshal([]byte(html.UnescapeString(m[1])), &c); err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s by %s, %d jobs", c.Y, c.X, len(c.Marks)))
		if c.Y == "recall" {
			got = append(got, fmt.Sprint(c.Series[0].Points))
		}
	}
	want := []string{"recall by time, 2 jobs", "[{0.9} {0.7}]", "rows by time, 2 jobs", "bytes by time, 2 jobs", "recall by ms, 0 jobs", "[{0.7} {0.95} {0.99}]"}
	if !slices.Equal(got, want) {
		t.Errorf("the charts are %q, not %q", got, want)
	}
}

func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails for no argument given here
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// BenchmarkPages times whole requests, while the leader goes on polling. The clock stands, so no answer is reused.
func BenchmarkPages(t *testing.B) {
	const tables = 100_000
	b := openAt(t, authz.RoleAdmin, lake(t, tables))
	b.master.Must(t, job.ChangeSettings{Header: b.header(), Values: []settings.Value{{Name: "upkeep.requests_per_second", Value: "10000"}}})
	b.put(rule.Rule{Tables: "lake/**"})
	b.master.Config.Upkeep.Applied(job.Change{Rules: []job.RuleChange{{}}})
	if !await.Poll(2*time.Second, 10*time.Minute, func() bool { // seldom, as a list holds up the reading
		b.master.Pass(time.Second)
		l := b.master.Config.Upkeep.Overview().List(report.Query{Sort: "rows", Limit: 1})
		return l.Summary.Tables == tables && l.Tables[0].LookedAt != 0
	}) {
		t.Fatal("the tables were not read")
	}
	for _, page := range [][2]string{
		{"home", "/"}, {"worst", "/tables"}, {"search", "/tables?search=T4711"}, {"filter", "/tables?condition=healthy"},
		{"sorted", "/tables?sort=size&descending=true"}, {"last", "/tables?sort=name&offset=99950"}, {"rules", "/rules"},
	} {
		t.Run(page[0], func(t *testing.B) {
			began := cpuTime()
			for t.Loop() {
				b.see(page[1], 200)
			}
			t.ReportMetric((cpuTime()-began).Seconds()*1000/float64(t.N), "cpu-ms/op")
			t.ReportMetric(float64(len(b.page))/1000, "kB/page")
		})
	}
}
