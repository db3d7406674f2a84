// Package httpserver serves HTTP with the bounds that the library leaves open. They limit the number of connections,
// and the time of a connection, a request and an answer.
//
// Profiles of the process (/debug/pprof/) have their own listener, which only its own user can reach. It is off by
// default: profiles cost time, and they show what is in memory.
//
// HTTP/1.1 only: HTTP/2 makes many requests out of one connection, and with that many ways to overload a server.
package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/lancemaster/lancemaster/internal/localuser"
)

// Options say what a Server serves.
type Options struct {
	// Listener takes the connections.
	Listener net.Listener
	TLS      *tls.Config // nil: plain HTTP
	Handler  http.Handler
	// DebugAddress is where profiles are served: host:port of this machine's own; empty: nowhere.
	DebugAddress string
	Logger       *slog.Logger // default: discard
}

// Server is the HTTP side of one node.
type Server struct {
	log       *slog.Logger
	listeners []net.Listener
	servers   []*http.Server
	done      []chan struct{}
}

// Bounds of a connection. A handler that streams or waits extends the time for its answer.
const (
	headerTimeout = 5 * time.Second
	readTimeout   = 30 * time.Second
	writeTimeout  = 90 * time.Second
	idleTimeout   = 2 * time.Minute
	maxHeader     = 16 << 10
	maxConns      = 1024
	stopGrace     = time.Second
)

// Start serves until Stop.
func Start(o Options) (*Server, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Server{log: o.Logger}
	if o.DebugAddress != "" {
		var lc net.ListenConfig
		l, err := lc.Listen(context.Background(), "tcp", o.DebugAddress)
		if err != nil {
			return nil, fmt.Errorf("cannot listen on http.debug_listen %s: %w", o.DebugAddress, err)
		}
		if !ownMachine(l.Addr().String()) { // a name may lead elsewhere than it says
			return nil, errors.Join(fmt.Errorf("http.debug_listen %s can be reached from other machines; profiles show what is in memory, so listen on 127.0.0.1 or [::1]", o.DebugAddress), l.Close())
		}
		defer s.serve(localuser.Trust(localuser.Own).Guard(l, o.Logger, "fetch profiles as this process's user"), nil, debugRoutes())
	}
	s.serve(o.Listener, o.TLS, o.Handler)
	return s, nil
}

// serve serves one listener until Stop.
func (s *Server) serve(l net.Listener, secure *tls.Config, handler http.Handler) {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	crowd := newCrowd(maxConns)
	s.listeners = append(s.listeners, l)
	server := &http.Server{
		Handler:           handler,
		TLSConfig:         secure,
		Protocols:         &protocols,
		ConnState:         crowd.changed,
		ConnContext:       withOwnerCheck,
		ReadTimeout:       readTimeout,
		ReadHeaderTimeout: headerTimeout, // also of the TLS handshake
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	done := make(chan struct{})
	s.servers, s.done = append(s.servers, server), append(s.done, done)
	go func() {
		defer close(done)
		var err error
		if secure != nil {
			err = server.ServeTLS(l, "", "")
		} else {
			err = server.Serve(l)
		}
		if !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("the HTTP server ended", "address", l.Addr().String(), "error", err)
		}
	}()
}

// Addr returns the bound address as a client takes it: host:port, or unix:PATH.
func (s *Server) Addr() string {
	at := s.listeners[0].Addr()
	if at.Network() == "unix" {
		return "unix:" + at.String()
	}
	return at.String()
}

// DebugAddr returns the bound address of the profiles; empty when they are not served.
func (s *Server) DebugAddr() string {
	if len(s.listeners) < 2 {
		return ""
	}
	return s.listeners[1].Addr().String()
}

// Stop gives requests in progress a second, less when ctx ends before, and then
// cuts them. When it returns nothing of the server is left.
func (s *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopGrace)
	defer cancel()
	var errs []error
	for i, server := range s.servers {
		err := server.Shutdown(ctx)
		if err != nil {
			err = server.Close()
		}
		<-s.done[i]
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
