package service

import (
	"context"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/httpserver"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/worker"
)

// workerStop is how long a worker may take to stop: a commit that has begun is waited for.
const workerStop = time.Minute

// Masters are those that a worker serves.
type Masters interface {
	Register(context.Context, job.Address) error
	AnnounceStop(context.Context, job.Address) error
}

// registered is a worker that keeps itself registered.
type registered struct {
	*worker.Worker
	end  context.CancelFunc
	done chan struct{}
}

func (r registered) Done() <-chan error { return nil }

func (r registered) Disconnect() {} // for Done only

func (r registered) Stop(ctx context.Context) error {
	r.end()
	err := r.Worker.Stop(ctx)
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	return err
}

// announceStop tells the masters that the worker's silence will be no failure. It waits long enough for an election.
func announceStop(ctx context.Context, masters Masters, at job.Address, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := masters.AnnounceStop(ctx, at); err != nil {
		log.Info("the masters were not notified of the stop, so they will report this worker as down", "error", err.Error())
	}
}

// Worker runs one until a signal comes, and keeps it registered under a host. Unless health is nil, it answers probes
// there from before its self-test until it has stopped.
func Worker(ctx context.Context, cfg worker.Config, masters Masters, host string, health net.Listener) error {
	log := cfg.Endpoint.Logger
	w, err := worker.New(cfg)
	if err != nil {
		return err
	}
	if health != nil {
		probes, err := httpserver.Start(httpserver.Options{Listener: health, Handler: w.Health(), Logger: log})
		if err != nil {
			return err
		}
		defer func() { _ = probes.Stop(ctx) }() // the process ends anyway
	}
	signals, end := StopSignals(syscall.SIGHUP) // the terminal was closed
	defer end()
	return Run(ctx, Lifecycle{
		Signals:     signals,
		StopTimeout: func() time.Duration { return workerStop },
		Start: func(ctx context.Context) (Node, error) {
			if err := w.Start(ctx); err != nil {
				return nil, err
			}
			at := job.Address{Host: host, BePort: portOf(w.Addr()), HeartbeatPort: portOf(w.HeartbeatAddr())}
			log.Info("the worker registers itself", "host", at.Host, "port", at.BePort, "heartbeat_port", at.HeartbeatPort)
			life, end := context.WithCancel(context.WithoutCancel(ctx))
			r := registered{Worker: w, end: end, done: make(chan struct{})}
			go func() {
				defer close(r.done)
				w.KeepRegistered(life, func(ctx context.Context) error { return masters.Register(ctx, at) })
				announceStop(ctx, masters, at, log)
			}()
			return r, nil
		},
		Started: func() error { return nil },
	})
}

func portOf(a net.Addr) int32 {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return int32(tcp.Port) //nolint:gosec // a port
	}
	return 0
}
