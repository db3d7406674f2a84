//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

// Settings can be read, changed and reset. A restart keeps them, and who changed them.
func TestSettings(t *testing.T) {
	t.Parallel()
	m := startMaster(t)
	const name = "dispatch.execute_deadline"
	get := func() api.Setting {
		all, err := m.client.Settings(t.Context())
		m.need(err, "listing settings")
		i := slices.IndexFunc(all.Settings, func(s api.Setting) bool { return s.Name == name })
		return all.Settings[i]
	}
	if s := get(); s.Value != "24h" || s.Default != "24h" || s.Type != "duration" || s.Help == "" || s.ChangedBy != "" {
		t.Errorf("the untouched setting is %+v", s)
	}
	m.set(name, "90m")
	if s := get(); s.Value != "1h30m" || s.ChangedBy != actor || s.ChangedAt == 0 {
		t.Errorf("after 90m the setting is %+v, want 1h30m by %s", s, actor)
	}
	m.set(name, "1m", "dispatch.max_per_round", "3")
	m.kill()
	m.start()
	if s := get(); s.Value != "1m" {
		t.Errorf("after kill -9 the setting is %+v, want 1m", s)
	}
	_, err := m.client.ChangeSettings(t.Context(), map[string]*string{name: nil})
	m.need(err, "resetting")
	if s := get(); s.Value != "24h" {
		t.Errorf("after the reset the setting is %+v", s)
	}
	history, err := m.client.SettingsHistory(t.Context(), name, 100)
	m.need(err, "reading the history")
	var got []string
	for _, c := range history.Changes {
		if c.Actor == job.ActorSystem { // the formation journals every default
			continue
		}
		got = append(got, c.Old+">"+c.New)
		if c.Name != name || c.Actor != actor || c.At == 0 || c.Index == 0 {
			t.Errorf("a change is kept as %+v", c)
		}
	}
	if want := "1m>24h 1h30m>1m 24h>1h30m"; strings.Join(got, " ") != want {
		t.Errorf("the history is %q, want %q", got, want)
	}
	if len(history.Changes) > 0 && !history.Changes[0].Reset {
		t.Errorf("the newest change is no reset: %+v", history.Changes[0])
	}
}

// While dispatch.paused is true, jobs stay PENDING. When it becomes false, they are sent without waiting for a round.
func TestPaused(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	m.set("dispatch.interval", "1h")
	m.set("dispatch.paused", "true")
	id := m.admit(createLocal(t, typed, "i"))
	b.expectBeats(3)
	if j := m.job(id); j.State != job.StatePending || len(b.SentTo(id)) != 0 {
		t.Fatalf("while paused the job became %s", j.State)
	}
	r := m.cli("job", "wait", "1", "--timeout", "200ms")
	if r.Code != 5 {
		t.Errorf("job wait that times out: want exit code 5, %s", r)
	}
	m.set("dispatch.paused", "false")
	b.report(scripted.ResultOf(b.expectSend(id), shared.TLanceIndexResultCode_NATIVE_OK))
	m.untilDone(id)
	if r := m.cli("job", "wait", "1", "--timeout", "30s"); r.Code != 0 {
		t.Errorf("job wait on a COMMITTED job: want exit code 0, %s", r)
	}
}

// A submitted job does not wait for a round either: the next one is an hour away.
func TestSentAtOnce(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	m.set("dispatch.interval", "1h")
	for _, name := range []string{"a", "b"} {
		b.expectSend(m.admit(createLocal(t, typed, name)))
	}
}

// An UNKNOWN job ends a wait with exit code 4, and keeps its index name.
func TestUnknown(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	b.Always(scripted.Answer{Cut: true})
	r := m.cli(createArgs(t, "i", "--wait")...)
	if r.Code != 4 {
		t.Errorf("index create --wait: want exit code 4, %s", r)
	}
	if r := m.cli("job", "wait", "1", "--timeout", "30s"); r.Code != 4 || !strings.Contains(r.Stdout+r.Stderr, "UNKNOWN") {
		t.Errorf("job wait: want exit code 4 and the state, %s", r)
	}
	if j := m.job(1); j.State != job.StateUnknown || !j.FenceHeld || !j.SlotHeld || j.Result.Code != job.CodeNoTrustedResult {
		t.Errorf("the job is %+v; want UNKNOWN, its fence and slot held", j)
	}
	checkRefused(t, m.cli(createArgs(t, "I")...), "job 1")
}

// After its deadline a job is UNKNOWN, and still holds its slot and index name.
func TestDeadline(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	r := createLocal(t, typed, "i")
	r.ExecuteDeadline = times.Duration(700 * time.Millisecond)
	id := m.admit(r)
	d := b.expectSend(id)
	if left := time.Until(time.UnixMilli(d.DeadlineMs)); left > 2*time.Second {
		t.Errorf("the backend is given %s", left)
	}
	j := m.untilState(id, job.StateUnknown)
	if !j.FenceHeld || !j.SlotHeld || j.Refresh.State != job.RefreshNotRequired {
		t.Errorf("after its deadline the job holds fence %v, slot %v, refresh %s", j.FenceHeld, j.SlotHeld, j.Refresh.State)
	}
}

// Slots limit how many jobs a backend has. The next job is sent when a slot is free.
func TestSlots(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	first, second := m.admit(createLocal(t, typed, "a")), m.admit(createLocal(t, typed, "b"))
	b.expectSend(first)
	b.expectSend(second)
	third := m.admit(createLocal(t, typed, "c"))
	b.expectBeats(3)
	if j := m.job(third); j.State != job.StatePending {
		t.Fatalf("with both slots held the third job is %s", j.State)
	}
	b.terminated(scripted.TerminationOf(b.expectSend(first)))
	b.expectSend(third)
	if j := m.job(first); j.State != job.StateRunning || !j.FenceHeld {
		t.Errorf("a termination proof made the job %s, fence %v; want RUNNING, held", j.State, j.FenceHeld)
	}
	b.report(scripted.ResultOf(b.expectSend(first), shared.TLanceIndexResultCode_NATIVE_OK))
	m.untilDone(first)
}
