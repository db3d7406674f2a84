package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// lake is a folder with copies of a fixture.
func lake(t *testing.T, fixture string, names ...string) string {
	t.Helper()
	root := t.TempDir()
	for _, name := range names {
		copyWhole(t, fixture, filepath.Join(root, name))
	}
	return root
}

// copyWhole copies a fixture. Some are only a manifest, and get stand-ins for their other files.
func copyWhole(t testing.TB, fixture, to string) {
	t.Helper()
	err := os.CopyFS(to, os.DirFS("../../testdata/lance/"+fixture))
	for err == nil {
		var loss inspect.Loss
		if loss, err = new(inspect.Reader).Missing(t.Context(), "file://"+to, nil); err == nil && loss.Example == "" {
			return
		}
		file := filepath.Join(to, loss.Example)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o644), os.Truncate(file, 1<<20))
	}
	t.Fatal(err)
}

func runScan(t testing.TB, errs *screen, args ...string) (status int, out string) {
	t.Helper()
	return runScanAt(t, time.Now, errs, args...)
}

func runScanAt(t testing.TB, now func() time.Time, errs *screen, args ...string) (status int, out string) {
	t.Helper()
	var stdout bytes.Buffer
	a := newCLI(Streams{In: strings.NewReader(""), Out: &stdout, Err: errs}, nil)
	a.Now = now
	return a.run(t.Context(), append([]string{"scan"}, args...)), stdout.String()
}

// Tables that cannot be read are told at the end, and the others are shown all the same.
func TestScanGoesOn(t *testing.T) {
	var names []string
	for i := range output.Many + 5 {
		names = append(names, fmt.Sprintf("db/t%02d.lance", i))
	}
	root := lake(t, "untrained.lance", names...)
	for i := range output.Many + 2 {
		ok(t, os.MkdirAll(fmt.Sprintf("%s/broken%02d.lance", root, i), 0o755))
	}
	errs := &screen{columns: 80}
	status, out := runScan(t, errs, root)
	if status != exit.Failed || strings.Count(out, "covers nothing") != output.Many || !strings.Contains(out, "25 tables read, 25 need maintenance\n5 of them are not shown") {
		t.Errorf("exit %d\n%s", status, out)
	}
	progress, told, _ := strings.Cut(errs.String(), "\r\x1b[J")
	if !strings.HasPrefix(progress, "1 table read, 1 needs maintenance") {
		t.Errorf("progress: %q", progress)
	}
	if strings.Count(told, "lancemaster repair") != output.Many || !strings.Contains(told, "2 more failed") {
		t.Errorf("failures: %s", told)
	}
	errs = &screen{}
	if _, out := runScan(t, errs, root, "-o", "wide"); strings.Count(out, "covers nothing") != len(names) || strings.Contains(errs.String(), "\r") {
		t.Errorf("wide: %s\n%q", out, errs)
	}
}

// slowLake is an S3 server of tables that are all the same, and takes its time for each answer.
func slowLake(t testing.TB, tables int, delay time.Duration) (folder string, requests *atomic.Int64) {
	folder, requests = filepath.Join(t.TempDir(), "t.lance"), new(atomic.Int64)
	copyWhole(t, "behind.lance", folder)
	const name = "_versions/18446744073709551608.manifest"
	manifest, err := os.ReadFile("../../testdata/lance/behind.lance/" + name)
	if err != nil {
		t.Fatal(err)
	}
	files := sync.OnceValue(func() (list []string) { // at the first request, so that a test can remove some
		_ = fs.WalkDir(os.DirFS(folder), ".", func(name string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				info, _ := e.Info()
				list = append(list, fmt.Sprintf("%s</Key><Size>%d</Size>", name, info.Size()))
			}
			return err
		})
		return list
	})
	const page = 1000
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		await.Moment(delay)
		requests.Add(1)
		query := r.URL.Query()
		switch prefix := query.Get("prefix"); {
		case !query.Has("list-type"):
			w.Header().Set("ETag", `"1"`)
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(manifest))
		case prefix != "":
			table, sub, _ := strings.Cut(prefix, "/")
			fmt.Fprint(w, "<ListBucketResult>")
			for _, f := range files() {
				if strings.HasPrefix(f, sub) && strings.HasSuffix(table, ".lance") {
					fmt.Fprintf(w, "<Contents><Key>%s/%s</Contents>", table, f) //nolint:gosec // no browser reads it
				}
			}
			fmt.Fprint(w, "</ListBucketResult>")
		default:
			from, _ := strconv.Atoi(query.Get("continuation-token")) // none: 0
			fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>%d</NextContinuationToken>", from+page < tables, from+page)
			for i := from; i < min(from+page, tables); i++ {
				fmt.Fprintf(w, "<CommonPrefixes><Prefix>t%d.lance/</Prefix></CommonPrefixes>", i)
			}
			fmt.Fprint(w, "</ListBucketResult>")
		}
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": server.URL, "AWS_ACCESS_KEY_ID": "ann", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "eu-west-1",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		t.Setenv(name, value)
	}
	return folder, requests
}

