//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// withRemote starts a master with the catalog "remote", whose datasets it cannot read.
func withRemote(t *testing.T, more ...string) *master {
	t.Helper()
	m := startMaster(t, more...)
	m.set("admission.enabled", "true", "backend.heartbeat_interval", "200ms", "admission.max_unresolved_per_table", "1000",
		"admission.max_unresolved_per_catalog", "1000", "admission.max_unresolved_global", "1000")
	m.putCatalog(catalog.Catalog{Name: "remote", Store: "store", Refresher: none()})
	return m
}

func remote(n int) intake.Submission {
	return createRemote("remote", "s3://bucket/t", fmt.Sprintf("idx_%d", n))
}

// succeed returns a script that reports success at once.
func succeed(b *scriptedBackend) func(*backend.TLanceIndexJobDispatch) scripted.Answer {
	return func(d *backend.TLanceIndexJobDispatch) scripted.Answer {
		return scripted.Answer{Then: func(ctx context.Context) {
			b.ReportUntilTaken(ctx, nil, scripted.ResultOf(d, shared.TLanceIndexResultCode_NATIVE_OK))
		}}
	}
}

// Many clients ask for one index name at once, and only one gets a job. Many repeat one request id, and all get the
// same job.
func TestAtOnce(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	const callers = 16
	ask16 := func(request func(int) intake.Submission) (ids map[job.ID]int, refused int) {
		ids = map[job.ID]int{}
		var mu sync.Mutex
		var running sync.WaitGroup
		for n := range callers {
			running.Go(func() {
				answer, err := m.client.Submit(t.Context(), request(n))
				mu.Lock()
				defer mu.Unlock()
				switch refusal, ok := errors.AsType[*api.Problem](err); {
				case err == nil:
					ids[answer.Job.ID]++
				case ok && refusal.Code == refuse.CodeFenceHeld:
					refused++
				default:
					t.Errorf("submitting: %v", err)
				}
			})
		}
		running.Wait()
		return ids, refused
	}
	if ids, refused := ask16(func(n int) intake.Submission {
		return createRemote("remote", "s3://bucket/t", []string{"Name", "NAME", "name"}[n%3])
	}); len(ids) != 1 || refused != callers-1 {
		t.Errorf("one name was given to jobs %v, and refused %d times", ids, refused)
	}
	if ids, refused := ask16(func(int) intake.Submission {
		r := remote(1)
		r.RequestID = "the same"
		return r
	}); len(ids) != 1 || refused != 0 {
		t.Errorf("one request id became jobs %v, and was refused %d times", ids, refused)
	}
	if jobs := m.list(); len(jobs) != 2 {
		t.Errorf("there are jobs %v, want two", idsOf(jobs))
	}
}

// A backend that hangs keeps its slots, and other backends get their jobs in time.
func TestHungBackend(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	hung, good := newBackend(t), newBackend(t)
	hung.Always(scripted.Answer{Held: hung.Context().Done()})
	good.OnSubmit(succeed(good))
	hungID, goodID := m.register(hung), m.register(good)
	const jobs = 12
	var ids []job.ID
	for n := range jobs {
		ids = append(ids, m.admit(remote(n)))
	}
	programs.Eventually(t, patience, func() string {
		done, running := 0, 0
		for _, j := range m.list() {
			switch {
			case j.State == job.StateCommitted && j.Dispatch.BackendID == goodID:
				done++
			case j.State == job.StateRunning && j.Dispatch.BackendID == hungID:
				running++
			}
		}
		if running > 2 {
			t.Fatalf("the hung backend has %d jobs, and two slots", running)
		}
		if done+running < jobs {
			return fmt.Sprintf("%d of %v are done, %d hang", done, ids, running)
		}
		return ""
	})
}

// dispatch.max_per_round limits how many jobs are sent in one interval.
func TestBucket(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	m.set("dispatch.max_per_round", "3", "dispatch.interval", "1h", "dispatch.max_inflight_per_backend", "100", "dispatch.paused", "true")
	b := newBackend(t)
	m.register(b)
	for n := range 5 {
		m.admit(remote(n))
	}
	m.set("dispatch.paused", "false")
	programs.Eventually(t, patience, func() string {
		if n := len(b.AllSends()); n < 3 {
			return fmt.Sprintf("%d jobs were sent, want 3", n)
		}
		return ""
	})
	b.expectBeats(5)
	if n := len(b.AllSends()); n != 3 {
		t.Errorf("%d jobs were sent in one interval, want 3", n)
	}
}

