package tlsconf

import (
	"net"
	"testing"
	"time"
)

// A node makes and ends many connections between two loads.
func TestAClosedConnectionIsForgotten(t *testing.T) {
	s := &Source{tracked: map[*tracked]struct{}{}}
	near, far := net.Pipe()
	for _, c := range []net.Conn{s.Track(near), s.Track(far)} {
		h, ok := c.(*tracked)
		if !ok {
			t.Fatalf("held as a %T", c)
		}
		h.expire(time.Now().Add(time.Hour))
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if h.expiry.Stop() {
			t.Error("its timer runs on")
		}
		h.expire(time.Now())
	}
	if len(s.tracked) != 0 {
		t.Errorf("%d are known", len(s.tracked))
	}
}
