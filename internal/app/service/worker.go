package service

import (
	"context"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/worker"
)

// workerStop is how long a worker may take to stop: a commit that has begun is waited for.
const workerStop = time.Minute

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
func announceStop(ctx context.Context, c *client.Client, at job.Address, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if _, err := c.WorkerStopped(ctx, at); err != nil {
		log.Info("the masters were not notified of the stop, so they will report this worker as down", "error", err.Error())
	}
}

// Worker runs one until a signal comes, and keeps it registered under a host.
func Worker(ctx context.Context, cfg worker.Config, c *client.Client, host string, log *slog.Logger) error {
	signals, end := StopSignals(syscall.SIGHUP) // the terminal was closed
	defer end()
	return Run(ctx, Lifecycle{
		Signals:     signals,
		StopTimeout: func() time.Duration { return workerStop },
		Start: func(ctx context.Context) (Node, error) {
			w, err := worker.New(cfg)
			if err != nil {
				return nil, err
			}
			if err := w.Start(ctx); err != nil {
				return nil, err
			}
			at := job.Address{Host: host, BePort: portOf(w.Addr()), HeartbeatPort: portOf(w.HeartbeatAddr())}
			log.Info("the worker registers itself", "host", at.Host, "port", at.BePort, "heartbeat_port", at.HeartbeatPort)
			life, end := context.WithCancel(context.WithoutCancel(ctx))
			r := registered{Worker: w, end: end, done: make(chan struct{})}
			go func() {
				defer close(r.done)
				w.KeepRegistered(life, func(ctx context.Context) error {
					_, err := c.RegisterWorker(ctx, at)
					return err
				})
				announceStop(ctx, c, at, log)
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
