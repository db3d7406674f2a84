package app_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/worker/stub"
)

// slowBackend does something before it starts, as a worker tests itself.
type slowBackend struct {
	app.Backend
	first func()
}

func (b slowBackend) Start(ctx context.Context) error { b.first(); return b.Backend.Start(ctx) }

func TestAJobWaitsWhileTheWorkerStarts(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	address := programs.FreeAddresses(t, 1)[0]
	c := apitest.Client(t, client.Config{Addresses: []string{address}, Timeout: time.Minute})
	folder, build := t.TempDir(), demo(t)
	check(os.CopyFS(filepath.Join(folder, "a.lance"), os.DirFS(build.Table)))
	build.Table = "local/a"
	backend, err := stub.New(stub.Config{Listen: app.AnyPort, HeartbeatListen: app.AnyPort})
	check(err)

	var id job.ID
	s, err := app.StartSingle(t.Context(), app.SingleOptions{
		Tables: folder, DataDir: folder + "/.lancemaster", Listen: address, Stub: true,
		Backend: slowBackend{backend, func() {
			if answer, err := c.Submit(t.Context(), build); err != nil {
				t.Error(err)
			} else {
				id = answer.Job.ID
			}
		}},
	})
	check(err)
	defer stop(t, s)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if j, err := c.WaitJob(ctx, id, 0, time.Minute); err != nil || j.Dispatch.BackendID == 0 {
		t.Errorf("the job was not sent: %+v, %v", j, err)
	}
}
