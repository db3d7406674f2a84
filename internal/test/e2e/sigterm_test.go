//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

const (
	sigtermRounds  = 4
	sigtermClients = 6
	sigtermLoad    = 300 * time.Millisecond
)

// A master is stopped under load. It answers every call that it had accepted, ends cleanly, and loses no acknowledged
// job.
func TestSigtermUnderLoad(t *testing.T) {
	t.Parallel()
	b := newBackend(t)
	m := startMaster(t)
	m.set("admission.enabled", "true", "dispatch.max_inflight_per_backend", "1000", "dispatch.max_per_round", "10000",
		"admission.max_unresolved_per_table", "10000", "admission.max_unresolved_per_catalog", "10000",
		"admission.max_unresolved_global", "10000", "backend.heartbeat_interval", "500ms")
	m.putCatalog(catalog.Catalog{Name: "c", Store: "store", Refresher: none()})
	b.OnSubmit(func(d *backend.TLanceIndexJobDispatch) scripted.Answer {
		if d.JobID%4 == 0 { // a send is always under way
			return scripted.Answer{Held: b.Context().Done()}
		}
		return scripted.Answer{Then: func(ctx context.Context) {
			b.ReportUntilTaken(ctx, nil, scripted.ResultOf(d, shared.TLanceIndexResultCode_NATIVE_OK))
		}}
	})
	m.register(b)
	load := &steadyLoad{t: t, master: m}
	waited := m.admit(createRemote("c", "s3://bucket/waited", "waited"))
	for round := range sigtermRounds {
		load.round(round, waited)
	}
	if load.answers.Load() == 0 || load.acknowledgements() == 0 {
		t.Error("no call was answered; this test checked nothing")
	}
}

// steadyLoad is clients that make calls until the master is gone.
type steadyLoad struct {
	t       *testing.T
	master  *master
	answers atomic.Int64

	mu           sync.Mutex
	acknowledged map[job.ID]string
}

func (l *steadyLoad) acknowledgements() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acknowledged)
}

func (l *steadyLoad) round(n int, waited job.ID) {
	l.t.Helper()
	var told atomic.Bool // SIGTERM was sent
	var running sync.WaitGroup
	for i := range sigtermClients {
		running.Go(func() { l.client(&told, l.mixed(fmt.Sprintf("r%d_c%d", n, i), waited), &http.Transport{}) })
	}
	long := request{path: fmt.Sprintf("/jobs/%d?after_revision=%d&wait=20s", waited, int64(1<<40))} // for what will not happen
	running.Go(func() { l.client(&told, func() request { return long }, &http.Transport{}) })
	// Unlike a long poll, a stream shows that it was accepted while it waits, and so must be ended in order.
	running.Go(func() { l.client(&told, func() request { return request{path: "/events"} }, &http.Transport{}) })
	running.Go(func() {
		l.client(&told, func() request { return request{path: fmt.Sprint("/jobs/", waited)} }, &http.Transport{DisableKeepAlives: true})
	})
	running.Go(func() { l.reporter(&told, waited) })
	await.Moment(sigtermLoad)
	told.Store(true)
	l.master.proc.Terminate()
	running.Wait()
	l.master.start()
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, name := range l.acknowledged {
		if j := l.master.job(id); j.Target.IndexName != name {
			l.t.Errorf("job %d is for index %s, and was acknowledged for %s", id, j.Target.IndexName, name)
		}
	}
}

// A second signal ends the process at once.
func TestSecondSignal(t *testing.T) {
	t.Parallel()
	m := withRemote(t)
	b := newBackend(t)
	b.Always(scripted.Answer{Held: b.Context().Done()}) // a send under way is waited for
	m.register(b)
	b.expectSend(m.admit(remote(1)))
	m.proc.Signal(syscall.SIGTERM)
	programs.Eventually(t, patience, func() string {
		if s, err := m.status(); err == nil && s.Ready {
			return "the master has not begun to stop"
		}
		return ""
	})
	m.proc.Signal(syscall.SIGTERM)
	m.proc.Wait(patience)
	if code := m.proc.ExitCode(); code != 1 || !strings.Contains(m.proc.Out(), "stopped at once by a second signal") {
		t.Errorf("the master ended with exit code %d; want 1, because of the second signal", code)
	}
	m.start()
}

