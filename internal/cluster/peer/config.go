package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/localuser"
)

// Config says how an endpoint runs. Self, Judge, and Bind or Listener have no default.
type Config struct {
	// Bind is the host:port to listen on. Port 0 takes a free one.
	Bind string
	// Advertise is the host:port under which other nodes reach this one. Empty means the bound
	// address, which must then be of one host.
	Advertise string

	// Self returns what this node says of itself now. It is called for each connection and request
	// and must not block.
	Self func() Identity
	// Judge is asked on both sides of each new connection, at Recheck, and when a request arrives. A nil error accepts
	// the other side: as a member, or as an untrusted node, which reaches only the open routes. An error, best a
	// *Refusal, ends the connection. Judge must not block. See Check and Decide.
	Judge func(kind Kind, other Identity) (member bool, err error)
	// Routes are what other members may request. Untrusted nodes may request only paths that begin with /open/. A
	// handler finds the caller with From. Both sides use the patterns: each has its own connections, at most 256 to a
	// node, and its own requests in the metrics.
	Routes *http.ServeMux
	// AddressOf returns where a member is reached.
	AddressOf func(nodeID string) (address string, ok bool)

	// ServerTLS and ClientTLS give the configuration of one connection, so that new certificates
	// count at the next. nodeID is whom the dialler means, or empty. Without a ServerName the host
	// of the address is verified. Both nil: plain TCP.
	ServerTLS func() (*tls.Config, error)
	ClientTLS func(conn net.Conn, nodeID string) (*tls.Config, error)
	// Track wraps each new connection, in or out, below TLS. The wrapper closes itself when its certificates expire.
	// nil: no wrapper.
	Track func(net.Conn) net.Conn

	// Holder returns the node id that a dialler's certificate names: it must be the one of its
	// identity. nil: any certificate that ServerTLS accepts will do.
	Holder func(tls.ConnectionState) (nodeID string, err error)

	// Users are those of this machine who may be at the other end of a connection on loopback; nil: all.
	Users localuser.Trust

	// MaxConns bounds the incoming connections (default 4096). Calls of members get half of them, and Raft a quarter.
	// Untrusted nodes get an eighth, and so do connections that are not identified yet. None of these can take the
	// others' room.
	MaxConns int
	// HandshakeTimeout bounds dialling and the handshake together, on either side (default 5s).
	HandshakeTimeout time.Duration
	// StallTimeout is how long a request from another member may pause before it is complete (default 5s). It also
	// bounds how long that member may take to accept the answer to a Raft request.
	StallTimeout time.Duration

	Logger     *slog.Logger          // default: none
	Registerer prometheus.Registerer // default: none

	// Dial and Listener replace TCP in tests.
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)
	Listener net.Listener
}

const (
	defaultMaxConns         = 4096
	defaultHandshakeTimeout = 5 * time.Second
	defaultStallTimeout     = 5 * time.Second

	// Bounds in bytes: of what Ask and Handle read, of an untrusted node's request, and of the head of a request or answer.
	maxMessage          = 16 << 20
	maxUntrustedRequest = 64 << 10
	maxHeader           = 64 << 10
	maxErrorText        = 4 << 10

	// clientIdle is how long the calling side keeps a connection without a request. serverIdle is longer, so that
	// normally the caller closes the connection and no request is lost.
	clientIdle = 60 * time.Second
	serverIdle = 3 * time.Minute
	// pieceTimeout bounds how long each piece of a request or answer may take. It may be on its way between this
	// node and somebody slow, whose request another master passes on.
	pieceTimeout = time.Minute
	// maxIdle and maxCalls bound the idle connections and all of them to one node, for each route. Each call that waits
	// and each stream of events takes one. The leader has room for those of several followers, see MaxConns.
	maxIdle  = 4
	maxCalls = 256
	// raftPerNode bounds the Raft connections that one node holds here. Raft keeps at most three idle ones. It needs a
	// few more to replicate, send a snapshot and ask for votes.
	raftPerNode = 16
	// closeGrace is how long Close waits for handlers whose context and connection it has ended.
	closeGrace = 2 * time.Second
)

func (c Config) withDefaults() Config {
	if c.MaxConns <= 0 {
		c.MaxConns = defaultMaxConns
	}
	if c.HandshakeTimeout <= 0 {
		c.HandshakeTimeout = defaultHandshakeTimeout
	}
	if c.StallTimeout <= 0 {
		c.StallTimeout = defaultStallTimeout
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Routes == nil {
		c.Routes = http.NewServeMux()
	}
	if c.AddressOf == nil {
		c.AddressOf = func(string) (string, bool) { return "", false }
	}
	if c.Track == nil {
		c.Track = func(conn net.Conn) net.Conn { return conn }
	}
	if c.Dial == nil {
		c.Dial = c.Users.Dialer(&net.Dialer{KeepAliveConfig: keepAlive})
	}
	return c
}

// keepAlive finds within about half a minute that a host has gone without a word.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 4}

func (c Config) validate() error {
	var faults []error
	if c.Self == nil || c.Judge == nil {
		faults = append(faults, errors.New("nobody says who this node is or judges others"))
	}
	if (c.ServerTLS == nil) != (c.ClientTLS == nil) {
		faults = append(faults, errors.New("TLS is configured for one direction only"))
	}
	if c.MaxConns < 8 {
		faults = append(faults, fmt.Errorf("at least 8 connections are needed, not %d", c.MaxConns))
	}
	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("endpoint of the Raft port refused: %w", err)
	}
	return nil
}

// listen binds the endpoint's address and finds the advertised one.
func (c Config) listen(ctx context.Context) (net.Listener, address, error) {
	listener := c.Listener
	if listener == nil {
		config := net.ListenConfig{KeepAliveConfig: keepAlive}
		var err error
		if listener, err = config.Listen(ctx, "tcp", c.Bind); err != nil {
			return nil, "", fmt.Errorf("cannot listen for other masters on raft.listen: %w", err)
		}
		listener = c.Users.Guard(listener, c.Logger, "run all masters as one user, or set raft.tls: mutual")
	}
	if c.Advertise != "" {
		return listener, address(c.Advertise), nil
	}
	if tcp, ok := listener.Addr().(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		err := fmt.Errorf("listening for other masters on all addresses (%s) needs an advertised address; set raft.advertise", c.Bind)
		return nil, "", errors.Join(err, listener.Close())
	}
	return listener, address(listener.Addr().String()), nil
}

// address is an address as it was configured, not resolved.
type address string

// Network returns "tcp".
func (address) Network() string { return "tcp" }

func (a address) String() string { return string(a) }
