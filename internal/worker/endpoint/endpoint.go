package endpoint

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/localuser"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Behaviour decides what becomes of a dispatch that has passed the checks every backend makes.
type Behaviour interface {
	// Dispatched answers a dispatch. If the answer is OK and the dispatch is no repetition, the work is run; its context
	// ends with the process that took the dispatch. An error ends the connection without an answer.
	Dispatched(ctx context.Context, d *backend.TLanceIndexJobDispatch) (*shared.TStatus, Work, error)
}

// Work is what an accepted dispatch leaves to do.
type Work func(ctx context.Context, to *Endpoint)

// Config says where an endpoint listens and how it behaves. All but the behaviour has a default.
type Config struct {
	Name            string // in logs
	Listen          string // BackendService; default 127.0.0.1:9060
	HeartbeatListen string // HeartbeatService; default 127.0.0.1:9050
	Version         string // told in heartbeats
	Behaviour       Behaviour
	ProcessEpoch    int64 // default: the time of New, UTC milliseconds
	// Heard is called for each accepted heartbeat, and may add to the answer; it may be nil.
	Heard func(from *backend.TMasterInfo, answer *backend.TBackendInfo)

	TLS       *tls.Config        // of both services; nil: plain TCP
	ReportTLS func() *tls.Config // of the next report; nil: plain TCP
	// Masters are the users of this machine who may call it on loopback, and get its reports; nil: all.
	Masters localuser.Trust

	RetryPause time.Duration // between attempts at a report; default 1 s
	Now        func() time.Time
	Logger     *slog.Logger // default: discard
	// ListenWith makes the listeners; default: TCP.
	ListenWith func(ctx context.Context, address string) (net.Listener, error)
}

// The default addresses.
const (
	DefaultListen          = "127.0.0.1:9060"
	DefaultHeartbeatListen = "127.0.0.1:9050"
)

// The largest request taken: a dispatch of the greatest legal size with room to spare.
const maxRequest = 4 << 20

// A handler that hangs on purpose does so until the endpoint stops or this has passed.
const requestTimeout = time.Hour

// Endpoint is a backend's two services and its way to report.
type Endpoint struct {
	cfg       Config
	service   *thriftnet.Server
	heartbeat *thriftnet.Server
	base      context.Context // ends with Stop
	end       context.CancelFunc
	running   sync.WaitGroup
	activity  activity

	connections connections

	mu     sync.Mutex
	state  process
	denied bool // see Deny
}

// New makes an endpoint. It does nothing until Start.
func New(cfg Config) (*Endpoint, error) {
	if cfg.Listen == "" {
		cfg.Listen = DefaultListen
	}
	if cfg.HeartbeatListen == "" {
		cfg.HeartbeatListen = DefaultHeartbeatListen
	}
	if cfg.ListenWith == nil {
		cfg.ListenWith = thriftnet.Listen
	}
	if cfg.Heard == nil {
		cfg.Heard = func(*backend.TMasterInfo, *backend.TBackendInfo) {}
	}
	if cfg.RetryPause <= 0 {
		cfg.RetryPause = time.Second
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.ProcessEpoch == 0 {
		cfg.ProcessEpoch = cfg.Now().UnixMilli()
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	e := &Endpoint{cfg: cfg}
	e.base, e.end = context.WithCancel(context.Background())
	e.state = newProcess(e.base, cfg.ProcessEpoch)
	var err error
	e.service, err = e.server("backend", cfg.Listen, backend.NewBackendServiceProcessor(service{e}))
	if err != nil {
		return nil, err
	}
	e.heartbeat, err = e.server("heartbeat", cfg.HeartbeatListen, backend.NewHeartbeatServiceProcessor(service{e}))
	return e, err
}

func (e *Endpoint) server(name, address string, processor thrift.TProcessor) (*thriftnet.Server, error) {
	return thriftnet.New(thriftnet.Config{
		Name: name, Address: address, Processor: processor,
		TLS: e.cfg.TLS, MaxMessage: maxRequest, RequestTimeout: requestTimeout, Logger: e.cfg.Logger,
		Listen: e.listen,
	})
}

func (e *Endpoint) listen(ctx context.Context, address string) (net.Listener, error) {
	l, err := e.cfg.ListenWith(ctx, address)
	if err != nil {
		return nil, err
	}
	return e.cfg.Masters.Guard(l, e.cfg.Logger, "run it as the master's user, or give both TLS"), nil
}

// Start listens on both ports and serves.
func (e *Endpoint) Start(ctx context.Context) error {
	if err := e.service.Start(ctx); err != nil {
		return err
	}
	if err := e.heartbeat.Start(ctx); err != nil {
		return errors.Join(err, e.service.Stop(ctx))
	}
	e.cfg.Logger.Info(e.cfg.Name+" listens", "backend", e.Addr().String(), "heartbeat", e.HeartbeatAddr().String(),
		"process_epoch", e.ProcessEpoch())
	return nil
}

// Stop ends both services and the work that is left, within ctx. When it returns nil nothing of the endpoint runs any
// more.
func (e *Endpoint) Stop(ctx context.Context) error {
	e.mu.Lock()
	e.state.end()
	e.end()
	e.mu.Unlock()
	e.connections.close()
	err := errors.Join(e.service.Stop(ctx), e.heartbeat.Stop(ctx))
	done := make(chan struct{})
	go func() { e.running.Wait(); close(done) }()
	select {
	case <-done:
		return err
	case <-ctx.Done():
		return errors.Join(err, fmt.Errorf("the work of a dispatch did not end: %w", ctx.Err()))
	}
}

// Addr returns where BackendService listens.
func (e *Endpoint) Addr() net.Addr { return e.service.Addr() }

// HeartbeatAddr returns where HeartbeatService listens.
func (e *Endpoint) HeartbeatAddr() net.Addr { return e.heartbeat.Addr() }

// ProcessEpoch returns the start time that heartbeats tell.
func (e *Endpoint) ProcessEpoch() int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state.epoch
}

// TimeLeft returns how long it is until the deadline of a dispatch.
func (e *Endpoint) TimeLeft(d *backend.TLanceIndexJobDispatch) time.Duration {
	return max(0, time.UnixMilli(d.DeadlineMs).Sub(e.cfg.Now()))
}

// Restart makes the endpoint what a restarted process would be. It has another process epoch, no memory of heartbeats
// or invocations, and no running worker.
func (e *Endpoint) Restart(epoch int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.base.Err() != nil {
		return
	}
	e.state.end()
	e.state = newProcess(e.base, epoch)
}

// portOf returns the port of an address that was listened on.
func portOf(a net.Addr) int32 {
	_, text, err := net.SplitHostPort(a.String())
	if err != nil {
		return 0
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return int32(port)
}
