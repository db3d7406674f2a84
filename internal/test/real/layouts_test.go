//go:build real

package real

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// layout is what Lance makes of a folder.
type layout struct {
	Tables  map[string]string // URIs, by name
	Skipped map[string]string // URIs, by the end of the name; empty for other names of a table
}

func decoded[T any](t testing.TB, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return v
}

func (tb *table) layouts(args ...string) string {
	tb.t.Helper()
	script, _ := filepath.Abs("layouts.py") // else Python says that it is missing
	r := programs.Run(tb.t, tb.lanceEnv, python, slices.Insert(args, 0, script)...)
	if r.Code != 0 {
		tb.t.Fatal(r)
	}
	return r.Stdout
}

// indexed returns the columns by which Lance's filters use an index, for each table.
func (tb *table) indexed(uris []string) map[string][]string {
	tb.t.Helper()
	list, _ := json.Marshal(slices.DeleteFunc(uris, func(uri string) bool { return uri == "" }))
	return decoded[map[string][]string](tb.t, tb.layouts("look", tb.address, string(list)))
}

// What pylance opens is found under the name that Lance has for it, and maintained once. All else is named with its reason.
// LANCEMASTER_LAYOUT_SEED draws other names.
func TestLayouts(t *testing.T) {
	for store, launch := range map[string]func(testing.TB) *programs.S3{
		"files": func(testing.TB) *programs.S3 { return nil }, "s3": programs.LaunchS3,
	} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			tb := &table{t: t, folder: filepath.Join(t.TempDir(), "C#proj 100%"), s3: launch(t), name: "local"}
			if tb.address = tb.folder; tb.s3 != nil {
				tb.name, tb.address, tb.lanceEnv = "lake", tb.s3.Bucket+"/db", tb.s3.Env()
			}
			want := decoded[layout](t, tb.layouts("make", tb.address, cmp.Or(os.Getenv("LANCEMASTER_LAYOUT_SEED"), "1")))
			if err := os.MkdirAll(tb.folder, 0o755); err != nil {
				t.Fatal(err)
			}
			tb.up()
			tb.checkNames(want)
			tb.checkMaintenance(want)
			tb.checkChanges(want)
		})
	}
}

func (tb *table) checkNames(want layout) {
	listed := decoded[api.TableNames](tb.t, tb.says("", "catalog", "tables", tb.name, "-o", "json"))
	names := slices.Sorted(maps.Keys(want.Tables))
	if got := slices.DeleteFunc(listed.Tables, func(name string) bool { return name == "also" || name == "big2" }); !slices.Equal(got, names) {
		tb.t.Errorf("the tables are\n%q, and in Lance\n%q", got, names)
	}
	if want := []string{"store/empty", "store/shop", "store/shop/eu"}; !slices.Equal(listed.Namespaces, want) {
		tb.t.Errorf("the namespaces are %q, want %q", listed.Namespaces, want)
	}
	plan := decoded[report.Plan](tb.t, tb.says("", "keep", tb.name+"/**", "--index", "idd", "--dry-run", "-o", "json"))
	for _, skipped := range [][]report.Skipped{listed.Skipped, plan.Skipped} {
		for name := range want.Skipped {
			if len(skipped) != len(want.Skipped) || !slices.ContainsFunc(skipped, func(s report.Skipped) bool { return strings.HasSuffix(s.Table, name) }) {
				tb.t.Fatalf("skipped are %q; want %q among %d", skipped, name, len(want.Skipped))
			}
		}
	}
	if plan.Tables != len(names) || plan.Others > 0 || len(plan.Failed) > 0 || !strings.Contains(fmt.Sprint(plan.Warnings), `"idd"; the nearest name is "id"`) {
		tb.t.Errorf("for %d tables the plan is %+v", len(names), plan)
	}
	for _, name := range names {
		shown := decoded[report.TableHealth](tb.t, tb.says("", "table", "show", tb.name+"/"+name, "-o", "json"))
		byAddress := decoded[report.TableHealth](tb.t, tb.says("", "table", "show", want.Tables[name], "-o", "json"))
		if shown.Name != tb.name+"/"+name || byAddress.Name != shown.Name || byAddress.Locator != shown.Locator {
			tb.t.Errorf("%s is shown as %s at %s, and by its address as %s at %s", name, shown.Name, shown.Locator, byAddress.Name, byAddress.Locator)
		}
	}
	for rule, text := range map[string]string{
		"store/shop/ordres": "matches no table [RULE_UNUSED]\n  next: the nearest name is " + tb.name + "/store/shop/orders", "store/shop": "write " + tb.name + "/store/shop/**",
		"store/shop/*": "4 tables under", "store/shop/after": "1 table under", "plain": "1 table under", "store/empty/*": "matches no table",
	} {
		tb.says(text, "keep", tb.name+"/"+rule, "--dry-run")
	}
	tb.says("rule for "+tb.name+"/store/shop/orders:", "keep", want.Tables["store/shop/orders"], "--dry-run")
	tb.says("the nearest names are orders", "index", "create", tb.name+"/store/shop/ordres", "id")
	tb.says("deregistered", "index", "create", tb.name+"/bare/marked", "id")
}