// request is one call of the API, made once.
type request struct {
	path   string
	submit *intake.Submission
}

// client makes calls until one gets no answer. Unlike package client, it repeats none.
func (l *steadyLoad) client(told *atomic.Bool, next func() request, over *http.Transport) {
	defer over.CloseIdleConnections()
	for end := time.Now().Add(patience); time.Now().Before(end); {
		var accepted atomic.Bool
		accept := func() { accepted.Store(true) }
		err := l.call(next(), over, &httptrace.ClientTrace{Got100Continue: accept, GotFirstResponseByte: accept})
		if !l.goesOn(told, accepted.Load(), err) {
			return
		}
	}
	l.t.Error("the master did not stop serving")
}

func (l *steadyLoad) call(r request, over http.RoundTripper, trace *httptrace.ClientTrace) error {
	ctx, cancel := context.WithTimeout(httptrace.WithClientTrace(context.Background(), trace), patience)
	defer cancel()
	method, body := http.MethodGet, io.Reader(http.NoBody)
	if r.submit != nil {
		text, err := json.Marshal(r.submit)
		if err != nil {
			return err
		}
		method, body = http.MethodPost, bytes.NewReader(text)
	}
	q, err := http.NewRequestWithContext(ctx, method, "http://"+l.master.http+api.Prefix+r.path, body)
	if err != nil {
		return err
	}
	q.GetBody = nil
	q.Header.Set("Content-Type", "application/json")
	if r.submit != nil {
		q.Header.Set("Expect", "100-continue") // so that the master says when a handler has the call
	}
	answer, err := over.RoundTrip(q)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || r.submit == nil || answer.StatusCode != http.StatusOK {
		return err // a refusal is an answer
	}
	var made api.Submitted
	if err := json.Unmarshal(text, &made); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acknowledged == nil {
		l.acknowledged = map[job.ID]string{}
	}
	l.acknowledged[made.Job.ID] = r.submit.IndexName
	return nil
}

// reporter sends false reports until one gets no answer.
func (l *steadyLoad) reporter(told *atomic.Bool, id job.ID) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	conn, err := thriftnet.Dial(ctx, l.master.report, thriftnet.ClientConfig{Timeout: patience})
	if err != nil {
		l.t.Errorf("dialling before the stop: %v", err)
		return
	}
	defer conn.Close()
	c := report.NewReportServiceClient(conn)
	for {
		_, err := c.ReportLanceIndexJobResult_(ctx, &report.TLanceIndexJobReport{
			JobID: int64(id), DispatchRevision: 1, InvocationID: "forged", ResultCode: shared.TLanceIndexResultCode_NATIVE_OK, InvocationSecret: ptr(wrongSecret),
		})
		if !l.goesOn(told, false, err) {
			return
		}
	}
}

// goesOn checks how a call ended. It may stay unanswered only after the signal, and only if the master had not accepted
// it: a master that stops closes idle connections, and may miss a request that is on its way.
func (l *steadyLoad) goesOn(told *atomic.Bool, accepted bool, err error) bool {
	var application thrift.TApplicationException
	if err == nil || errors.As(err, &application) {
		l.answers.Add(1)
		return true
	}
	if !told.Load() || accepted {
		l.t.Errorf("a call was not answered (signal sent: %v, call accepted: %v): %v", told.Load(), accepted, err)
	}
	return false
}

// mixed alternates between submissions and reads.
func (l *steadyLoad) mixed(prefix string, waited job.ID) func() request {
	n := 0
	return func() request {
		n++
		switch n % 4 {
		case 0:
			return request{path: "/jobs?limit=10"}
		case 1:
			return request{path: fmt.Sprint("/jobs/", waited)}
		}
		s := createRemote("c", "s3://bucket/t", fmt.Sprintf("%s_%d", prefix, n))
		return request{path: "/jobs", submit: &s}
	}
}
