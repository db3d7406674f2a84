package tables_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/rest"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

// namespace is a flat REST namespace behind the catalog lake, whose root is FOLDER/lake.
type namespace struct {
	*tables.Reader
	t      *testing.T
	state  state
	folder string

	mu       sync.Mutex
	tables   map[string]rest.Table
	failing  map[string]http.HandlerFunc // by path
	requests int
}

func newNamespace(t *testing.T) *namespace {
	folder, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	n := &namespace{t: t, state: state{jobtest.Formed()}, folder: folder, tables: map[string]rest.Table{}}
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	t.Setenv("CATALOG_KEY", "right")
	n.create("lake", folder+"/lake", catalog.Option{Key: "rest.header.x-key", Ref: "env:CATALOG_KEY"}, catalog.Option{Key: "rest.uri", Value: server.URL})
	n.Reader = tables.New(n.state, dispatch.NewReferences())
	return n
}

func (n *namespace) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.requests++
	table, exists := n.tables[strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/v1/table/"), "/describe")]
	switch {
	case r.Header.Get("X-Key") != "right":
		w.WriteHeader(http.StatusUnauthorized)
	case n.failing[r.URL.Path] != nil:
		n.failing[r.URL.Path](w, r)
	case r.Method == http.MethodGet:
		_ = json.NewEncoder(w).Encode(map[string][]string{"namespaces": {}, "tables": slices.Collect(maps.Keys(n.tables))})
	case exists:
		_ = json.NewEncoder(w).Encode(table)
	default:
		http.Error(w, `{"code":4}`, http.StatusNotFound)
	}
}

func (n *namespace) create(name, root string, options ...catalog.Option) {
	if _, refusal := n.state.Apply(job.PutCatalog{Header: job.Header{At: 1, Actor: "ann"}, Catalog: catalog.Catalog{Name: name, Root: root, Options: options}}); refusal != nil {
		n.t.Fatal(refusal)
	}
}

func (n *namespace) locked(work func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	work()
}

func (n *namespace) register(name, path string, managed bool) {
	if err := os.MkdirAll(n.folder+path, 0o755); err != nil {
		n.t.Fatal(err)
	}
	n.locked(func() { n.tables[name] = rest.Table{Location: n.folder + path, Managed: managed} })
}

func (n *namespace) at(path string) job.Target {
	return job.Target{Catalog: "lake", Store: "file", Locator: "file://" + n.folder + path}
}

func (n *namespace) wantFound(table, name, path string) {
	n.t.Helper()
	if f, err := n.Find(n.t.Context(), table, ""); err != nil || f.DisplayName() != name || f.Locator != n.at(path).Locator {
		n.t.Errorf("%s is %+v, want %s at %s: %v", table, f, name, path, err)
	}
}

func TestRESTNames(t *testing.T) {
	n := newNamespace(t)
	want := map[string]string{}
	for _, c := range [][3]string{
		{"items", "/lake/items.lance", ""}, {"a b%41", "/lake/1", ""}, {"x.lance", "/lake/2", ""}, {"managed", "/lake/3", "manages its versions"},
		{"second", "/lake/1", "another name of lake/a b%41"}, {"far", "/far", "outside of the catalog's root"}, {"../up", "/lake/4", "rename it"},
	} {
		n.register(c[0], c[1], c[0] == "managed")
		want["lake/"+c[0]] = c[2]
	}
	found, err := n.List(t.Context(), n.at("/lake"), discover.Thorough())
	if err != nil || len(found) != len(want) {
		t.Fatal(found, err)
	}
	for _, f := range found {
		if aside, listed := want[f.DisplayName()]; !listed || !strings.Contains(f.Aside.Line(), aside) || aside == "" && f.Aside.Code != "" {
			t.Errorf("listed %+v, want it skipped for %q", f, aside)
		}
	}
	n.wantFound("lake/items.lance", "lake/items", "/lake/items.lance")
	n.wantFound("lake/x.lance", "lake/x.lance", "/lake/2")
	n.wantFound("lake/managed", "lake/managed", "/lake/3")
	n.wantFound("lake/second", "lake/a b%41", "/lake/1")
	for _, name := range []string{"lake/1", "lake/far"} {
		if _, err := n.Find(t.Context(), name, ""); lance.CodeOf(err) != lance.DatasetMissing {
			t.Errorf("%s: %v", name, err)
		}
	}
	rules := []*rule.Rule{{Tables: "lake/**", KeepVersions: rule.UsualRetention}, {Tables: "lake/second", KeepVersions: 2 * rule.UsualRetention}}
	if f, _ := n.Find(t.Context(), "lake/second", ""); f.Under(rules, n.state.Catalogs()).Aside.Code == "" {
		t.Error("the table loses the protection of its second name")
	}

	n.register("renamed", "/lake/2", false)
	n.register("x.lance", "/lake/5", false)
	n.wantFound(n.folder+"/lake/2", "lake/renamed", "/lake/2")
	n.locked(func() { n.requests = 0 })
	n.wantFound(n.folder+"/lake/5", "lake/x.lance", "/lake/5")
	n.locked(func() {
		if n.requests != 1 {
			t.Errorf("a known table takes %d requests", n.requests)
		}
	})
}

