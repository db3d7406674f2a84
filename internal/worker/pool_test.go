package worker

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

// warmUp runs a short job on a table without indexes, and returns the process that it leaves idle, if any.
func warmUp(t *testing.T, w *Worker, m *workertest.Master, invocation, uri string, options map[string]string) *child {
	t.Helper()
	d := dispatch(w, invocation, uri)
	d.MutationType, d.IndexName, d.StorageOptions = shared.TLanceIndexMutationType_OPTIMIZE, "", options
	workertest.WantStatus(t, w, d, shared.TStatusCode_OK)
	wantResult(t, m, invocation, shared.TLanceIndexResultCode_NATIVE_NOT_FOUND, "no index has unindexed rows", false)
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	if len(w.pool.idle) == 0 {
		return nil
	}
	return w.pool.idle[len(w.pool.idle)-1].child
}

func TestAReadOnlyWorkerKeepsTheProcessOfItsSelfTest(t *testing.T) {
	long.Test(t)
	t.Parallel()
	cfg := config(t.TempDir(), python(t, "lance"), io.Discard)
	cfg.ReadOnly = true
	w, _ := startWith(t, cfg)
	key := accessOf(t.Context(), &backend.TLanceIndexJobDispatch{DatasetURI: t.TempDir()}).credentials()
	c := w.pool.take(key)
	w.pool.give(key, c)
	if c == nil {
		t.Error("the first job on a local table would load pylance again")
	}
}

func TestShortJobsShareAProcess(t *testing.T) {
	long.Test(t)
	t.Parallel()
	uri, s := table(t), newStore(t, hang)
	w, m := start(t, io.Discard)
	workertest.WantStatus(t, w, s.job(w, "endless build"), shared.TStatusCode_OK)
	s.await(t)
	ours, theirs := map[string]string{"aws_access_key_id": "ours"}, map[string]string{"aws_access_key_id": "theirs"}

	first := warmUp(t, w, m, "first", uri, ours)
	if first == nil || warmUp(t, w, m, "second", uri, ours) != first {
		t.Fatal("the second job got a new process")
	}
	other := warmUp(t, w, m, "other", uri, theirs)
	if other == first {
		t.Fatal("a process saw the credentials of two catalogs")
	}
	<-first.gone // there is one slot

	for name, spend := range map[string]func(*child){
		"many jobs":       func(c *child) { c.jobs = warmJobs - 1 },
		"temporary files": func(c *child) { _ = os.Mkdir(filepath.Join(c.temp, "left"), 0o700) },
	} {
		c := warmUp(t, w, m, "before "+name, uri, theirs)
		w.pool.mu.Lock()
		spend(c)
		w.pool.mu.Unlock()
		if warmUp(t, w, m, name, uri, theirs) != nil || c.alive() {
			t.Errorf("a process was kept in spite of %s", name)
		}
	}

	grown := warmUp(t, w, m, "before it grows", uri, ours)
	if grown.spent() || !(&child{pid: grown.pid, temp: grown.temp, limit: 1 << 20}).spent() {
		t.Error("a process is not recycled by its memory")
	}

	dead := warmUp(t, w, m, "before its death", uri, ours)
	dead.kill()
	<-dead.gone
	last := warmUp(t, w, m, "after its death", uri, ours)
	workertest.Stop(t, w)
	if last.alive() {
		t.Error("an idle process outlived the worker")
	}
}

func TestAnIdleProcessIsEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := &pool{size: 1}, &child{reaped: true, events: make(chan event), gone: make(chan struct{})}
		close(c.events)
		close(c.gone)
		p.take(credentials{})
		p.give(credentials{}, c)
		await.Pass(warmIdle)
		p.ending.Wait()
		if len(p.idle) > 0 {
			t.Error("it is still there")
		}
	})
}
