//go:build real

package real

import (
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

const catalogKey = "canary-of-the-catalog"

// gateway stands before a RestAdapter, which knows no keys. It also makes the adapter send one name a page.
func gateway(t *testing.T, port string) *httptest.Server {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "127.0.0.1:" + port})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key := r.Header.Get("X-Api-Key"); key != catalogKey {
			http.Error(w, "unknown key "+key, http.StatusUnauthorized)
			return
		}
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "limit=1000", "limit=1", 1)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server
}

// The tables of pylance's REST server are maintained under their names, unless it manages their versions.
func TestRESTCatalog(t *testing.T) {
	t.Parallel()
	tb := &table{t: t, folder: t.TempDir(), address: t.TempDir()}
	script, _ := filepath.Abs("restcatalog.py") // else Python says that it is missing
	ports := programs.Launch(t, "namespaces", nil, python, script, tb.address).ExpectLine(`ports (\d+) (\d+)\n`)
	plain := gateway(t, ports[1])
	keyFile := filepath.Join(t.TempDir(), "key")
	setKey := func(key string) {
		if err := os.WriteFile(keyFile, []byte(key+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setKey(catalogKey)
	header := "--option=rest.header.x-api-key=file:" + keyFile
	up := tb.up()
	tb.says("catalog update keyless --option", "catalog", "create", "keyless", plain.URL)
	tb.says("denies access: 401", "catalog", "update", "keyless", "--option=rest.uri="+plain.URL)
	tb.says("keyless", "catalog", "remove", "keyless")
	tb.says(tb.address+"/plain", "catalog", "create", "lake", plain.URL, header)
	tb.checkRESTMaintenance()
	tb.checkManagedVersions("--option=rest.uri="+gateway(t, ports[2]).URL, header)

	setKey(catalogKey + "-expired")
	for _, command := range []string{"catalog tables lake", "table compact lake/items", "doctor"} {
		tb.says("denies access: 401", strings.Fields(command)...)
	}
	plain.Close()
	tb.says("cannot be reached", "catalog", "tables", "lake")
	tb.says("the REST catalog at", "job", "list", "--table", "lake/shop/orders")

	if strings.Contains(up.Out(), catalogKey) {
		t.Error("the key is in the log")
	}
	journal := os.DirFS(filepath.Join(tb.folder, ".lancemaster"))
	err := fs.WalkDir(journal, ".", func(name string, _ fs.DirEntry, err error) error {
		if content, _ := fs.ReadFile(journal, name); strings.Contains(string(content), catalogKey) {
			t.Errorf("the key is in %s", name)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func (tb *table) locatorOf(name string) string {
	return decoded[report.TableHealth](tb.t, tb.says(name, "table", "show", name, "-o", "json")).Locator
}

func (tb *table) checkRESTMaintenance() {
	names := []string{"items", "shop/a b+c$d", "shop/eu/orders", "shop/orders"}
	listed := decoded[api.TableNames](tb.t, tb.says("", "catalog", "tables", "lake", "-o", "json"))
	if !slices.Equal(listed.Tables, names) || len(listed.Skipped) > 0 || len(listed.Namespaces) != 2 {
		tb.t.Fatalf("listed %+v", listed)
	}
	orders := tb.locatorOf("lake/shop/orders")
	tb.says("true", "settings", "set", "dispatch.paused=true")
	tb.says("lake/shop/orders", "index", "create", orders, "id", "--type", "btree")
	tb.says("locked by job 1", "index", "create", "lake/shop/orders", "id", "--type", "btree")
	tb.says("false", "settings", "set", "dispatch.paused=false")
	tb.says("4 tables under", "keep", "lake/**", "--index", "id", "--keep-versions", "7d")
	for _, name := range names {
		programs.Eventually(tb.t, patience, func() string {
			if out := tb.says("", "job", "list", "--table", "lake/"+name, "--state", "COMMITTED"); !strings.Contains(out, "CREATE") {
				return name + " has no index: " + out
			}
			return ""
		})
		tb.says("lake/"+name, "table", "list")
	}
	tb.script(fmt.Sprintf("assert lance.dataset(%q).describe_indices()", orders))
}

func (tb *table) checkManagedVersions(options ...string) {
	const name = "owned/shop/orders"
	const refused = "manages the versions"
	// This cleanup is admitted before anybody knows of the namespace.
	tb.says("owned", "catalog", "create", "owned", tb.address+"/managed")
	tb.says("true", "settings", "set", "dispatch.paused=true")
	early := decoded[api.Submitted](tb.t, tb.says("", "table", "cleanup", name, "-o", "json"))
	tb.says("rest.uri", append([]string{"catalog", "update", "owned"}, options...)...)
	tb.says("false", "settings", "set", "dispatch.paused=false")
	tb.says(refused, "job", "wait", fmt.Sprint(early.Job.ID))

	locator := tb.locatorOf(name)
	tb.says("manages its versions", "keep", "owned/**", "--index", "id")
	tb.says("MANAGED_VERSIONS", "index", "create", name, "id", "-o", "json")
	tb.says(refused, "table", "compact", locator)
	tb.says(refused, "index", "drop", locator, "id_idx", "--dataset-version", "1")
	if code := tb.lancemaster("verify", name); code != 0 {
		tb.t.Errorf("verify ended with exit code %d", code)
	}
	tb.script(fmt.Sprintf("assert lance.dataset(%q).version == 1", locator))
}
