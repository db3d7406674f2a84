//go:build real

package real

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// obstacle is a store's refusal of the requests with a method whose path has a text.
type obstacle struct {
	method, path string
	status       int
	code         string
}

// obstructed returns a table of many small fragments, in a store that can be given an obstacle.
func obstructed(t *testing.T) (*table, *atomic.Pointer[obstacle]) {
	t.Helper()
	var current atomic.Pointer[obstacle]
	var requests atomic.Int64
	store := memoryStore(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if o := current.Load(); o != nil && r.Method == o.method && strings.Contains(r.URL.Path, o.path) {
			w.WriteHeader(o.status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><RequestId>R%d</RequestId></Error>", o.code, requests.Add(1))
			return
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	tb := newTable(t, 400, &programs.S3{Bucket: "s3://lake", Endpoint: server.URL})
	tb.lance("append", "40")
	return tb, &current
}

func (tb *table) output(code string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, tb.lanceEnv, python, "-c", "import sys, lance\nds = lance.dataset(sys.argv[1])\nprint("+code+")", tb.address)
	if r.Code != 0 {
		tb.t.Fatal(r)
	}
	return strings.TrimSpace(r.Stdout)
}

// direct runs a command on a place without a master, checks its exit status, and returns its output.
func (tb *table) direct(status int, command, place string, args ...string) string {
	tb.t.Helper()
	env := append([]string{"XDG_STATE_HOME=" + tb.folder + "/state"}, tb.lanceEnv...)
	r := programs.Run(tb.t, env, programs.Path(tb.t, "lancemaster"), append([]string{command, place, "--python", python}, args...)...)
	if r.Code != status {
		tb.t.Fatalf("%s, want the status %d: %s", command, status, r)
	}

	return r.Stdout + r.Stderr
}

func TestAFileInGlacierStopsNoMaintenance(t *testing.T) {
	t.Parallel()
	tb, store := obstructed(t)
	oldest := tb.output("ds.get_fragments()[0].data_files()[0].path")
	store.Store(&obstacle{http.MethodGet, oldest, http.StatusForbidden, "InvalidObjectState"})
	said := tb.direct(0, "run", "s3://lake/db", "--keep-versions", "7d")
	said += tb.direct(0, "reclaim", "s3://lake/db", "--ignore-rules", "--yes")
	said += tb.direct(0, "verify", "s3://lake/db", "--read-data")
	if left := tb.output("len(ds.get_fragments()), len(ds.versions()) < 4"); left != "2 True" || !strings.Contains(said, "in an archive tier") {
		t.Errorf("the fragments, and whether the versions are gone: %s\n%s", left, said)
	}

	store.Store(&obstacle{http.MethodGet, ".manifest", http.StatusForbidden, "InvalidObjectState"})
	said += tb.direct(3, "run", "s3://lake/db", "--keep-versions", "7d")
	if !strings.Contains(said, "restore the file") || strings.Contains(said, "credentials") {
		t.Error(said)
	}
}

func TestALastingErrorEndsItsJobAndNoOther(t *testing.T) {
	t.Parallel()
	tb, store := obstructed(t)
	store.Store(&obstacle{http.MethodPut, "/_indices/", http.StatusBadRequest, "NobodyKnowsThis"})
	env := []string{"XDG_STATE_HOME=" + tb.folder + "/state"}
	jobs := resultOf(t, tb.launchRun(env, "--index", "id", "--keep-versions", "7d"), 3).Jobs
	failed := slices.DeleteFunc(slices.Clone(jobs), func(j api.Job) bool { return !j.Failed() })
	if len(failed) != 1 || len(failed[0].Attempts) != 2 || failed[0].Why.Code != reason.LastingError || !strings.Contains(failed[0].Why.Detail, "NobodyKnowsThis") {
		t.Errorf("these jobs have failed: %+v", failed)
	}
	if !slices.ContainsFunc(jobs, func(j api.Job) bool { return j.Spec.Mutation == mutation.Compact && j.WentWell() }) {
		t.Errorf("the table was not compacted: %+v", jobs)
	}
	tb.direct(3, "run", "s3://lake/db", "--keep-versions", "7d")
	store.Store(nil)
	tb.direct(0, "run", "s3://lake/db", "--keep-versions", "7d")
	if l := tb.look("id_idx"); l.Covered != l.Rows {
		t.Errorf("without the cause, the table is %+v", l)
	}
}

func TestAnErasureEndsBesideExternalBlobs(t *testing.T) {
	t.Parallel()
	tb := &table{t: t, folder: t.TempDir(), address: t.TempDir()}
	tb.script(`
import pathlib, pyarrow as pa
videos = [pathlib.Path(uri, "videos", f"{n}.mp4") for n in range(4)]
videos[0].parent.mkdir()
for video in videos:
    video.write_text("frames")
rows = pa.table({"id": range(4), "video": lance.blob_array([str(video) for video in videos])})
base = lance.DatasetBasePath(uri + "/videos", "videos")
lance.write_dataset(rows, uri + "/db/items.lance", data_storage_version="2.2", initial_bases=[base]).delete("id = 0")`)
	said := tb.direct(0, "reclaim", tb.address+"/db", "--erase", "--yes")
	if videos, _ := filepath.Glob(tb.address + "/videos/*"); len(videos) != 4 || strings.Count(said, "are not the table's files") != 1 {
		t.Errorf("%v are left: %s", videos, said)
	}
}

// gravitino serves one schema of tables, with their properties, as Gravitino's Lance service does. It lists tables of each format,
// and declared ones.
func gravitino(tables map[string]map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		parts := strings.SplitN(r.URL.Path, "/", 5)
		id := slices.DeleteFunc(strings.Split(parts[3], r.URL.Query().Get("delimiter")), func(name string) bool { return name == "" })
		properties := tables[path.Base(path.Join(id...))]
		status := http.StatusOK
		var answer map[string]any
		switch operation := parts[4]; {
		case operation == "list":
			answer = map[string]any{"namespaces": []string{"lakehouse", "shop"}[len(id):min(len(id)+1, 2)]}
		case operation == "table/list" && len(id) == 2:
			answer = map[string]any{"tables": slices.Sorted(maps.Keys(tables))}
		case operation == "describe" && properties["format"] == "lance":
			answer = map[string]any{"location": properties["location"], "properties": properties, "managed_versioning": false}
			if r.URL.Query().Get("check_declared") == "true" {
				answer["is_only_declared"] = properties["lance.declared"] == "true"
			}
		case operation == "describe" && properties != nil:
			status = http.StatusBadRequest
			answer = map[string]any{"code": 13, "error": "Table is not a Lance table: " + parts[3]}
		default:
			status = http.StatusBadRequest
			answer = map[string]any{"code": 13, "error": "the name has another number of levels"}
		}
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(answer)
	}
}

func TestGravitinoWithOtherTables(t *testing.T) {
	t.Parallel()
	tb, _ := obstructed(t)
	server := httptest.NewServer(gravitino(map[string]map[string]string{
		"a_declared": {"format": "lance", "location": "s3://lake/db/declared", "lance.declared": "true"},
		"b_delta":    {"format": "delta", "location": "s3://lake/db/delta"},
		"items":      {"format": "lance", "location": tb.address, "lance.declared": "true"}, // its writer has not told the catalog
	}))
	t.Cleanup(server.Close)
	tb.direct(0, "run", server.URL, "--keep-versions", "7d")
	tb.direct(0, "reclaim", server.URL, "--ignore-rules", "--yes")
	tb.direct(0, "verify", server.URL)
	if left := tb.output("len(ds.get_fragments()), len(ds.versions()) < 4"); left != "1 True" {
		t.Errorf("the fragments, and whether the versions are gone: %s", left)
	}
}