// A job that cannot be prepared stays PENDING and delays no other. It is sent once it can be prepared.
func TestUnprepared(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	b := newBackend(t)
	b.OnSubmit(succeed(b))
	m.register(b)
	secret := filepath.Join(t.TempDir(), "secret")
	m.putCatalog(catalog.Catalog{Name: "locked", Store: "other", Refresher: none(), Options: []catalog.Option{{Key: "aws_secret_access_key", Ref: "file:" + secret}}})
	waits := m.admit(createRemote("locked", "s3://bucket/t", "waits"))
	m.untilMetric(`lancemaster_dispatches_total{class="unprepared"}`, 1)
	m.untilDone(m.admit(remote(1)))
	if j := m.job(waits); j.State != job.StatePending {
		t.Fatalf("the job that cannot be prepared is %s", j.State)
	}
	if err := os.WriteFile(secret, []byte("opened"), 0o600); err != nil {
		t.Fatal(err)
	}
	if d := b.expectSend(waits); d.StorageOptions["aws_secret_access_key"] != "opened" {
		t.Error("the secret did not reach the backend")
	}
	m.untilDone(waits)
}

// A PENDING job can be cancelled, and a RUNNING job cannot.
func TestCancel(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	m.set("dispatch.paused", "true")
	b := newBackend(t)
	m.register(b)
	id := m.admit(remote(1))
	m.cliOK("job", "cancel", fmt.Sprint(id))
	j := m.job(id)
	if j.State != job.StateNotCommitted || j.FenceHeld || j.IsOpen || j.Result == nil || j.Result.Reason != job.ReasonCancelledBeforeDispatch {
		t.Errorf("the cancelled job is %v", j)
	}
	if r := m.cli("job", "wait", fmt.Sprint(id)); r.Code != 3 {
		t.Errorf("job wait on a cancelled job: want exit code 3, %s", r)
	}
	m.set("dispatch.paused", "false")
	next := m.admit(remote(1))
	b.expectSend(next)
	m.untilState(next, job.StateRunning)
	checkRefused(t, m.cli("job", "cancel", fmt.Sprint(next)), "WRONG_STATE", "RUNNING")
	if n := len(b.SentTo(id)); n != 0 {
		t.Errorf("the cancelled job was sent")
	}
}

// An operator can free the slot of an UNKNOWN job. That changes nothing else.
func TestReleaseSlot(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	b := newBackend(t)
	b.Always(scripted.Answer{Cut: true})
	m.register(b)
	id := m.admit(remote(1))
	m.untilState(id, job.StateUnknown)
	m.cliOK("job", "release-slot", fmt.Sprint(id), "--note", "the worker's machine is gone", "--yes")
	j := m.job(id)
	if j.SlotHeld || !j.FenceHeld || j.State != job.StateUnknown || j.SlotRelease == nil || j.SlotRelease.Actor != actor {
		t.Errorf("after the release the job is %v", j)
	}
}

// A master that was suspended sends nothing late, and no job twice.
func TestSuspended(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	m.set("dispatch.send_window", "200ms", "dispatch.max_inflight_per_backend", "1000", "dispatch.max_per_round", "1000")
	b := newBackend(t)
	b.OnSubmit(succeed(b))
	m.register(b)
	n := 0
	for range 5 {
		var running sync.WaitGroup
		for range 10 {
			n++
			r := remote(n)
			running.Go(func() {
				// The answer may come late. untilSettled checks that it comes.
				if _, err := m.client.Submit(t.Context(), r); err != nil {
					t.Errorf("submitting %s: %v", r.IndexName, err)
				}
			})
		}
		await.Moment(time.Duration(n) * time.Millisecond) // somewhere in the middle
		m.proc.Signal(syscall.SIGSTOP)
		await.Moment(600 * time.Millisecond) // past the send window
		m.proc.Signal(syscall.SIGCONT)
		running.Wait()
	}
	programs.Eventually(t, patience, func() string {
		jobs := m.list()
		for _, j := range jobs {
			if j.IsOpen {
				return fmt.Sprintf("job %d is still open: %v", j.ID, j)
			}
			sent := len(b.SentTo(j.ID))
			if sent > 1 || sent == 0 && j.State != job.StateNotCommitted || sent == 1 && j.State != job.StateCommitted {
				t.Errorf("job %d was sent %d times and is %s", j.ID, sent, j.State)
			}
		}
		if len(jobs) != n {
			t.Errorf("there are %d jobs, want %d", len(jobs), n)
		}
		return ""
	})
}

// Backends may use other protocols.
func TestProtocols(t *testing.T) {
	t.Parallel()
	for name, speak := range map[string]thriftnet.ClientConfig{
		"compact":        {Protocol: thriftnet.Compact},
		"binary-framed":  {Framed: true},
		"compact-framed": {Protocol: thriftnet.Compact, Framed: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBackendSpeaking(t, speak)
			b.OnSubmit(succeed(b))
			m := withRemote(t, "--backend-protocol", name, "--report-protocol", name)
			m.register(b)
			m.untilDone(m.admit(remote(1)))
		})
	}
}

// A master can be stopped while it starts.
func TestStopWhileStarting(t *testing.T) {
	t.Parallel()
	m := newMaster(t)
	for _, ms := range []int{20, 100, 400, 900, 1200} {
		after := time.Duration(ms) * time.Millisecond
		m.launch()
		await.Moment(after)
		m.proc.TerminateAnyhow()
		if out := m.proc.Out(); strings.Contains(out, "level=ERROR") {
			t.Errorf("told to stop after %s, the master said\n%s", after, out)
		}
	}
	m.start()
}
