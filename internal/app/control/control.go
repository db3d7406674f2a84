// Package control connects commands to the master on their own machine, through its control_socket. Whoever may open the
// socket could also change the data directory, so there are no tokens. Both ends are the same program: this is no API.
package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Init asks for a cluster on empty disks.
type Init struct {
	Snapshot string // the absolute path of a file to restore; empty: found a new cluster
	// Incarnation and After are those of backup.Options.
	Incarnation, After int64
}

// Initialized is the cluster that has begun.
type Initialized struct {
	ClusterID int32        `json:"cluster_id"`
	Restored  *backup.Plan `json:"restored,omitempty"`
}

// Master is what a master does for commands.
type Master struct {
	CheckInit   func(context.Context) error
	Init        func(context.Context, Init) (Initialized, error)
	PrepareStop func(context.Context) error
}

const (
	pathCheckInit   = "/check-init"
	pathInit        = "/init"
	pathPrepareStop = "/prepare-stop"
	maxMessage      = 1 << 16
)

// Serve answers on a socket until stop is called, which also cancels the calls under way.
func Serve(ctx context.Context, socket string, m Master) (stop func(context.Context) error, err error) {
	listener, err := thriftnet.Listen(ctx, "unix:"+socket)
	if err != nil {
		return nil, fmt.Errorf("%w; create its directory, or change control_socket", err)
	}
	routes := http.NewServeMux()
	routes.Handle("POST "+pathInit, handle(m.Init))
	routes.Handle("POST "+pathCheckInit, handleBare(m.CheckInit))
	routes.Handle("POST "+pathPrepareStop, handleBare(m.PrepareStop))
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	server := &http.Server{Handler: routes, ReadHeaderTimeout: 10 * time.Second, BaseContext: func(net.Listener) context.Context { return life }}
	go func() { _ = server.Serve(listener) }() // until Shutdown
	return func(ctx context.Context) error {
		cancel()
		return server.Shutdown(ctx)
	}, nil
}

// handleBare serves a call without argument and result.
func handleBare(do func(context.Context) error) http.HandlerFunc {
	return handle(func(ctx context.Context, none struct{}) (struct{}, error) { return none, do(ctx) })
}

func handle[In, Out any](do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		// Only after the whole body does the server notice a caller that hangs up.
		body, err := io.ReadAll(io.LimitReader(r.Body, maxMessage))
		if err = errors.Join(err, json.Unmarshal(body, &in)); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		out, err := do(r.Context(), in)
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		_ = json.NewEncoder(w).Encode(out) // the caller reports a lost answer
	}
}

// Client calls the master that listens on a socket.
type Client struct {
	Socket string
	// Patience is how long to wait for a master that is still starting.
	Patience time.Duration
}

// CheckInit returns why Init would be refused now.
func (c Client) CheckInit(ctx context.Context) error {
	return c.call(ctx, pathCheckInit, struct{}{}, &struct{}{})
}

// Init founds or restores the cluster.
func (c Client) Init(ctx context.Context, in Init) (out Initialized, err error) {
	err = c.call(ctx, pathInit, in, &out)
	return out, err
}

// PrepareStop returns once the master can be stopped without costing the quorum.
func (c Client) PrepareStop(ctx context.Context) error {
	return c.call(ctx, pathPrepareStop, struct{}{}, &struct{}{})
}

func (c Client) call(ctx context.Context, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	conn, err := c.dial(ctx)
	if err != nil {
		return fmt.Errorf("no master answers on its control socket: %w; run this beside a running master, as its user", err)
	}
	defer conn.Close()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://master"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	transport := http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("the master did not answer: %w; see its log", err)
	}
	defer answer.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(answer.Body, maxMessage)); err != nil {
		return fmt.Errorf("the master's answer broke off: %w; see its log", err)
	}
	if answer.StatusCode != http.StatusOK {
		return errors.New(strings.TrimSpace(string(body)))
	}
	return json.Unmarshal(body, out)
}

func (c Client) dial(ctx context.Context) (net.Conn, error) {
	deadline := time.Now().Add(c.Patience)
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", c.Socket)
		if err == nil || !time.Now().Before(deadline) {
			return conn, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(100 * time.Millisecond):
		}
	}
}