func (tb *table) checkMaintenance(want layout) {
	tb.says("true", "settings", "set", "dispatch.paused=true")
	tb.says("job 1", "index", "create", tb.name+"/plain", "id", "--type", "btree")
	others := []string{want.Tables["plain"] + "/", strings.Replace(want.Tables["plain"], "plain", "pl%61in", 1)}
	if tb.s3 == nil {
		others = []string{"local/also", tb.folder + "/loop/loop/plain"}
	}
	for _, other := range others {
		tb.says("locked by job 1", "index", "create", other, "id", "--type", "btree")
	}
	tb.says("false", "settings", "set", "dispatch.paused=false")

	tb.says("", "keep", tb.name+"/**", "--index", "dc:title")
	programs.Eventually(tb.t, 3*patience, func() string {
		jobs := decoded[api.Jobs](tb.t, tb.says("", "job", "list", "--state", "COMMITTED", "-o", "json")).Jobs
		if built := len(slices.DeleteFunc(jobs, func(j api.Job) bool { return !j.Spec.Mutation.Builds() })); built != 1+len(want.Tables) {
			return fmt.Sprintf("%d indexes are built for %d tables\n%s%s", built, len(want.Tables), tb.says("", "table", "list"), tb.says("", "job", "list"))
		}
		return ""
	})
	for uri, columns := range tb.indexed(slices.Collect(maps.Values(want.Tables))) {
		if !slices.Contains(columns, "dc:title") {
			tb.t.Errorf("%s has indexes on %q", uri, columns)
		}
	}
	for uri, columns := range tb.indexed(slices.Collect(maps.Values(want.Skipped))) {
		if len(columns) > 0 {
			tb.t.Errorf("%s was to be left alone, and has indexes on %q", uri, columns)
		}
	}
	tb.says("store/shop/after", "job", "list", "--table", tb.name+"/store/shop/after")
	tb.says("marked: its namespace does not list it", "table", "list")
}

// checkChanges renames, deregisters and creates tables in the namespace.
func (tb *table) checkChanges(want layout) {
	tb.layouts("change", tb.address)
	tb.says("4 tables under", "keep", tb.name+"/store/shop/*")
	programs.Eventually(tb.t, patience, func() string {
		out := tb.says("", "table", "list", "--search", "store/shop/")
		if strings.Contains(out, "shop/orders") || strings.Contains(out, "shop/after") || !strings.Contains(out, "shop/later") || !strings.Contains(out, "shop/new") {
			return out
		}
		return ""
	})
	tb.says("rules leave it alone: its namespace does not list it", "table", "show", want.Tables["store/shop/orders"])
}

// A table with managed blobs is maintained. A compacted clone of it has no file of its source but the blobs, which stay.
func TestManagedBlobs(t *testing.T) {
	tb := newTable(t, 10, nil)
	tb.up()
	tb.script(`
import pyarrow as pa
schema = pa.schema([("id", pa.int64()), lance.blob_field("b")], metadata={"lance.blob.managed": "true"})
for i in range(4):
    rows = pa.table({"id": [i], "b": lance.blob_array([bytes([i]) * 200_000])}, schema=schema)
    ds = lance.write_dataset(rows, f"{db}/blobs.lance", mode="append" if i else "create", data_storage_version="2.2")
clone = ds.shallow_clone(f"{db}/clone.lance", ds.version)
clone.optimize.compact_files()
clone.cleanup_old_versions(retain_versions=1)
ds.delete("id < 2")
`)
	tb.says("COMMITTED", "index", "create", "local/blobs", "id", "--wait")
	tb.says("COMMITTED", "table", "compact", "local/blobs", "--wait")
	tb.script("ds = lance.dataset(f'{db}/blobs.lance')\nfor _ in range(3): ds.update_config({'a': os.urandom(4).hex()})")
	programs.Eventually(t, patience, func() string {
		if out := tb.says("COMMITTED", "table", "cleanup", "local/blobs", "--older-than", "1s", "--wait"); !strings.Contains(out, "freed") {
			return out
		}
		return ""
	})
	tb.script(`
for name, ids in {"blobs": [2, 3], "clone": [0, 1, 2, 3]}.items():
    blobs = lance.dataset(f"{db}/{name}.lance").take_blobs("b", indices=list(range(len(ids))))
    assert [b.read() for b in blobs] == [bytes([i]) * 200_000 for i in ids], name
`)
}

// Deletions that are in the manifest, or in a file with a name of its own, are no missing files.
func TestDeletionsElsewhere(t *testing.T) {
	tb := newTable(t, 10, nil)
	tb.up()
	tb.script(`
import pyarrow as pa
ds = lance.write_dataset(pa.table({"id": range(200)}), uri, mode="overwrite", max_rows_per_file=100)
ds.update_config({"lance.deletions.inline_max_bytes": "1000"})
ds.delete("id % 100 < 30")
fragment = ds.get_fragments()[0].metadata
os.makedirs(f"{uri}/_deletions/own")
open(f"{uri}/_deletions/own/x.bin", "wb").write(fragment.deletion_file.inline)
fragment.deletion_file = lance.fragment.DeletionFile(ds.version, 7, "bitmap", 30, path="_deletions/own/x.bin")
ds.commit(uri, lance.LanceOperation.Delete([fragment], [], "true"), read_version=ds.version)
`)
	if shown := decoded[report.TableHealth](t, tb.says("", "table", "show", tb.name, "-o", "json")); shown.Blocked != "" || shown.Health.Rows != 140 {
		t.Errorf("the table is %+v", shown)
	}
	tb.says("COMMITTED", "index", "create", tb.name, "id", "--wait")
	tb.says("COMMITTED", "table", "compact", tb.name, "--wait")
	tb.script(`
ds = lance.dataset(uri)
assert [f.num_deletions for f in ds.get_fragments()] == [0] and ds.count_rows("id < 150") == 90
`)
}
