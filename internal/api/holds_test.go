package api_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

func TestAHoldCoversATableUnderEachOfItsNames(t *testing.T) {
	lake, links := t.TempDir(), t.TempDir()
	table := filepath.Join(lake, "inner", "t.lance")
	for _, err := range []error{os.CopyFS(table, os.DirFS(lancetest.Fixture(t, "indexed.lance"))), os.Symlink(table, filepath.Join(links, "alias.lance"))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	m := apitest.New(t)
	for name, root := range map[string]string{"lake": lake, "inner": filepath.Dir(table), "links": links} {
		m.Must(t, job.PutCatalog{Header: head(m, "ops"), Catalog: catalog.Catalog{Name: name, Root: root, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	}
	c := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}})
	submitted, err := c.Submit(t.Context(), intake.Submission{Mutation: mutation.Compact, Table: "inner/t"})
	if err != nil {
		t.Fatal(err)
	}
	for tables, covers := range map[string]bool{
		"inner/t": true, "inner/t.lance": true, "inner": true, "lake/inner": true, "lake/inner/t": true, "lake/**": true, table: true, lake: true,
		"links/alias": true, "links/a*": true, "links": true, filepath.Join(links, "alias.lance"): true,
		"inner/u": false, "lake/*": false, "links/b*": false,
	} {
		held, err := c.TakeHold(t.Context(), api.NewHold{Tables: []string{tables}})
		if err != nil {
			t.Fatalf("%s: %v", tables, err)
		}
		j, err := c.Job(t.Context(), submitted.Job.ID)
		if err != nil || (len(j.Holds) == 1) != covers || (len(held.Missing) == 0) != covers {
			t.Errorf("under a hold on %s, which misses %v, the job waits for %v (%v)", tables, held.Missing, j.Holds, err)
		}
		m.Pass(time.Minute)
		if err := c.ReleaseHold(t.Context(), held.ID); err != nil {
			t.Fatal(err)
		}
		if last := m.Config.Holds.LastHeld(j.Target.Locator); (last[0] == held.Since && last[1].Time().Sub(last[0].Time()) >= time.Minute) != covers {
			t.Errorf("after a hold on %s, the table was last held %v", tables, last)
		}
	}
}
