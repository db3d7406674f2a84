//go:build real

package real

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// A table with many appends is healthy again after the three commands.
func TestUpkeep(t *testing.T) {
	for store, launch := range map[string]func(testing.TB) *programs.S3{
		"files": func(testing.TB) *programs.S3 { return nil }, "s3": programs.LaunchS3, "google": googleStore,
	} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			checkUpkeep(t, newTable(t, 20_000, launch(t)))
		})
	}
}

// The same in Azure's storage: make azure.
func TestAzure(t *testing.T) {
	if os.Getenv("LANCEMASTER_AZURITE") == "" {
		t.Skip("make azure runs this")
	}
	t.Run("upkeep", func(t *testing.T) { checkUpkeep(t, newTable(t, 20_000, azureStore(t))) })
	t.Run("options", checkAzureOptions)
	t.Run("accounts", checkAzureAccounts)
}

func checkUpkeep(t *testing.T, tb *table) {
	if r := programs.Run(t, tb.lanceEnv, programs.Path(t, "lancemaster"), "scan", tb.address); !strings.Contains(r.Stdout, "1 table read") {
		t.Errorf("the scan says %s", r)
	}
	tb.up()
	run := func(args ...string) {
		t.Helper()
		if code := tb.lancemaster(args...); code != committed {
			t.Fatalf("%v ended with exit code %d", args, code)
		}
	}
	for _, column := range []string{"vec", "id"} {
		run("index", "create", tb.name, column, "--wait")
	}
	tb.lance("append", "12")
	before := tb.health()
	run("table", "compact", tb.name, "--wait")
	run("table", "optimize", tb.name, "--wait")
	for _, index := range []string{"vec_idx", "id_idx"} {
		if l := tb.look(index); l.Rows != 21_200 || l.Covered != l.Rows || !l.Used || l.Results == 0 {
			t.Errorf("%s is %+v", index, l)
		}
	}
	after := tb.health()
	if before.Fragments != 16 || after.Fragments != 5 { // the 4 large ones stay
		t.Errorf("the table had %d fragments, and has %d", before.Fragments, after.Fragments)
	}
	programs.Eventually(t, patience, func() string {
		run("table", "cleanup", tb.name, "--older-than", "1s", "--fresh-handles", "--wait")
		if now := tb.health(); now.Versions != 1 {
			return "there are old versions"
		}
		return ""
	})
	if l := tb.look("vec_idx"); l.Covered != l.Rows || l.Results == 0 {
		t.Errorf("after the cleanup vec_idx is %+v", l)
	}
	// A rule does the rest.
	run("keep", tb.name, "--index", "kind", "--keep-versions", "7d")
	programs.Eventually(t, patience, func() string {
		if l := tb.look("kind_idx"); l.Covered != 21_200 || !l.Used {
			return fmt.Sprintf("kind_idx is %+v", l)
		}
		return ""
	})
}

// health is what table.py says about a table.
type health struct{ Fragments, Versions int }

func (tb *table) health() (h health) {
	tb.t.Helper()
	if err := json.Unmarshal([]byte(tb.lance("health")), &h); err != nil {
		tb.t.Fatal(err)
	}
	return h
}
