// Package simworker is a worker that runs no engine: a function says how long each job takes and how it ends. It speaks
// the real protocol, over loopback or over memnet in virtual time, and keeps nothing of ended jobs, so that a thousand
// of them fit into a test.
package simworker

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Dispatch is what a master sends.
type Dispatch = backend.TLanceIndexJobDispatch

// Report is how a job ended.
type Report = report.TLanceIndexJobReport

// Config describes a worker. Only Work is required.
type Config struct {
	Host       string // that it listens on; default 127.0.0.1
	Slots      int32  // 0: it announces nothing, as a backend that is no worker
	ShortSlots int32
	// Work says how long a job takes, and what is reported then; see Result. It is called concurrently.
	Work func(*Dispatch) (time.Duration, *Report)
	// CommitsEarly makes it ask for a permit before a job's time too, so that it may be committing all along.
	CommitsEarly bool
	// Ended is called when a job's time is over, before its report is sent. It is not called for a cancelled job.
	Ended func(*Dispatch, *Report)
	// Listen and Dial replace TCP, for example with those of a memnet.Host.
	Listen func(ctx context.Context, network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// Result returns the report of an outcome.
func Result(d *Dispatch, outcome job.WorkerOutcome, figures map[string]int64) *Report {
	r := scripted.ResultOf(d, shared.TLanceIndexResultCode(outcome.Code()))
	r.Outcome, r.Figures, r.SanitizedMessage = new(string(outcome)), figures, new("simulated: "+string(outcome))
	r.MayRetry = new(outcome == job.OutcomeUnreachable || outcome == job.OutcomeConflict ||
		outcome == job.OutcomeFailed || outcome == job.OutcomeUnknown)
	if d.IntegrityJSON != nil && (outcome == job.OutcomeDone || outcome == job.OutcomeNothingToDo) {
		r.IntegrityJSON = new("{}") // no damage
	}
	return r
}

// Worker is a running worker. Register its Address with the masters.
type Worker struct {
	cfg      Config
	about    backend.TBackendInfo
	be, beat *thriftnet.Server
	life     context.Context
	end      context.CancelFunc
	running  sync.WaitGroup

	mu     sync.Mutex
	master *backend.TMasterInfo
	jobs   map[string]context.CancelFunc // by invocation, until reported
}

// Start starts a worker.
func Start(cfg Config) (*Worker, error) {
	if cfg.Host == "" {
		cfg.Host = "127.0.0.1"
	}
	if cfg.Listen == nil {
		cfg.Listen = new(net.ListenConfig).Listen
	}
	w := &Worker{cfg: cfg, about: about(cfg), jobs: map[string]context.CancelFunc{}}
	w.life, w.end = context.WithCancel(context.Background())
	var err error
	if w.be, err = w.serve(backend.NewBackendServiceProcessor(w)); err != nil {
		return nil, err
	}
	if w.beat, err = w.serve(backend.NewHeartbeatServiceProcessor(w)); err != nil {
		return nil, errors.Join(err, w.be.Stop(w.life))
	}
	return w, nil
}

func about(cfg Config) backend.TBackendInfo {
	info := backend.TBackendInfo{BeStartTime: new(time.Now().UnixMilli()), Version: new("simulated")}
	if cfg.Slots == 0 {
		return info
	}
	info.Slots = &cfg.Slots
	info.ShortSlots = &cfg.ShortSlots
	info.Protocol = new(int32(job.WorkerProtocol))
	info.Engine, info.LocalFiles, info.JobMemoryBytes = new("simulated"), new(true), new(int64(1<<40))
	for _, k := range mutation.All() {
		info.Mutations = append(info.Mutations, k.Name)
	}
	for _, t := range indextype.All() {
		info.IndexTypes = append(info.IndexTypes, string(t.Name))
	}
	return info
}

func (w *Worker) serve(processor thrift.TProcessor) (*thriftnet.Server, error) {
	s, err := thriftnet.New(thriftnet.Config{
		Name: "simulated worker", Address: net.JoinHostPort(w.cfg.Host, "0"), Processor: processor,
		Listen: func(ctx context.Context, address string) (net.Listener, error) {
			return w.cfg.Listen(ctx, "tcp", address)
		},
	})
	if err != nil {
		return nil, err
	}
	return s, s.Start(w.life)
}

// Stop ends the worker. Its jobs are lost.
func (w *Worker) Stop(ctx context.Context) error {
	w.end()
	err := errors.Join(w.be.Stop(ctx), w.beat.Stop(ctx))
	w.running.Wait()
	return err
}

// Address is where the worker listens.
func (w *Worker) Address() job.Address {
	return job.Address{Host: w.cfg.Host, BePort: port(w.be), HeartbeatPort: port(w.beat)}
}

func port(s *thriftnet.Server) int32 {
	_, text, _ := net.SplitHostPort(s.Addr().String())
	n, _ := strconv.ParseInt(text, 10, 32) // the address of a listener has a port
	return int32(n)
}

// Heartbeat learns where to report, stops cancelled jobs and lists the others.
func (w *Worker) Heartbeat(_ context.Context, from *backend.TMasterInfo) (*backend.THeartbeatResult_, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.master == nil || from.Epoch >= w.master.Epoch {
		w.master = from
	}
	for _, id := range from.CancelledInvocations {
		if cancel := w.jobs[id]; cancel != nil {
			cancel()
		}
	}
	info := w.about
	for id := range w.jobs {
		info.Jobs = append(info.Jobs, &backend.TLanceIndexJobProgress{InvocationID: id, Stage: "simulating"})
	}
	return &backend.THeartbeatResult_{Status: &shared.TStatus{}, BackendInfo: &info}, nil
}

// SubmitLanceIndexJob starts a job at once: keeping to the slots is the master's task.
func (w *Worker) SubmitLanceIndexJob(_ context.Context, d *Dispatch) (*shared.TStatus, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithCancel(w.life)
	w.jobs[d.InvocationID] = cancel
	w.running.Go(func() {
		defer cancel()
		w.deliver(w.work(ctx, d))
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.jobs, d.InvocationID)
	})
	return &shared.TStatus{}, nil
}

func (w *Worker) work(ctx context.Context, d *Dispatch) *Report {
	takes, r := w.cfg.Work(d)
	if w.cfg.CommitsEarly && !w.permitted(ctx, d) || !pass(ctx, takes) || !w.permitted(ctx, d) {
		return Result(d, job.OutcomeStopped, nil)
	}
	if w.cfg.Ended != nil {
		w.cfg.Ended(d, r)
	}
	return r
}

// permitted asks for the permit that a commit needs, until a leader answers.
func (w *Worker) permitted(ctx context.Context, d *Dispatch) bool {
	if !d.GetNeedsPermits() {
		return true
	}
	request := &report.TLanceIndexJobPermitRequest{
		JobID: d.JobID, DispatchRevision: d.DispatchRevision, InvocationID: d.InvocationID, BeProcessEpoch: d.BeProcessEpoch,
		InvocationSecret: d.InvocationSecret,
	}
	var answer *shared.TStatus
	ask := func(c *report.ReportServiceClient) (err error) {
		answer, err = c.PermitLanceIndexJob(ctx, request)
		return err
	}
	for w.call(ask) != nil {
		if !pass(ctx, retryPause) {
			return false
		}
	}
	return answer.StatusCode == shared.TStatusCode_OK
}

// retryPause is the time between two tries of a call.
const retryPause = time.Second

// deliver repeats a report until a master takes it.
func (w *Worker) deliver(r *Report) {
	send := func(c *report.ReportServiceClient) error {
		_, err := c.ReportLanceIndexJobResult_(w.life, r)
		return err
	}
	for w.life.Err() == nil && w.call(send) != nil {
		pass(w.life, retryPause)
	}
}

func (w *Worker) call(f func(*report.ReportServiceClient) error) error {
	w.mu.Lock()
	master := w.master
	w.mu.Unlock()
	if master == nil {
		return errors.New("no heartbeat has said where to report")
	}
	at := net.JoinHostPort(master.NetworkAddress.Hostname, strconv.Itoa(int(master.NetworkAddress.Port)))
	c, err := thriftnet.Dial(w.life, at, thriftnet.ClientConfig{Dial: w.cfg.Dial, Timeout: 15 * time.Second})
	if err != nil {
		return err
	}
	defer c.Close()
	return f(report.NewReportServiceClient(c))
}

// pass waits, and reports whether ctx lasted.
func pass(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
