package stub

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
)

// Stub is a running backend.
type Stub = endpoint.Endpoint

// Config says where a stub listens and how it behaves.
type Config = endpoint.Config

// Behaviour decides what becomes of a dispatch that has passed the checks every backend makes.
type Behaviour = endpoint.Behaviour

// The default addresses.
const (
	DefaultListen          = endpoint.DefaultListen
	DefaultHeartbeatListen = endpoint.DefaultHeartbeatListen
)

// New makes a stub. It does nothing until Start. Without a behaviour it refuses every dispatch.
func New(cfg Config) (*Stub, error) {
	if cfg.Behaviour == nil {
		cfg.Behaviour = NotImplemented{}
	}
	s := &sockets{listenWith: cfg.ListenWith}
	if s.listenWith == nil {
		s.listenWith = thriftnet.Listen
	}
	cfg.Name, cfg.ListenWith, cfg.Behaviour = "stub backend", s.listen, garbler{cfg.Behaviour, s}
	return endpoint.New(cfg)
}

// errGarbage is the answer of a behaviour that wants garbage to be sent.
var errGarbage = errors.New("it is answered with garbage")

// garbage begins like a strict binary message and goes on with a length nobody should believe.
var garbage = []byte{0x80, 0x01, 0x00, 0x02, 0x7f, 0xff, 0xff, 0xff, 'g', 'a', 'r', 'b', 'a', 'g', 'e', 0}

// garbler sends the garbage that a behaviour wants.
type garbler struct {
	Behaviour
	sockets *sockets
}

func (g garbler) Dispatched(ctx context.Context, d *backend.TLanceIndexJobDispatch) (*shared.TStatus, endpoint.Work, error) {
	answer, work, err := g.Behaviour.Dispatched(ctx, d)
	if errors.Is(err, errGarbage) {
		g.sockets.write(thriftnet.Peer(ctx), garbage)
		err = thrift.ErrAbandonRequest
	}
	return answer, work, err
}

// sockets remembers the raw connections by their peers' addresses, for answers that no protocol
// would write.
type sockets struct {
	listenWith func(ctx context.Context, address string) (net.Listener, error)

	mu   sync.Mutex
	open map[string]net.Conn
}

func (s *sockets) listen(ctx context.Context, address string) (net.Listener, error) {
	l, err := s.listenWith(ctx, address)
	if err != nil {
		return nil, err
	}
	return listener{Listener: l, sockets: s}, nil
}

// write writes raw bytes to a peer; a failure is the peer's to notice.
func (s *sockets) write(peer string, raw []byte) {
	s.mu.Lock()
	conn := s.open[peer]
	s.mu.Unlock()
	if conn != nil && conn.SetWriteDeadline(time.Now().Add(time.Second)) == nil {
		_, _ = conn.Write(raw)
	}
}

type listener struct {
	net.Listener
	sockets *sockets
}

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.sockets.mu.Lock()
	defer l.sockets.mu.Unlock()
	if l.sockets.open == nil {
		l.sockets.open = map[string]net.Conn{}
	}
	l.sockets.open[conn.RemoteAddr().String()] = conn
	return &socket{Conn: conn, sockets: l.sockets}, nil
}

type socket struct {
	net.Conn
	sockets *sockets
}

// NetConn returns the connection below, as that of tls.Conn does.
func (c *socket) NetConn() net.Conn { return c.Conn }

func (c *socket) Close() error {
	c.sockets.mu.Lock()
	delete(c.sockets.open, c.RemoteAddr().String())
	c.sockets.mu.Unlock()
	return c.Conn.Close()
}
