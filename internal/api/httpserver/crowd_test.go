package httpserver

import (
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Whoever holds connections does not keep a health check out.
func TestAHealthCheckGetsInWhoeverHoldsConnections(t *testing.T) {
	s := started(t, Options{})
	silent := make([]net.Conn, 0, maxConns)
	for range maxConns {
		silent = append(silent, dial(t, s))
	}
	probe(t, s)
	// The oldest had to go for it, long before the server's own patience with it ended.
	if err := silent[0].SetReadDeadline(time.Now().Add(headerTimeout / 2)); err != nil {
		t.Fatal(err)
	}
	if _, err := silent[0].Read(make([]byte, 1)); err == nil || isTimeout(err) {
		t.Errorf("the oldest connection is still held: %v", err)
	}
}

func isTimeout(err error) bool {
	timeout, ok := err.(net.Error) //nolint:errorlint // as Read returns it
	return ok && timeout.Timeout()
}

// counted counts the connections of a listener that are open.
type counted struct {
	net.Listener
	open, most atomic.Int64
}

func (l *counted) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if n := l.open.Add(1); n > l.most.Load() { // the server accepts in one goroutine
		l.most.Store(n)
	}
	return &countedConn{Conn: c, gone: sync.OnceFunc(func() { l.open.Add(-1) })}, nil
}

type countedConn struct {
	net.Conn
	gone func()
}

func (c *countedConn) Close() error {
	c.gone()
	return c.Conn.Close()
}

// Unfinished requests and missing bodies take no more connections than allowed, and none from health checks.
func TestRequestsThatDoNotEndAreBounded(t *testing.T) {
	for name, sent := range map[string]string{
		"a body that does not come":  "POST /read HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n",
		"chunks that do not come":    "POST /read HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n",
		"a page that takes its time": "GET /wait HTTP/1.1\r\nHost: x\r\n\r\n",
		"a head that does not end":   "GET / HTTP/1.1\r\nHost: x\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			l := &counted{Listener: listen(t)}
			routes := http.NewServeMux()
			routes.Handle("/", page)
			routes.HandleFunc("/wait", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
			routes.HandleFunc("/read", func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
			s := started(t, Options{Listener: l, Handler: routes})
			for range maxConns + 50 {
				if _, err := dial(t, s).Write([]byte(sent)); err != nil {
					t.Fatal(err)
				}
			}
			probe(t, s)                                   // it gives up before readTimeout would free a connection
			if most := l.most.Load(); most > maxConns+1 { // another goes when one has come
				t.Errorf("%d connections were open at once, want at most %d", most, maxConns+1)
			}
		})
	}
}

// probe asks as a health check does, on a connection of its own.
func probe(t *testing.T, s *Server) {
	t.Helper()
	transport := &http.Transport{DisableKeepAlives: true}
	defer transport.CloseIdleConnections()
	if status, _, err := fetch(t, &http.Client{Transport: transport, Timeout: 20 * time.Second}, "http://"+s.Addr()); err != nil || status != http.StatusOK {
		t.Errorf("got %d, %v", status, err)
	}
}

// A request under way is cut for another only when all have one, and nothing stays counted that has gone.
func TestCrowd(t *testing.T) {
	c := newCrowd(2)
	pipe := func() (ours, theirs net.Conn) {
		ours, theirs = net.Pipe()
		t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
		return ours, theirs
	}
	closed := func(theirs net.Conn) bool {
		if theirs.SetReadDeadline(time.Now().Add(10*time.Millisecond)) != nil {
			return true
		}
		_, err := theirs.Read(make([]byte, 1))
		return err != nil && !isTimeout(err)
	}
	busy, busyEnd := pipe()
	idle, idleEnd := pipe()
	c.changed(busy, http.StateNew)
	c.changed(busy, http.StateActive)
	c.changed(idle, http.StateNew)
	third, _ := pipe()
	c.changed(third, http.StateNew)
	if closed(busyEnd) || !closed(idleEnd) {
		t.Error("the wrong one had to go")
	}
	c.changed(third, http.StateActive)
	fourth, _ := pipe()
	c.changed(fourth, http.StateNew)
	if !closed(busyEnd) || len(c.conns) != 2 {
		t.Errorf("with all busy the one that takes longest has to go; %d are left", len(c.conns))
	}
	for _, conn := range []net.Conn{busy, idle, third, fourth} {
		c.changed(conn, http.StateClosed)
	}
	if len(c.conns) != 0 {
		t.Errorf("%d connections are still counted", len(c.conns))
	}
}