func TestScanS3(t *testing.T) {
	long.Test(t)
	slowLake(t, 1100, 0)
	status, out := runScan(t, &screen{}, "s3://lake")
	if status != exit.NeedsAttention || !strings.Contains(out, "  next: lancemaster table compact s3://lake/t0.lance\n") || !strings.Contains(out, "1100 tables read, 1100 need maintenance") {
		t.Errorf("exit %d\n%s", status, out)
	}
}

func TestScanFindsMissingFiles(t *testing.T) {
	for sub, want := range map[string]string{"data": "62 files are missing", "_deletions": `the file "_deletions/`, "_indices": "files of index "} {
		folder, requests := slowLake(t, 1, 0)
		ok(t, os.RemoveAll(filepath.Join(folder, sub)))
		for _, address := range []string{folder, "s3://lake"} {
			status, out := runScan(t, &screen{}, address)
			if status != exit.NeedsAttention || !strings.Contains(out, want) || strings.Contains(out, "table compact") {
				t.Errorf("without %s: exit %d\n%s", sub, status, out)
			}
		}
		// The bucket, the manifest three times, and three folders.
		if n := requests.Load(); n > 1+3*2+3 {
			t.Errorf("without %s it took %d requests", sub, n)
		}
	}
}

// The memory includes that of the server.
func BenchmarkScan(b *testing.B) {
	slowLake(b, 10_000, 30*time.Millisecond)
	for b.Loop() {
		if status, out := runScan(b, &screen{}, "s3://lake"); status != exit.NeedsAttention || !strings.Contains(out, "10000 tables read") {
			b.Fatalf("exit %d\n%s", status, out)
		}
	}
	var used runtime.MemStats
	runtime.ReadMemStats(&used)
	b.ReportMetric(float64(used.Sys)/1e6, "MB")
}

func TestScanListing(t *testing.T) {
	root := lake(t, "typed.lance", "it's.lance")
	unused, err := os.Create(root + "/it's.lance/data/unused.lance")
	ok(t, err)
	ok(t, unused.Truncate(3_100_000_000))
	ok(t, unused.Close())
	status, out := runScan(t, &screen{}, root, "--listing")
	if status != exit.OK || !strings.Contains(out, "note: cleanup would free up to 3.1 GB") || !strings.Contains(out, "lancemaster run "+root+" --keep-versions 7d") {
		t.Errorf("exit %d\n%s", status, out)
	}
	status, out = runScan(t, &screen{}, root, "--listing", "-o", "wide")
	if status != exit.OK || !strings.Contains(out, "  up to 3.1 GB can be freed\n  next: lancemaster table cleanup '"+root+`/it'\''s.lance'`) {
		t.Errorf("exit %d\n%s", status, out)
	}
	status, out = runScan(t, &screen{}, root, "--listing", "-o", "json")
	var answer flow.ScanResult
	ok(t, json.Unmarshal([]byte(out), &answer))
	if status != exit.OK || len(answer.Tables) != 1 || answer.Tables[0].Rows != 256 || answer.Tables[0].StoredBytes < 3_100_000_000 {
		t.Errorf("exit %d, %+v", status, answer)
	}
	status, out = runScan(t, &screen{}, root)
	if status != exit.OK || !strings.Contains(out, "3.1 GB in uncommitted files") || !strings.Contains(out, "lancemaster reclaim "+root) {
		t.Errorf("without a listing: exit %d\n%s", status, out)
	}
	nextMonth := func() time.Time { return time.Now().AddDate(0, 1, 0) }
	if _, out = runScanAt(t, nextMonth, &screen{}, root); !strings.Contains(out, "3.1 GB in orphaned files\n  to free about 3.1 GB now") {
		t.Errorf("of an old file:\n%s", out)
	}
}

func TestScanAdvisesNothingThatWasRefused(t *testing.T) {
	t.Parallel()
	l := tableFolder{t, filepath.Join(t.TempDir(), "lake")}
	copyWhole(t, "behind.lance", l.at("behind.lance"))
	link := l.at("../link")
	if err := os.Symlink(l.dir, link); err != nil {
		t.Fatal(err)
	}
	const compact = "lancemaster table compact "
	if said := l.says(exit.NeedsAttention, "scan", l.dir); !strings.Contains(said, compact) {
		t.Errorf("without a journal: %s", said)
	}

	l.says(exit.NeedsAttention, "run", l.dir, "--oldest-reader", "lancedb-0.15.0", "--hours", closedHours())

	for _, dir := range []string{l.dir, link} {
		if said := l.says(exit.NeedsAttention, "scan", dir); strings.Contains(said, compact) || !strings.Contains(said, "[READER_TOO_OLD]") {
			t.Errorf("the scan of %s says: %s", dir, said)
		}
	}
}

func TestScanAdvisesNoRunAboveAJournal(t *testing.T) {
	t.Parallel()
	l := tableFolder{t, filepath.Join(t.TempDir(), "lake")}
	copyWhole(t, "behind.lance", l.at("sub/behind.lance"))
	l.says(exit.OK, "run", l.at("sub"), "--hours", closedHours())

	said := l.says(exit.NeedsAttention, "scan", l.dir)

	if strings.Contains(said, "lancemaster run") || !strings.Contains(said, "lancemaster scan "+l.at("sub")) {
		t.Errorf("the scan says: %s", said)
	}
}
