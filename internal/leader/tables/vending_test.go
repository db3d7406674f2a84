package tables_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

const machineKey = "key-of-the-machine"

// vendor is a flat REST namespace whose keys open one table each, in a store that takes any bucket for its only one.
type vendor struct {
	*tables.Reader
	t     *testing.T
	state state
	url   string
	store *s3test.Server

	mu        sync.Mutex
	tables    map[string]string // locations, by name
	life      time.Duration     // of a key; 0: it vends none
	status    map[string]int    // for the vendings of a table
	keys      map[string]string // the folder that each opens
	describes int
	vendings  int
	seen      []string // the keys that the store has got
	awayFor   string   // the key for which the store is down
}

func newVendor(t *testing.T) *vendor {
	v := &vendor{
		t: t, state: state{jobtest.Formed()}, store: s3test.NewServer(t), life: time.Hour,
		tables: map[string]string{}, status: map[string]int{}, keys: map[string]string{machineKey: ""},
	}
	v.store.Front = v.admit
	server := httptest.NewServer(v)
	t.Cleanup(server.Close)
	v.url = server.URL
	v.Reader = tables.New(v.state, dispatch.NewReferences())
	return v
}

func (v *vendor) locked(work func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	work()
}

func (v *vendor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var asked struct {
		ID   []string `json:"id"`
		Vend bool     `json:"vend_credentials"`
	}
	if json.NewDecoder(r.Body).Decode(&asked) != nil {
		_ = json.NewEncoder(w).Encode(map[string][]string{"namespaces": {}, "tables": slices.Collect(maps.Keys(v.tables))})
		return
	}
	v.describes++
	location := v.tables[asked.ID[0]]
	options := map[string]string{"aws_endpoint": v.store.URL, "allow_http": "true", "aws_region": "us-east-1"}
	switch {
	case location == "":
		http.Error(w, `{"code":4}`, http.StatusNotFound)
		return
	case asked.Vend && v.status[asked.ID[0]] != 0:
		w.WriteHeader(v.status[asked.ID[0]])
		return
	case asked.Vend && v.life != 0:
		v.vendings++
		key := fmt.Sprint("vended-", v.vendings)
		v.keys[key] = strings.SplitN(location, "/", 4)[3] + "/"
		maps.Copy(options, map[string]string{"aws_access_key_id": key, "aws_secret_access_key": key, "expires_at_millis": fmt.Sprint(time.Now().Add(v.life).UnixMilli())})
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"location": location, "storage_options": options})
}

