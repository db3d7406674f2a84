//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

// explain returns the codes of the reasons why a job waits.
func (m *master) explain(id job.ID) string {
	m.t.Helper()
	x, err := m.client.Explain(m.t.Context(), id)
	m.need(err, "explaining job %d", id)
	var codes []string
	for _, r := range x.Reasons {
		codes = append(codes, string(r.Code))
	}
	return strings.Join(codes, " ")
}

// refresher returns a refresher that counts its calls.
func refresher(t *testing.T) (catalog.Refresher, *atomic.Int64) {
	t.Helper()
	var asked atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
	t.Cleanup(s.Close)
	return catalog.Refresher{Kind: "http", URL: s.URL}, &asked
}

// A job becomes UNKNOWN because its answer was lost. It can be released once, and not too early. Its late report is
// kept and causes one refresh, but does not change the outcome. A watch follows the job while a master is killed.
func TestForceRelease(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	refresh, refreshed := refresher(t)
	m.putCatalog(catalog.Catalog{Name: "watched", Refresher: refresh})
	m.set("backend.rpc_timeout", "500ms")
	b.Always(scripted.Answer{Cut: true})
	create := createLocal(t, typed, "Lost_Vec")
	create.Catalog = "watched"
	id := m.admit(create)
	d := b.expectSend(id)
	m.untilState(id, job.StateUnknown)
	watch := launch(t, "lancemaster", []string{"LANCEMASTER_ADDR=" + m.http}, "job", "watch", fmt.Sprint(id), "-o", "json")
	watch.ExpectLine(`"to_state":"UNKNOWN"`)

	x := m.explain(id)
	for _, code := range []string{"OUTCOME_UNKNOWN", "FENCE_HELD", "TOO_EARLY", "SLOT_HELD", "BACKEND_ALIVE"} {
		if !strings.Contains(x, code) {
			t.Errorf("the explanation lacks %s: %s", code, x)
		}
	}
	release := func() error {
		_, err := m.client.ForceRelease(t.Context(), id, api.Verb{Note: "the host was scrapped"})
		return err
	}
	tooEarly := func(err error) bool {
		p, ok := errors.AsType[*api.Problem](err)
		return ok && p.Code == refuse.CodeTooEarly && strings.HasPrefix(p.Next, "ask again in ")
	}
	if err := release(); !tooEarly(err) {
		t.Errorf("too early: %v", err)
	}
	if refreshed.Load() != 0 {
		t.Error("the refresher was asked although it was too early")
	}

	m.kill()
	m.start()
	programs.Eventually(t, patience, func() string {
		err := release()
		if err == nil {
			return ""
		}
		if !tooEarly(err) {
			t.Fatalf("the release ended with %v", err)
		}
		return err.Error()
	})
	m.need(release(), "releasing it once more") // a success that does nothing
	j := m.job(id)
	if j.State != job.StateUnknown || j.IsOpen || j.ForceRelease == nil || j.ForceRelease.Actor != actor ||
		!strings.Contains(j.ForceRelease.Warning, "the old worker may still") || refreshed.Load() != 1 {
		t.Errorf("released once: %v, %d refreshes", j, refreshed.Load())
	}
	checkWatch(t, watch, m.history(id))

	b.Always(scripted.Answer{})
	if next := m.admit(create); next == id { // the name is free
		t.Errorf("the second job has the first one's id %d", id)
	}
	m.untilAlive(1)
	b.report(scripted.ResultOf(d, shared.TLanceIndexResultCode_NATIVE_OK))
	j = m.until(id, func(j api.Job) string {
		if j.LateRefresh.State != job.RefreshDone {
			return fmt.Sprintf("the late result was not refreshed: %+v", j.LateRefresh)
		}
		return ""
	})
	if j.State != job.StateUnknown || len(j.LateResults) != 1 || j.FenceHeld || j.LateRefresh.Attempt != 1 || refreshed.Load() != 2 {
		t.Errorf("after the late report: %v, %d refreshes", j, refreshed.Load())
	}
	if codes := m.explain(id); !strings.Contains(codes, "FORCE_RELEASED") || !strings.Contains(codes, "LATE_RESULT") || strings.Contains(codes, "FENCE_HELD") {
		t.Errorf("the explanation is %s", codes)
	}
}

// checkWatch checks that a watch printed each event once and in order, although a master was killed.
func checkWatch(t *testing.T, watch *programs.Process, want []job.Event) {
	t.Helper()
	watch.ExpectLine(`"kind":"FORCE_RELEASED"`)
	watch.Terminate()
	var got []job.Event
	for line := range strings.Lines(watch.Out()) {
		if !strings.HasPrefix(line, "{") {
			continue // of stderr: a master was away
		}
		var e job.Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Errorf("the watch printed %q: %v", line, err)
		}
		got = append(got, e)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the watch printed\n%+v\nthe history is\n%+v", got, want)
	}
}

// `job explain` says why a job waits, and each remedy that it names works.
func TestExplainPending(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	m.set("dispatch.paused", "true", "local_datasets.allowed", "true")
	id := m.admit(createLocal(t, typed, "idx"))
	if codes := m.explain(id); !strings.HasPrefix(codes, "DISPATCH_PAUSED") {
		t.Errorf("while dispatch is paused: %s", codes)
	}
	m.cliOK("backend", "drain", "1")
	m.cliOK("settings", "set", "dispatch.paused=false")
	if codes := m.explain(id); !strings.HasPrefix(codes, "NO_ELIGIBLE_BACKEND BACKEND_DRAINING") {
		t.Errorf("while the only backend drains: %s", codes)
	}
	m.cliOK("settings", "reset", "local_datasets.allowed")
	m.cliOK("backend", "undrain", "1")
	if codes := m.explain(id); !strings.HasPrefix(codes, "LOCAL_DATASET") {
		t.Errorf("while local datasets are not allowed: %s", codes)
	}
	m.set("local_datasets.allowed", "true")
	b.expectSend(id)
	m.untilState(id, job.StateRunning)
	if codes := m.explain(id); codes != "RUNNING DEADLINE BACKEND_ALIVE SLOT_HELD FENCE_HELD" {
		t.Errorf("while it runs: %s", codes)
	}
}
