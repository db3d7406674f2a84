package app_test

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// wait bounds what a test waits for; it is never reached on a working build.
const wait = 60 * time.Second

func startSingle(t *testing.T, dir string) *app.Single {
	t.Helper()
	return app.StartStubbed(t, dir, slog.New(slog.NewTextHandler(t.Output(), nil)))
}

func stop(t *testing.T, d *app.Single) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	if err := d.Stop(ctx); err != nil {
		t.Error(err)
	}
	select {
	case err := <-d.Done():
		t.Errorf("the node met a fatal fault: %v", err)
	default:
	}
}

func dial(t *testing.T, d *app.Single) *client.Client {
	t.Helper()
	return apitest.Client(t, client.Config{Addresses: []string{d.Addrs().HTTP}, Timeout: 5 * time.Minute}) // only against a hang
}

func demo(t *testing.T) intake.Submission {
	t.Helper()
	dataset, err := filepath.Abs(filepath.Join("..", "..", "testdata", "lance", "typed.lance"))
	if err != nil {
		t.Fatal(err)
	}
	return intake.Submission{
		Catalog: "local", Table: dataset, IndexName: "demo_vec", Mutation: mutation.Create,
		IndexType: "ivf_pq", Column: "vec",
		Properties: map[string]string{"num_partitions": "2", "num_sub_vectors": "4"},
	}
}

// A job against the stub lives and ends, and everything is there after a restart.
func TestAJobsLifeAndARestart(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()

	d := startSingle(t, dir)
	c := dial(t, d)
	got, err := c.Submit(ctx, demo(t))
	if err != nil {
		t.Fatal(err)
	}
	end := follow(ctx, t, c, got.Job.ID)
	if end.State != job.StateNotCommitted || end.FenceHeld || end.SlotHeld || end.IsOpen {
		t.Errorf("got %+v", end)
	}
	stop(t, d)

	d = startSingle(t, dir)
	defer stop(t, d)
	c = dial(t, d)
	again, err := c.Job(ctx, got.Job.ID)
	if err != nil {
		t.Fatal(err)
	}
	if again.Revision != end.Revision || again.State != end.State {
		t.Errorf("after a restart: got %+v, want %+v", again, end)
	}
	if got, err = c.Submit(ctx, demo(t)); err != nil || got.Job.ID != 2 {
		t.Fatalf("the name is not free again: %+v, %v", got, err)
	}
	if end := follow(ctx, t, c, 2); end.State != job.StateNotCommitted {
		t.Errorf("got %+v", end)
	}
}

// The cluster is well: asking again would help nobody.
func TestAValueThatNoCommandCanHoldIsTheRequestsFault(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	d := startSingle(t, filepath.Join(t.TempDir(), "data"))
	defer stop(t, d)
	c := dial(t, d)
	for _, tc := range []struct {
		refresher catalog.Refresher
		says      string
	}{
		{catalog.Refresher{Kind: "smtp"}, `Catalog.Refresher.Kind has no value smtp`},
		{catalog.Refresher{Kind: catalog.RefresherDoris, Frontends: []string{"fe:9030"}, User: strings.Repeat("u", 2000)}, "Catalog.Refresher.User is 2000 bytes long, at most 1024 are allowed"},
	} {
		_, err := c.PutCatalog(ctx, catalog.Catalog{Name: "lake", Refresher: tc.refresher})
		if e, ok := errors.AsType[*api.Problem](err); !ok || e.Code != refuse.CodeInvalid || e.Detail != tc.says {
			t.Errorf("%s: got %v", tc.refresher.Kind, err)
		}
	}
}

func follow(ctx context.Context, t *testing.T, c *client.Client, id job.ID) api.Job {
	t.Helper()
	j, err := c.Job(ctx, id)
	for err == nil && !j.State.Terminal() {
		j, err = c.WaitJob(ctx, id, j.Revision, api.MaxWait/2)
	}
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// Whoever sees a development node ready finds what a first job needs.
func TestADevelopmentNodeIsReadyOnceItIsSetUp(t *testing.T) {
	t.Parallel()
	d := startSingle(t, filepath.Join(t.TempDir(), "data"))
	defer stop(t, d)
	c := dial(t, d)
	status, err := c.Node(t.Context(), d.Addrs().HTTP)
	if err != nil || !status.Ready {
		t.Errorf("the node is not ready: %+v, %v", status, err)
	}
	if _, err := c.Catalog(t.Context(), "local"); err != nil {
		t.Error(err)
	}
	if list, err := c.Backends(t.Context()); err != nil || len(list.Backends) != 1 {
		t.Errorf("the backends are %+v, %v", list, err)
	}
}