func TestADeregisteredTableIsSetAside(t *testing.T) {
	n := newNamespace(t)
	if err := os.CopyFS(n.folder+"/lake/t.lance", os.DirFS("../../../testdata/lance/typed.lance")); err != nil {
		t.Fatal(err)
	}
	found, err := n.List(t.Context(), n.at("/lake/t.lance"), discover.Thorough())
	if err != nil || len(found) != 1 || !strings.Contains(found[0].Aside.Line(), "does not list it") {
		t.Error(found, err)
	}
}

func TestManagedVersionsUnderAnyName(t *testing.T) {
	n := newNamespace(t)
	n.create("inner", n.folder+"/lake/inner")
	n.register("inner", "/lake/inner/t", true)
	n.register("far", "/far/t", true)
	n.register("a", "/lake/twice", false)
	n.register("b", "/lake/twice", true)
	n.register("free", "/lake/free", false)
	if err := os.Symlink(n.folder+"/lake/inner", n.folder+"/link"); err != nil {
		t.Fatal(err)
	}
	check := func(managed bool, paths ...string) {
		t.Helper()
		for _, path := range paths {
			if err := n.CheckUnmanaged(t.Context(), n.at(path)); refuse.Is(err, refuse.CodeManagedVersions) != managed || !managed && err != nil {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
	check(true, "/lake/inner/t", "/link/t", "/far/t", "/lake/twice", "/lake/twice/tree/branch")
	check(false, "/lake/free", "/lake/new", "/far/other")
	n.register("free", "/lake/free", true)
	n.register("new", "/lake/new", true)
	check(true, "/lake/free", "/lake/new")

	t.Setenv("CATALOG_KEY", "wrong")
	lake := n.state.Catalog("lake")
	_, listing := n.List(t.Context(), n.at("/lake"), discover.Thorough())
	_, finding := n.Find(t.Context(), "lake/a", "")
	_, trying := n.Try(t.Context(), lake)
	for i, err := range []error{listing, finding, trying, n.CheckUnmanaged(t.Context(), n.at("/lake/unknown")), n.Clones(t.Context(), lake, discover.Survey{}).Doubt} {
		if !strings.Contains(fmt.Sprint(err), "denies access") {
			t.Errorf("call %d with a wrong key: %v", i, err)
		}
	}
	check(true, "/far/t")
	check(false, "/far/other")
}

// fail has the namespace give one answer for a path, and no other failure.
func (n *namespace) fail(path string, status int, body string) {
	n.locked(func() {
		n.failing = map[string]http.HandlerFunc{path: func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }}
	})
}

func (n *namespace) wantChanges(allowed bool, paths ...string) {
	n.t.Helper()
	for _, path := range paths {
		if err := n.CheckUnmanaged(n.t.Context(), n.at(path)); (err == nil) != allowed {
			n.t.Errorf("%s: want allowed=%v, got %v", path, allowed, err)
		}
	}
}

func TestATableThatIsNotDescribedMayBeAnywhere(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		body   string
	}{
		"not found": {404, `{"code":4}`}, "unsupported": {406, `{"code":0}`}, "no location": {200, `{}`}, "denied": {403, ""}, "failed": {500, ""},
		"unusable location": {200, `{"location":"relative","managed_versioning":true}`},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNamespace(t)
			n.register("free", "/lake/free", false)
			n.register("far", "/far/free", false)
			n.register("hidden", "/lake/hidden", true)
			n.fail("/v1/table/hidden/describe", c.status, c.body)
			n.wantChanges(false, "/lake/hidden", "/lake/hidden/tree/branch", "/lake/other", "/far/other")
			n.wantChanges(true, "/lake/free", "/far/free")

			n.locked(func() { delete(n.tables, "hidden") })
			n.wantChanges(true, "/far/other", "/lake/hidden", "/lake/other")
		})
	}
}

// answer has the namespace give one more fixed answer.
func (n *namespace) answer(path string, status int, body string) {
	n.locked(func() {
		n.failing[path] = func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
	})
}

