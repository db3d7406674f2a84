package app_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/worker/stub"
)

func TestRulesAndJobsFollowTheFolder(t *testing.T) {
	t.Parallel()
	ctx, base := t.Context(), t.TempDir()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	up := func(folder string, use func(*client.Client)) {
		backend, err := stub.New(stub.Config{Listen: app.AnyPort, HeartbeatListen: app.AnyPort})
		check(backend, err)
		s, err := app.StartSingle(ctx, app.SingleOptions{Tables: folder, DataDir: folder + "/.lancemaster", Listen: app.AnyPort, Backend: backend, Stub: true})
		check(s, err)
		defer stop(t, s)
		use(dial(t, s))
	}
	from, build := filepath.Join(base, "first"), demo(t)
	for _, table := range []string{"a.lance", "sub/b.lance"} {
		check(nil, os.CopyFS(filepath.Join(from, table), os.DirFS(build.Table)))
	}
	build.Table = "local/a"
	up(from, func(c *client.Client) {
		check(c.ChangeSettings(ctx, map[string]*string{"dispatch.paused": new("true"), "upkeep.paused": new("true")}))
		check(c.PutCatalog(ctx, catalog.Catalog{Name: "sub", Root: from + "/sub"}))
		check(c.ChangeRules(ctx, api.RulesBody{Rules: []rule.Rule{{Tables: "local/**"}, {Tables: "sub/b"}}}))
		check(c.Submit(ctx, build))
		check(c.Submit(ctx, intake.Submission{Table: "sub/b", Mutation: mutation.Compact}))
	})
	// Only the journal knows now that Lance 8 wrote the table: this manifest is that of a compaction by Lance 15.
	check(nil, os.RemoveAll(from+"/sub/b.lance"))
	check(nil, os.CopyFS(from+"/sub/b.lance", os.DirFS(filepath.Join(filepath.Dir(demo(t).Table), "deferred.lance"))))
	copyAll := func(from, to string) error { return os.CopyFS(to, os.DirFS(from)) }
	nest := func(from, to string) error {
		return errors.Join(os.Rename(from, base+"/aside"), os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(base+"/aside", to))
	}
	for _, move := range []struct {
		to     string
		change func(from, to string) error
	}{{"moved", os.Rename}, {"moved/sub", nest}, {"outer/inner", nest}, {"outer", copyAll}, {"copy", copyAll}, {"link", os.Symlink}} {
		to := filepath.Join(base, move.to)
		check(nil, move.change(from, to))
		up(to, func(c *client.Client) {
			if got, err := c.Rules(ctx); err != nil || len(got.Rules) != 2 {
				t.Errorf("in %s the rules are %+v, %v", to, got, err)
			}
			if got, err := c.Catalog(ctx, "sub"); err != nil || got.Root != "file://"+to+"/sub" || got.OpenJobs != 0 {
				t.Errorf("in %s the inner catalog is %+v, %v", to, got, err)
			}
			if got, err := c.TableHealth(ctx, "sub/b"); err != nil || got.OldestReader != readers.Lance(8, 0) {
				t.Errorf("in %s the oldest reader is %v, %v", to, got.OldestReader, err)
			}
			if got, err := c.Job(ctx, 1); err != nil || got.State != job.StatePending || got.Target.Locator != "file://"+to+"/a.lance" {
				t.Errorf("in %s the build is %+v, %v", to, got, err)
			}
		})
		from = to
	}
}