func (v *vendor) admit(w http.ResponseWriter, r *http.Request) (answered bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	key, _, _ := strings.Cut(credential, "/")
	_, object, _ := strings.Cut(r.URL.Path[1:], "/")
	v.seen = append(v.seen, key)
	if key != "" && key == v.awayFor {
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	if folder, valid := v.keys[key]; !valid || !strings.HasPrefix(object+r.URL.Query().Get("prefix"), folder) {
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		return true
	}
	r.URL.Path = "/lake/" + object
	return false
}

func (v *vendor) register(name, location string) {
	const manifest = "/_versions/18446744073709551614.manifest"
	content, err := os.ReadFile("../../../testdata/lance/typed.lance" + manifest)
	if err != nil {
		v.t.Fatal(err)
	}
	v.store.Put(strings.SplitN(location, "/", 4)[3]+manifest, content)
	v.locked(func() { v.tables[name] = location })
}

// create makes a catalog as the API does.
func (v *vendor) create(name, root string, options ...catalog.Option) *catalog.Catalog {
	v.t.Helper()
	c := catalog.Catalog{Name: name, Root: root}
	c.Change(options...)
	if err := v.Complete(v.t.Context(), &c); err != nil {
		v.t.Fatal(err)
	}
	if _, refusal := v.state.Apply(job.PutCatalog{Header: job.Header{At: 1, Actor: "ann"}, Catalog: c}); refusal != nil {
		v.t.Fatal(refusal)
	}
	return v.state.Catalog(name)
}

func (v *vendor) open(table string) (job.Target, error) {
	found, err := v.Find(v.t.Context(), table, "")
	if err == nil {
		_, err = v.Open(v.t.Context(), found.Target)
	}
	return found.Target, err
}

func (v *vendor) list(name string, effort discover.Effort) []tables.Found {
	v.t.Helper()
	found, err := v.List(v.t.Context(), job.Target{Catalog: name, Locator: v.state.Catalog(name).Root}, effort)
	if err != nil {
		v.t.Fatal(err)
	}
	return found
}

func (v *vendor) counts() (describes, vendings int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.describes, v.vendings
}

func wantDenial(t *testing.T, err error, cause, next string) {
	t.Helper()
	if !lance.AccessDenied(err) || !strings.Contains(err.Error(), cause) || !strings.Contains(lance.NextOf(err).Next, next) {
		t.Errorf("got %v and %q, want a denial with %q and %q", err, lance.NextOf(err).Next, cause, next)
	}
}

func TestAURLGivesTheTablesOfAllBuckets(t *testing.T) {
	for first, root := range map[int]string{0: "URL", 1: "s3://one/db", 2: "URL"} {
		v := newVendor(t)
		locations := []string{"s3://one/db/a", "s3://two/b.lance", "s3://three/x/c"}
		for i := range first {
			v.register(fmt.Sprint("t", i), locations[i])
		}
		lake := v.create("lake", v.url)
		if strings.Replace(lake.Root, v.url, "URL", 1) != root {
			t.Errorf("with %d tables, the root is %s", first, lake.Root)
		}
		for i, location := range locations {
			v.register(fmt.Sprint("t", i), location)
		}
		for i, f := range v.list("lake", discover.Effort{}) {
			name := fmt.Sprint("t", i)
			for _, given := range []string{"lake/" + name, locations[i], v.url + "/" + name + ".lance"} {
				target, err := v.open(given)
				if err != nil || target != f.Target || target.Name != "lake/"+name || target.TableKey() != job.TargetIn(v.state.Catalogs(), locations[i]).TableKey() {
					t.Errorf("%s is %+v, and is listed as %+v: %v", given, target, f, err)
				}
			}
			if _, err := v.Examine(t.Context(), job.TargetIn(v.state.Catalogs(), f.Locator)); err != nil {
				t.Errorf("by its status alone: %v", err)
			}
		}
		if _, err := v.Try(t.Context(), lake); err != nil {
			t.Error(err)
		}
	}
}

func TestATableHasOneCatalog(t *testing.T) {
	v := newVendor(t)
	v.register("a", "s3://one/db/a")
	v.create("lake", v.url)
	v.register("b", "s3://two/b")
	v.register("c", "s3://three/c")
	v.create("second", v.url)
	v.create("raw", "s3://three")
	for name, want := range map[string]string{"lake": "[  catalog raw]", "second": "[catalog lake catalog lake catalog raw]"} {
		var owners []string
		for _, f := range v.list(name, discover.Effort{}) {
			_, owner, _ := strings.Cut(f.Aside.Detail, "a table of the ")
			owners = append(owners, owner)
		}
		if fmt.Sprint(owners) != want {
			t.Errorf("the tables of %s are those of %v", name, owners)
		}
	}
	if target, err := v.open("s3://two/b"); err != nil || target.Name != "lake/b" {
		t.Error(target, err)
	}
}

// Staging may have the buckets of production, in another store.
func TestANameNeverLeadsIntoAnotherStore(t *testing.T) {
	prod, staging := newVendor(t), newVendor(t)
	for _, v := range []*vendor{prod, staging} {
		v.register("a", "s3://one/db/a")
	}
	prod.create("lake", prod.url)
	for _, v := range []*vendor{prod, staging} {
		v.register("b", "s3://two/b")
	}
	prod.create("staging", staging.url)
	prod.create("outer", "s3://raw", catalog.Option{Key: "endpoint", Value: prod.store.URL}, catalog.Option{Key: "allow_http", Value: "true"}, catalog.Option{Key: "skip_signature", Value: "true"})
	prod.create("inner", "s3://raw/db", catalog.Option{Key: "endpoint", Value: staging.store.URL})
	prod.keys[""] = ""
	for name, owner := range map[string]string{"staging/a": "lake", "staging/b": "lake", staging.url + "/b.lance": "lake", "outer/db/c": "inner"} {
		if found, err := prod.Find(t.Context(), name, ""); !strings.Contains(fmt.Sprint(err), "a table of the catalog "+owner) {
			t.Errorf("%s is %+v: %v", name, found, err)
		}
	}
}

func TestAFolderCatalogTakesNoProtectionAway(t *testing.T) {
	v := newVendor(t)
	v.register("a", "s3://one/db/a")
	v.register("audit", "s3://two/audit.lance")
	v.create("lake", v.url)
	v.keys[""] = ""
	v.create("raw", "s3://two", catalog.Option{Key: "endpoint", Value: v.store.URL}, catalog.Option{Key: "allow_http", Value: "true"}, catalog.Option{Key: "skip_signature", Value: "true"})
	protecting, all := &rule.Rule{Tables: "lake/audit", Never: []string{"CLEANUP"}}, v.state.Catalogs()
	found, err := v.Find(t.Context(), "raw/audit", "")
	if err != nil {
		t.Fatal(err)
	}
	cleanup := &job.Record{Target: found.Target, Spec: job.Spec{Mandate: &job.Mandate{OtherNames: found.OtherNames(all)}}}
	if got := (job.Rulebook{Rules: []*rule.Rule{protecting}, Catalogs: all}).RuleFor(cleanup); got != protecting {
		t.Errorf("a person's job keeps to %v", got)
	}
	for _, f := range append(v.list("raw", discover.Effort{}), found) {
		if aside := f.Under([]*rule.Rule{protecting, {Tables: "raw/**"}}, all).Aside; f.Locator == found.Locator && !strings.Contains(aside.Detail, "lake/audit") {
			t.Errorf("a wider rule takes %+v", f)
		}
	}
}

func TestARenameInANamespaceTakesNoProtectionAway(t *testing.T) {
	v := newVendor(t)
	v.register("renamed", "s3://one/db/audit")
	v.register("plain", "s3://two/ns/plain")
	v.create("lake", v.url)
	rules := []*rule.Rule{{Tables: "lake/**"}, {Tables: "lake/audit", Never: []string{"CLEANUP"}}}
	for _, f := range v.list("lake", discover.Effort{}) {
		if aside := f.Under(rules, v.state.Catalogs()).Aside; (aside.Code == "") != (f.Name == "lake/plain") {
			t.Errorf("%s: %+v", f.Name, aside)
		}
	}
}

func TestATableThatIsRegisteredLateGetsItsKey(t *testing.T) {
	v := newVendor(t)
	v.register("a", "s3://one/db/a")
	v.create("lake", v.url)
	if _, err := v.open("s3://one/db/late"); !lance.Deleted(err) || !strings.Contains(err.Error(), "does not list it") {
		t.Errorf("before: %v", err)
	}
	v.register("late", "s3://one/db/late")
	if _, err := v.open("lake/late"); err != nil {
		t.Errorf("after: %v", err)
	}
}

// Only the machine's key finds a clone that the namespace does not list.
func TestVendedKeysDoNotReplaceTheSearchOfTheRoot(t *testing.T) {
	for _, follows := range []string{"true", "false"} {
		v := newVendor(t)
		t.Setenv("AWS_ACCESS_KEY_ID", machineKey)
		t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
		t.Setenv("AWS_ENDPOINT", v.store.URL)
		t.Setenv("AWS_ALLOW_HTTP", "true")
		v.register("a", "s3://one/db/a.lance")
		v.register("unlisted", "s3://one/db/unlisted.lance")
		delete(v.tables, "unlisted")
		lake := v.create("lake", "s3://one/db", catalog.Option{Key: catalog.OptionREST, Value: v.url}, catalog.Option{Key: catalog.OptionRESTFollow, Value: follows})
		delete(v.keys, machineKey)
		if found := v.Clones(t.Context(), lake, discover.Survey{}); found.Doubt != nil || found.Tables != 1 {
			t.Errorf("follows=%s, with a useless key: %+v", follows, found)
		}
		v.locked(func() { v.keys[machineKey] = "" })
		if found := v.Clones(t.Context(), lake, discover.Survey{}); found.Doubt != nil || found.Tables != 3 {
			t.Errorf("follows=%s: %+v", follows, found)
		}
		v.locked(func() { v.awayFor = machineKey })
		if found := v.Clones(t.Context(), lake, discover.Survey{}); !lance.StoreDown(found.Doubt) {
			t.Errorf("follows=%s, in an outage: %+v", follows, found)
		}
	}
}

func TestWhoseKeyOpensATable(t *testing.T) {
	ownKey := []catalog.Option{{Key: "access_key_id", Value: machineKey}, {Key: "secret_access_key", Ref: "env:OWN_SECRET"}}
	for name, c := range map[string]struct {
		byHand, machine, endpoint, vendsNone bool
		options                              []catalog.Option
		key                                  string // that the store gets
		denial                               string
	}{
		"vended":                          {key: "vended-1"},
		"vended before the machine's":     {machine: true, endpoint: true, key: "vended-1"},
		"own before vended":               {options: ownKey, endpoint: true, key: machineKey},
		"own, with their endpoint":        {options: ownKey, denial: "has a key of its own, and no own key is sent"},
		"none vended":                     {vendsNone: true, machine: true, endpoint: true, key: machineKey},
		"none vended, their endpoint":     {vendsNone: true, machine: true, denial: "vends no key for it, and no own key is sent"},
		"none at all":                     {vendsNone: true, endpoint: true, denial: "vends no key for it, and this machine has none"},
		"customer key":                    {options: []catalog.Option{{Key: "sse_customer_key_base64", Ref: "env:OWN_SECRET"}}, denial: "would go to an endpoint"},
		"by hand":                         {byHand: true, key: "vended-1"},
		"by hand, with the machine's key": {byHand: true, machine: true, endpoint: true, key: machineKey},
		"by hand, with an own key":        {byHand: true, options: ownKey, endpoint: true, key: machineKey},
	} {
		t.Run(name, func(t *testing.T) {
			v := newVendor(t)
			v.register("t", "s3://one/db/t")
			t.Setenv("OWN_SECRET", "s")
			if c.vendsNone {
				v.life = 0
			}
			if c.machine {
				t.Setenv("AWS_ACCESS_KEY_ID", machineKey)
				t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
			}
			if c.endpoint {
				t.Setenv("AWS_ENDPOINT", v.store.URL)
				t.Setenv("AWS_ALLOW_HTTP", "true")
			}
			root, options := v.url, c.options
			if c.byHand {
				root = "s3://one"
				options = append(options, catalog.Option{Key: catalog.OptionREST, Value: v.url})
			}
			lake := v.create("lake", root, options...)
			_, err := v.open("lake/t")
			if got := strings.Join(slices.Compact(v.seen), " "); got != c.key || (err == nil) != (c.denial == "") {
				t.Fatalf("the store got the keys %q, want %q: %v", got, c.key, err)
			}
			if _, vendings := v.counts(); c.key == machineKey && vendings > 0 {
				t.Errorf("%d keys were vended for nothing", vendings)
			}
			_, tried := v.Try(t.Context(), lake)
			if c.denial != "" {
				wantDenial(t, err, c.denial, "give")
				wantDenial(t, tried, c.denial, "give")
			} else if tried != nil {
				t.Error(tried)
			}
		})
	}
}

func TestAnIdleTableCostsOneVendingInAKeysLife(t *testing.T) {
	const count = 150
	v := newVendor(t)
	for i := range count {
		v.register(fmt.Sprint("t", i), fmt.Sprint("s3://one/db/t", i))
	}
	v.create("lake", v.url)
	poll := func() {
		for _, f := range v.list("lake", discover.Effort{Routine: true}) {
			if _, err := v.Written(t.Context(), f.Target, 2, lance.V2); err != nil {
				t.Fatal(err)
			}
		}
	}
	poll()
	before, _ := v.counts()
	poll()
	v.register("new", "s3://one/db/new")
	await.Poll(100*time.Millisecond, time.Minute, func() bool { return len(v.list("lake", discover.Effort{Routine: true})) > count })
	poll()
	if describes, vendings := v.counts(); vendings != count+1 || describes-before > 2 {
		t.Errorf("%d vendings, and %d requests after the first round", vendings, describes-before)
	}
	before, _ = v.counts()
	v.list("lake", discover.Effort{})
	if describes, _ := v.counts(); describes-before != count+1 {
		t.Errorf("a person's listing has described %d tables", describes-before)
	}
	before, _ = v.counts()
	v.Clones(t.Context(), v.state.Catalog("lake"), discover.Survey{})
	if describes, vendings := v.counts(); vendings != count+1 || describes-before != count+1 {
		t.Errorf("a search for clones takes %d requests, with %d vendings in all", describes-before, vendings)
	}
}

func TestAKeyIsReplaced(t *testing.T) {
	v := newVendor(t)
	v.register("t", "s3://one/db/t")
	v.create("lake", v.url)
	v.life = time.Second
	target, _ := v.open("lake/t")
	v.locked(func() { v.life = time.Hour })
	opensWith := func(vendings int) {
		t.Helper()
		var err error
		if !await.Poll(50*time.Millisecond, time.Minute, func() bool {
			_, err = v.Open(t.Context(), target)
			_, got := v.counts()
			return err == nil && got == vendings
		}) {
			t.Fatalf("the table does not open with key %d: %v", vendings, err)
		}
	}
	opensWith(2) // the first has expired
	v.locked(func() { clear(v.keys) })
	opensWith(3) // the second is revoked

	v.locked(func() { v.status["t"] = http.StatusServiceUnavailable })
	opensWith(3)
	if _, err := v.Access(t.Context(), target, source.Renewed); !lance.StoreDown(err) {
		t.Errorf("while the catalog is away: %v", err)
	}
	v.locked(func() { v.status["t"] = http.StatusForbidden })
	_, err := v.Access(t.Context(), target, source.Renewed)
	wantDenial(t, err, "denies access", "check the key")
	v.locked(func() { v.status["t"], v.life = 0, -time.Second })
	if _, err := v.Access(t.Context(), target, source.Fresh); !strings.Contains(lance.NextOf(err).Next, "clocks") {
		t.Errorf("with a key that has expired: %v", err)
	}
}

func TestANewLeaderRenewsAKeyWithoutAListing(t *testing.T) {
	v := newVendor(t)
	v.register("a", "s3://one/db/a")
	v.register("b", "s3://two/b")
	v.create("lake", v.url, catalog.Option{Key: storage.OpenDAL, Value: "true"})
	target, _ := v.open("lake/b")
	renew := func() (storage.Options, error) {
		return tables.New(v.state, dispatch.NewReferences()).Access(t.Context(), target, source.Renewed)
	}
	before, _ := v.counts()
	options, err := renew()
	if after, _ := v.counts(); err != nil || after != before+1 || options.On(storage.OpenDAL) || v.keys[options[storage.S3KeyID]] != "b/" {
		t.Errorf("%d requests: %v", after-before, err)
	}

	v.locked(func() { v.tables["renamed"], v.tables["b"] = v.tables["b"], "s3://two/other" })
	if options, err := renew(); err != nil || v.keys[options[storage.S3KeyID]] != "b/" {
		t.Errorf("after a rename, the key opens %q: %v", v.keys[options[storage.S3KeyID]], err)
	}
	v.locked(func() { delete(v.tables, "renamed") })
	if _, err := renew(); !lance.Deleted(err) {
		t.Errorf("for a dropped table: %v", err)
	}
}

func TestATableWithoutAKeyMayBeAClone(t *testing.T) {
	for _, location := range []string{"s3://one/db/b", "s3://two/b"} {
		v := newVendor(t)
		v.register("a", "s3://one/db/a")
		lake := v.create("lake", v.url)
		v.register("b", location)
		raw := v.create("raw", "s3://two", catalog.Option{Key: "endpoint", Value: v.store.URL})
		v.status["b"] = http.StatusForbidden
		if found := v.Clones(t.Context(), lake, discover.Survey{}); !strings.Contains(fmt.Sprint(found.Doubt), `"lake/b": it may be a clone`) {
			t.Errorf("at %s: %+v", location, found)
		}
		v.locked(func() { clear(v.status) })
		if found := v.Clones(t.Context(), lake, discover.Survey{}); found.Doubt != nil || found.Tables != 2 {
			t.Errorf("at %s: %+v", location, found)
		}
		if !lake.MayShareFiles(raw, v.store.URL, "s3://two/c") || !raw.MayShareFiles(lake, "s3", "s3://one/db/a") || lake.MayShareFiles(nil, "file", "file:///c") {
			t.Error("the doubt is about the wrong stores")
		}
	}
}
