package app

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func TestRefusedSecretsAreNowhere(t *testing.T) {
	t.Parallel()
	const secret, accepted = "hunter2hunter2", "env:ACCEPTED"
	const address = "https://ann:" + secret + "@127.0.0.1/x"
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	s := StartStubbed(t, filepath.Join(dir, "data"), slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	ctx, c := t.Context(), apitest.Client(t, client.Config{Addresses: []string{s.Addrs().HTTP}})
	refused := func(_ any, err error) {
		t.Helper()
		if p, ok := errors.AsType[*api.Problem](err); !ok || p.Status >= 500 || strings.Contains(p.Error(), secret) {
			t.Errorf("got %v, want a refusal without the secret", err)
		}
	}
	refused(c.PutCatalog(ctx, catalog.Catalog{Name: "x", Options: []catalog.Option{{Key: "aws_secret_access_key", Value: secret}}}))
	refused(c.PutCatalog(ctx, catalog.Catalog{Name: "x", Refresher: catalog.Refresher{Kind: catalog.RefresherHTTP, URL: "https://127.0.0.1", PasswordRef: secret}}))
	refused(c.PutCatalog(ctx, catalog.Catalog{Name: "x", Refresher: catalog.Refresher{Kind: catalog.RefresherHTTP, URL: address}}))
	refused(c.PutCatalog(ctx, catalog.Catalog{Name: "x", Root: "s3://key:" + secret + "@bucket"}))
	refused(c.PutCatalog(ctx, catalog.Catalog{Name: "local", Options: []catalog.Option{{Key: "plain", Value: secret}}})) // by the state
	refused(c.ChangeSettings(ctx, map[string]*string{"webhook.secret": new(secret)}))
	refused(c.ChangeSettings(ctx, map[string]*string{"webhook.secrets": new(secret)}))
	refused(c.ChangeSettings(ctx, map[string]*string{"webhook.url": new(address)}))
	refused(c.AddBackend(ctx, api.NewBackend{Address: job.Address{Host: address, BePort: 1, HeartbeatPort: 2}}))
	refused(c.RevokeToken(ctx, "lm_"+secret))
	_, err = c.ChangeSettings(ctx, map[string]*string{"webhook.secret": new(accepted)})
	if err := errors.Join(err, s.Stop(ctx)); err != nil {
		t.Fatal(err)
	}
	files, searchable := os.DirFS(dir), false
	err = fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, path)
		if bytes.Contains(content, []byte(secret)) {
			t.Errorf("the secret is in %s", path)
		}
		searchable = searchable || entry.Name() == "raft.db" && bytes.Contains(content, []byte(accepted))
		return err
	})
	if err != nil || !searchable {
		t.Errorf("what was accepted is not found in raft.db either: %v", err)
	}
}

func TestAStaleStateRefusesNothing(t *testing.T) {
	for _, barrier := range []error{nil, raftnode.ErrLeadershipLost} {
		var verdict error = &refuse.Refusal{Code: refuse.CodeNotFound}
		v := validator{
			dryRun:  func(context.Context, job.Command) error { return verdict },
			barrier: func(context.Context) error { verdict = nil; return barrier },
		}
		if err := v.validate(t.Context(), job.Cancel{}); !errors.Is(err, barrier) {
			t.Errorf("got %v, want %v", err, barrier)
		}
	}
}
