//go:build real && linux

package real

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// watchedBucket has tables in S3. lancemaster reaches them through a proxy, and the application directly.
type watchedBucket struct {
	disk
	s3 *programs.S3
	db string
}

// newWatchedBucket shows each request of lancemaster to a function, with the keys that it names. That may deny it.
func newWatchedBucket(t *testing.T, allows func(deletes bool, keys string) bool) watchedBucket {
	t.Helper()
	s3 := programs.LaunchS3(t)
	target, err := url.Parse(s3.Endpoint)
	must(t, err)
	proxy := &httputil.ReverseProxy{ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // it is signed
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		keys, inBulk := r.URL.Path+r.URL.Query().Get("prefix"), r.URL.Query().Has("delete")
		if inBulk {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			keys = string(body)
		}
		if !allows(inBulk || r.Method == http.MethodDelete, keys) {
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>", http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	env := []string{"XDG_STATE_HOME=" + t.TempDir()}
	for _, variable := range s3.Env() {
		env = append(env, strings.ReplaceAll(variable, s3.Endpoint, server.URL))
	}
	return watchedBucket{disk{t, env}, s3, s3.Bucket + "/db"}
}

// application runs Python, in which ds(name) opens a table.
func (b watchedBucket) application(code string) string {
	b.t.Helper()
	const preamble = "import lance, pyarrow as pa, sys\ndb = sys.argv[1]\nds = lambda name, *v: lance.dataset(f'{db}/{name}.lance', *v)\n"
	r := programs.Run(b.t, b.s3.Env(), python, "-c", preamble+code, b.db)
	if r.Code != 0 {
		b.t.Errorf("%s: %s", code, r)
	}
	return strings.TrimSpace(r.Stdout)
}

// overwrite makes the tables t0, t1 and so on. Version n has n rows, in a file of its own.
func (b watchedBucket) overwrite(tables, versions int) {
	b.application(fmt.Sprintf(`
for t in range(%d):
    for n in range(%d): lance.write_dataset(pa.table({"id": range(n + 1)}), f"{db}/t{t}.lance", mode="overwrite")`, tables, versions))
}

func (b watchedBucket) wantOutput(code, want string) {
	b.t.Helper()
	if got := b.application(code); got != want {
		b.t.Errorf("%s prints %s, want %s", code, got, want)
	}
}

func isDataFile(keys string) bool {
	_, name, found := strings.Cut(keys, "/data/")
	return found && strings.Contains(name, ".lance")
}

func isOfVersion(keys, table string) bool {
	return strings.Contains(keys, "/"+table+".lance/_versions/1") || strings.Contains(keys, "/"+table+".lance/") && isDataFile(keys)
}

func TestRootsThatLandBeforeTheFirstDelete(t *testing.T) {
	t.Parallel()
	var b watchedBucket
	var once sync.Once
	b = newWatchedBucket(t, func(deletes bool, keys string) bool {
		if deletes && isOfVersion(keys, "t0") {
			once.Do(func() {
				b.application(`t = ds("t0"); t.tags.create("a", 1); t.create_branch("b", 2); t.shallow_clone(f"{db}/c.lance", 3); ds("t0", 4).restore()`)
			})
		}
		return true
	})
	b.overwrite(1, 6)

	b.says(0, "less than planned", "reclaim", b.db, "--yes")

	b.wantOutput(`print([len(d.to_table()) for d in (ds("t0", "a"), ds("t0").checkout_version(("b", None)), ds("c"), ds("t0"))])`, "[1, 2, 3, 4]")
}

func TestADeniedDeleteLeavesNoVersionWithoutItsFiles(t *testing.T) {
	t.Parallel()
	var denied atomic.Bool
	b := newWatchedBucket(t, func(deletes bool, keys string) bool { return !deletes || !isDataFile(keys) || denied.Swap(true) })
	b.overwrite(1, 4)

	b.says(3, "1 file could not be deleted", "reclaim", b.db, "--yes")
	b.wantOutput(`print([len(ds("t0", v["version"]).to_table()) for v in ds("t0").versions()])`, "[4]")

	b.says(0, "Freed", "reclaim", b.db, "--yes")
	b.wantOutput(`print(sum("data/" in p or "retired" in p for p in ds("t0").all_files().read_all()["path"].to_pylist()))`, "1")
}

// A search is the only thing that lists the folder idle. The clone comes after the first one.
func TestManyCleanupsShareASearchForClones(t *testing.T) {
	const tables, mostSearches = 24, 4
	commands := map[string][]string{"reclaim": {"--yes"}, "run": {"--keep-versions", "1s", "--fresh-handles", "--never", "verify"}}
	for command, flags := range commands {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			var b watchedBucket
			var once sync.Once
			var retired atomic.Bool
			var searches atomic.Int64
			b = newWatchedBucket(t, func(deletes bool, keys string) bool {
				if deletes && isOfVersion(keys, "t7") {
					once.Do(func() { b.application(`ds("t7").shallow_clone(f"{db}/z/c.lance", 1)`) })
				}
				if deletes && strings.Contains(keys, ".lance/_versions/1") {
					retired.Store(true)
				}
				if retired.Load() && strings.HasSuffix(keys, "db/idle/") {
					searches.Add(1)
				}
				return true
			})
			b.overwrite(tables, 2)
			b.application(`lance.write_dataset(pa.table({"id": [1]}), f"{db}/idle/t.lance")`)

			r := programs.Run(t, b.env, programs.Path(t, "lancemaster"), append([]string{command, b.db, "--python", python}, flags...)...)

			if n := searches.Load(); r.Code != 0 || n == 0 || n > mostSearches {
				t.Errorf("%d searches: %s", n, r)
			}
			b.wantOutput(fmt.Sprintf(`
paths = [p for t in range(%d) for p in ds(f"t{t}").all_files().read_all()["path"].to_pylist()]
print(len(ds("z/c").to_table()), sum("data/" in p or "retired" in p for p in paths))`, tables), fmt.Sprint(1, tables+1))
		})
	}
}
