package tlsconf

import (
	"crypto/tls"
	"maps"
	"net"
	"slices"
	"time"
)

// tracked is a connection that TLS goes over. It closes itself when the certificates end that TLS was agreed on with.
type tracked struct {
	net.Conn
	source *Source
	expiry *time.Timer // nil until the handshake has shown a certificate; guarded by source.holding
}

// Track returns a connection for TLS to go over, with a configuration of Server or ClientOver. It is closed when
// changed files are loaded, and when the certificate at its other end expires.
func (s *Source) Track(c net.Conn) net.Conn {
	h := &tracked{Conn: c, source: s}
	s.tracking.Lock()
	defer s.tracking.Unlock()
	s.tracked[h] = struct{}{}
	return h
}

// Listener returns a listener whose connections are tracked.
func (s *Source) Listener(l net.Listener) net.Listener { return listener{l, s} }

type listener struct {
	net.Listener
	source *Source
}

// Accept waits for a connection.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.source.Track(c), nil
}

// NetConn returns the connection below, as that of tls.Conn does.
func (h *tracked) NetConn() net.Conn { return h.Conn }

// Close closes the connection and forgets it.
func (h *tracked) Close() error {
	h.source.tracking.Lock()
	delete(h.source.tracked, h)
	if h.expiry != nil {
		h.expiry.Stop()
	}
	h.source.tracking.Unlock()
	return h.Conn.Close()
}

// expire has the connection end with a certificate.
func (h *tracked) expire(at time.Time) {
	h.source.tracking.Lock()
	defer h.source.tracking.Unlock()
	if _, open := h.source.tracked[h]; open {
		h.expiry = time.AfterFunc(time.Until(at), func() { _ = h.Close() })
	}
}

// endAll closes what was agreed on with other files. Both sides connect again by themselves.
func (s *Source) endAll() {
	s.tracking.Lock()
	all := slices.Collect(maps.Keys(s.tracked))
	s.tracking.Unlock()
	for _, h := range all {
		_ = h.Close() // it has nothing to say
	}
}

// ending has a connection that is held end with the certificate that verify has found good.
func ending(c net.Conn, verify func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		err := verify(state)
		if h, ok := c.(*tracked); ok && err == nil && len(state.PeerCertificates) > 0 {
			h.expire(state.PeerCertificates[0].NotAfter)
		}
		return err
	}
}
