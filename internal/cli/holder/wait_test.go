package holder

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/test/memnet"
)

func statusOf(err error) int {
	if failure, ok := errors.AsType[*exit.Error](err); ok {
		return failure.Status
	}
	if err != nil {
		return exit.Failed
	}
	return exit.OK
}

// grantAll answers as a leader with the catalog lake, which grants each hold at once.
func grantAll(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Connection", "close") // so that each call dials
	_, _ = w.Write([]byte(`{"self": true, "catalogs": [{"name": "lake", "root": "s3://lake/db"}], "id": "h", "granted": true}`))
}

// masterWithOutage returns the client of a master that refuses connections while down says so.
func masterWithOutage(t *testing.T, down func() bool) *client.Client {
	t.Helper()
	const address = "127.0.0.1:8000"
	host := memnet.New(1).Host(netip.MustParseAddr("127.0.0.1"))
	listener, err := host.Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(grantAll), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	master, err := client.New(client.Config{Addresses: []string{address}, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if down() {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return host.Dial(ctx, network, address)
	}})
	if err != nil {
		t.Fatal(err)
	}
	return master
}

// holdByName takes and releases a hold on lake/items. It calls resolved between the two steps that need a master.
func holdByName(t *testing.T, master *client.Client, r *record, resolved func()) error {
	t.Helper()
	host := &local.Host{Warn: r.add}
	remote := local.Remote{NamedBy: "--addr", Connect: func() (*client.Client, error) { return master, nil }}
	h, err := New(t.Context(), host, remote, api.NewHold{ID: "h", Tables: []string{"lake/items"}}, time.Minute)
	if err != nil {
		return err
	}
	resolved()
	defer h.Release(t.Context())
	return h.Take(t.Context())
}

func TestAHoldByNameAwaitsItsMastersUntilTheTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		first, second time.Duration // the outages before and after the name is resolved
		status        int
	}{
		"they come back":               {first: 20 * time.Second, second: 20 * time.Second},
		"they stay down":               {first: time.Hour, status: exit.TimedOut},
		"both steps share the timeout": {first: 40 * time.Second, second: 40 * time.Second, status: exit.TimedOut},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &record{}
			began := time.Now()
			back := began.Add(c.first)
			master := masterWithOutage(t, func() bool { return time.Now().Before(back) })

			err := holdByName(t, master, r, func() { back = time.Now().Add(c.second) })

			if statusOf(err) != c.status || r.count("no master is available") == 0 {
				t.Fatalf("%s: it ends with %v, after %q", name, err, r.lines)
			}
			if took := time.Since(began); err != nil && (took.Round(time.Second) != time.Minute || !strings.Contains(err.Error(), "connection refused")) {
				t.Errorf("%s: after %s it ends with %v", name, took, err)
			}
		})
	}
}

func TestANameThatIsAlsoAFolderKeepsItsHintInAnOutage(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("lake", 0o755); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		err := holdByName(t, masterWithOutage(t, func() bool { return true }), &record{}, func() {})

		if statusOf(err) != exit.TimedOut || strings.Count(err.Error(), "write ./lake/items") != 1 {
			t.Errorf("it ends with %v", err)
		}
	})
}

func TestAMasterThatIsNotTrustedIsNotAwaited(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(grantAll))
	defer server.Close()
	master, err := client.New(client.Config{Addresses: []string{server.Listener.Addr().String()}, TLS: &tls.Config{MinVersion: tls.VersionTLS13}})
	if err != nil {
		t.Fatal(err)
	}

	err = holdByName(t, master, &record{}, func() {})

	if statusOf(err) != exit.Failed || !strings.Contains(err.Error(), "--tls-ca") {
		t.Errorf("it ends with %v", err)
	}
}
