package thriftnet

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// Share has a server share its port with HTTP; call it before Start. The listener accepts the connections whose first byte,
// after TLS, can begin an HTTP request. They are the caller's from then on.
func (s *Server) Share() net.Listener {
	s.http = &handover{server: s, conns: make(chan net.Conn), closed: make(chan struct{})}
	return s.http
}

// handover is the listener of Share.
type handover struct {
	server *Server
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (h *handover) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *handover) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

func (h *handover) Addr() net.Addr { return h.server.Addr() }

// takes reports whether a byte begins the method of an HTTP request. No Thrift message begins so.
func (h *handover) takes(first byte) bool { return h != nil && 'A' <= first && first <= 'Z' }

// handOver gives a connection to the listener of Share.
func (c *conn) handOver(read *bufio.Reader) {
	s, ours := c.server, false
	c.once.Do(func() { ours = true }) // the server closes it no more
	if !ours {
		return
	}
	var given net.Conn = peeked{c.nc, read}
	if secure, ok := c.nc.(*tls.Conn); ok {
		given = peekedTLS{peeked{secure, read}, secure}
	}
	_ = given.SetReadDeadline(time.Time{}) // if it is closed, the next read says so
	select {
	case s.http.conns <- given:
		return
	case <-s.http.closed:
	case <-s.draining:
	}
	_ = given.Close()
}

// refuseClearText answers HTTP without TLS as an HTTPS server does, since clients explain that answer.
func (c *conn) refuseClearText(handshake error) {
	record, ok := errors.AsType[tls.RecordHeaderError](handshake)
	if ok && record.Conn != nil && c.server.http.takes(record.RecordHeader[0]) {
		_ = record.Conn.SetWriteDeadline(time.Now().Add(c.server.cfg.WriteTimeout))
		_, _ = io.WriteString(record.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n") // it may be gone
	}
}

// peeked is a connection whose first bytes are in a buffer.
type peeked struct {
	net.Conn
	read *bufio.Reader
}

func (p peeked) Read(b []byte) (int, error) { return p.read.Read(b) }

// peekedTLS also shows an HTTP server who has connected.
type peekedTLS struct {
	peeked
	secure *tls.Conn
}

func (p peekedTLS) ConnectionState() tls.ConnectionState { return p.secure.ConnectionState() }

// Close does not wait to send TLS's farewell.
func (p peekedTLS) Close() error { return p.secure.NetConn().Close() }
