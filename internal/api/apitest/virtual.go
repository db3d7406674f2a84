package apitest

import (
	"net/http"
	"net/netip"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/test/memnet"
)

// VirtualClient returns a client whose masters are these handlers, on a network in memory. It is for a synctest bubble,
// in which a test can check how long a call takes. A nil handler stands for an address at which nobody listens.
func VirtualClient(t testing.TB, masters ...http.Handler) *client.Client {
	t.Helper()
	loopback := netip.MustParseAddr("127.0.0.1")
	host := memnet.New(1).Host(loopback)
	cfg := client.Config{Dial: host.Dial}
	for i, handler := range masters {
		address := netip.AddrPortFrom(loopback, 8000+uint16(i)).String()
		cfg.Addresses = append(cfg.Addresses, address)
		if handler == nil {
			continue
		}
		listener, err := host.Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: handler} //nolint:gosec // its only client is the test
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(func() { _ = server.Close() })
	}
	return Client(t, cfg)
}