func TestANameWithoutALanceTableHoldsUpNothing(t *testing.T) {
	const foreign = `{"code":13,"error":"Table is not a Lance table: other"}`
	for name, c := range map[string]struct {
		status int
		body   string // LAKE stands for the root
		exists int
		listed int // of the two names; 0: the listing fails
	}{
		"another format":          {400, foreign, 406, 1},
		"in other words":          {400, `{"code":13,"error":"wrong format"}`, 404, 1},
		"any other 400":           {400, `{"code":13,"error":"a property is malformed"}`, 200, 0},
		"described with a format": {200, `{"location":"LAKE/other","properties":{"format":"delta"}}`, 200, 1},
		"declared":                {200, `{"location":"LAKE/nowhere","is_only_declared":true}`, 200, 1},
		"declared, then written":  {200, `{"location":"LAKE/written","is_only_declared":true}`, 200, 2},
		"vanished":                {200, `{"location":"LAKE/nowhere","is_only_declared":false}`, 200, 2},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNamespace(t)
			n.register("free", "/lake/free", false)
			n.register("other", "/lake/other", false)
			if err := os.CopyFS(n.folder+"/lake/written", os.DirFS("../../../testdata/lance/typed.lance")); err != nil {
				t.Fatal(err)
			}
			n.fail("/v1/table/other/describe", c.status, strings.Replace(c.body, "LAKE", n.folder+"/lake", 1))
			n.answer("/v1/table/other/exists", c.exists, `{"code":4}`)
			found, err := n.List(t.Context(), n.at("/lake"), discover.Thorough())
			doubt := n.Clones(t.Context(), n.state.Catalog("lake"), discover.Survey{}).Doubt
			if fails := c.listed == 0; (err != nil) != fails || (doubt != nil) != fails || !fails && len(found) != c.listed {
				t.Errorf("listed %+v with the error %v, and the doubt %v", found, err, doubt)
			}
			n.wantChanges(c.listed > 0, "/far/t")
		})
	}
}

func TestAKnownNameCountsUntilItIsGone(t *testing.T) {
	n := newNamespace(t)
	n.register("a", "/lake/twice", false)
	n.register("b", "/lake/twice", true)
	n.wantChanges(false, "/lake/twice")
	n.fail("/v1/table/b/describe", 404, `{"code":4}`)
	n.wantChanges(false, "/lake/twice", "/lake/twice")
	if n.Clones(t.Context(), n.state.Catalog("lake"), discover.Survey{}).Doubt == nil {
		t.Error("the table that is not described may be a clone")
	}
	n.locked(func() { delete(n.tables, "b") })
	n.wantChanges(true, "/lake/twice")
}

func TestACatalogThatWasNeverListedHoldsUpItsStore(t *testing.T) {
	n := newNamespace(t)
	n.register("far", "/far/t", true)
	n.fail("/v1/namespace/$/table/list", 500, "")
	n.wantChanges(false, "/far/t", "/far/other")
	if err := n.CheckUnmanaged(t.Context(), job.Target{Store: "s3", Locator: "s3://bucket/t"}); err != nil {
		t.Error(err)
	}
	n.fail("", 0, "")
	n.wantChanges(true, "/far/other")
	n.wantChanges(false, "/far/t")
}

func TestClonesOutsideOfTheRoot(t *testing.T) {
	n := newNamespace(t)
	pylance.Run(t, "-c", `
import sys, lance, pyarrow
source = lance.write_dataset(pyarrow.table({"id": [1]}), sys.argv[1] + "/lake/source")
for path in ("/lake/unregistered", "/far/clone"):
    source.shallow_clone(sys.argv[1] + path, 1)
`, n.folder)
	n.register("clone", "/far/clone", false)
	if found := n.Clones(t.Context(), n.state.Catalog("lake"), discover.Survey{}); len(found.Clones) != 2 || found.Doubt != nil {
		t.Errorf("found %+v", found)
	}
}

// rootWith returns the root that a new catalog gets, and the error.
func (n *namespace) rootWith(options ...catalog.Option) string {
	c := catalog.Catalog{Name: "new", Options: options}
	err := n.Complete(n.t.Context(), &c)
	return fmt.Sprintln(c.Root, err)
}

func TestFindRoot(t *testing.T) {
	n := newNamespace(t)
	for _, c := range [][2]string{
		{"relative", "has no table"}, {"s3://b/db/eu/t", "s3://b/db/eu <nil>"}, {"s3a://b/db/europe/t", "s3://b/db <nil>"},
		{"s3://b/t", "s3://b <nil>"}, {"s3://b2/t", "no common root"},
	} {
		n.locked(func() { n.tables[fmt.Sprint(len(n.tables))] = rest.Table{Location: c[0]} })
		if got := n.rootWith(n.state.Catalog("lake").Options...); !strings.Contains(got, c[1]) {
			t.Errorf("with %s: %s", c[0], got)
		}
	}
}

func TestWorkersGetNoRESTOptions(t *testing.T) {
	options, err := source.StorageOptions(t.Context(), dispatch.NewReferences(), newNamespace(t).state.Catalog("lake"))
	if err != nil || len(options) > 0 {
		t.Error(options, err)
	}
}

func TestAStoredURLIsNotContacted(t *testing.T) {
	n := newNamespace(t)
	root := n.state.Catalog("lake").REST()
	n.create("old", root)
	_, listing := n.List(t.Context(), job.Target{Catalog: "old", Locator: root}, discover.Thorough())
	_, trying := n.Try(t.Context(), n.state.Catalog("old"))
	for _, err := range []error{listing, trying} {
		if !strings.Contains(lance.NextOf(err).Next, "catalog update old") || n.requests > 0 {
			t.Errorf("after %d requests: %v", n.requests, err)
		}
	}
}
