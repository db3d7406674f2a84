package cli

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestUpSaysWhichTablesAreMaintained(t *testing.T) {
	const unreadable = ""
	for pattern, want := range map[string]string{
		"local/**": allMaintained, "local/items": someMaintained, "lake/**": noneMaintained, unreadable: someMaintained,
	} {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if pattern == unreadable {
				w.WriteHeader(http.StatusForbidden)
			}
			_ = json.NewEncoder(w).Encode(api.Rules{Rules: []rule.Rule{{Tables: pattern}}}) // a failure shows below
		}))
		t.Cleanup(master.Close)
		var out bytes.Buffer
		a := newCLI(Streams{Out: &out, Err: &screen{}}, nil)
		ok(t, a.ready(t.Context(), master.Listener.Addr().String(), local.Folder("file:///lake"), t.TempDir()))
		if said := out.String(); !strings.Contains(said, want) || strings.Contains(said, "lancemaster keep") != (want == noneMaintained) {
			t.Errorf("with a rule for %q it says:\n%s", pattern, said)
		}
	}
}
