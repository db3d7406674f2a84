package tables_test

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// However links and catalogs lead to a table, it has one locator, and one listing has it without a reason to skip it.
func TestEachTableHasOneLocator(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{"db/items.lance", "db/sub/plain", "disk/big.lance", "disk/more/far.lance", "alone.lance", "db/items.lance.lance"} {
		if err := os.MkdirAll(filepath.Join(top, table, "_versions"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{
		"current": "db", "other": "disk/more", "door.lance": "alone.lance",
		"db/z.lance": "../disk/big.lance", "db/big.lance": "../disk/big.lance", "db/short": "sub", "db/far.lance": "../other/far.lance",
	} {
		if err := os.Symlink(to, filepath.Join(top, link)); err != nil {
			t.Fatal(err)
		}
	}
	// The older link counts, though it comes later in the alphabet.
	if err := unix.Lutimes(top+"/db/z.lance", []unix.Timeval{{Sec: 1}, {Sec: 1}}); err != nil {
		t.Fatal(err)
	}
	s := state{jobtest.Formed()}
	for i, c := range []catalog.Catalog{{Name: "old", Root: top + "/current"}, {Name: "new", Root: top + "/db"}, {Name: "other", Root: top + "/other"}} {
		if _, refusal := s.Apply(job.PutCatalog{Header: job.Header{At: times.Millis(1 + i), Actor: "ann"}, Catalog: c}); refusal != nil {
			t.Fatal(refusal)
		}
	}
	reader := tables.New(s, nil)
	want := map[string][]string{
		"/current/items.lance":       {"old/items", "new/items", top + "/db/items.lance", "file://localhost" + top + "/db/it%65ms.lance"},
		"/current/sub/plain":         {"old/sub/plain", "new/short/plain", top + "/db/short/plain"},
		"/current/z.lance":           {"old/big", "old/z", "new/z", top + "/disk/big.lance"},
		"/current/items.lance.lance": {"old/items.lance", "old/items.lance.lance"},
		"/other/far.lance":           {"other/far", "other/far.lance", "old/far", top + "/disk/more/far.lance"},
	}
	for home, names := range want {
		for _, name := range names {
			if found, err := reader.Find(t.Context(), name, ""); err != nil || found.Locator != "file://"+top+home {
				t.Errorf("%s is %s, want %s: %v", name, found.Locator, home, err)
			}
		}
	}
	if found, err := reader.Find(t.Context(), top+"/door.lance", ""); !refuse.Is(err, refuse.CodeNotFound) {
		t.Errorf("a table in no catalog is %s: %v", found.Locator, err)
	}
	linked, _ := reader.Find(t.Context(), "old/z", "")
	if rules := []*rule.Rule{{Tables: "old/**"}, {Tables: "old/big", Never: []string{"CLEANUP"}}}; linked.Under(rules, s.Catalogs()).Aside.Code == "" {
		t.Error("a table loses the protection that it has by another link")
	}
	var ruled int
	for _, c := range s.Catalogs() {
		listed, err := reader.List(t.Context(), job.Target{Catalog: c.Name, Locator: c.Root}, discover.Thorough())
		for _, f := range listed {
			if f.Aside.Code == "" {
				if ruled++; err != nil || want[f.Locator[len("file://"+top):]] == nil {
					t.Errorf("rules would count for %s: %v", f.Locator, err)
				}
			}
		}
	}
	if ruled != len(want) {
		t.Errorf("rules would count for %d tables, want %d", ruled, len(want))
	}
}

func TestARenameTakesNoProtectionAway(t *testing.T) {
	catalogs := []*catalog.Catalog{{Name: "lake", Root: "s3://b"}}
	const alias = "s3://b/shop/after.lance"
	renamed := tables.Found{Target: job.TargetAs(catalogs, "s3://b/0123abcd_shop$before", alias), Alias: alias}
	rules := []*rule.Rule{{Tables: "lake/**"}, {Tables: "lake/shop/before", Never: []string{"CLEANUP"}}}
	if renamed.Under(rules, catalogs).Aside.Code == "" {
		t.Error("the wide rule counts for it")
	}
	if why := renamed.Under(append(rules, &rule.Rule{Tables: "lake/shop/after"}), catalogs).Aside.Line(); why != "" {
		t.Errorf("under a rule of its own: %s", why)
	}
}
