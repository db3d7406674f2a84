package localuser_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/lancemaster/lancemaster/internal/localuser"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
)

func listen(t *testing.T, network, address string) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), network, address)
	if err != nil && network == "tcp6" {
		t.Skipf("this machine has no IPv6: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

var (
	own    = localuser.Trust(localuser.Own)
	nobody = localuser.Trust(func(int) bool { return false })
)

func namesThisUser(err error) bool {
	stranger, ok := errors.AsType[*localuser.StrangerError](err)
	return ok && stranger.UID == os.Geteuid()
}

func TestBothEndsKnowWhoIsAtTheOther(t *testing.T) {
	for network, address := range map[string]string{"tcp4": "127.0.0.1:0", "tcp6": "[::1]:0", "unix": filepath.Join(t.TempDir(), "s")} {
		t.Run(network, func(t *testing.T) {
			l := listen(t, network, address)
			dialled, err := own.Dialer(new(net.Dialer))(t.Context(), network, l.Addr().String()) // not accepted yet
			if err != nil {
				t.Fatal(err)
			}
			defer dialled.Close()
			accepted, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer accepted.Close()
			if err := errors.Join(own.CheckCaller(accepted), own.CheckServer(dialled)); err != nil {
				t.Error(err)
			}
			if err := nobody.CheckCaller(accepted); !namesThisUser(err) {
				t.Errorf("of the caller: %v", err)
			}
			if _, err := nobody.Dialer(new(net.Dialer))(t.Context(), network, l.Addr().String()); !namesThisUser(err) {
				t.Errorf("of the server: %v", err)
			}
		})
	}
}

// The kernel may name root as the owner of a socket that was closed.
func TestACallerThatHasHungUpIsNobody(t *testing.T) {
	l := listen(t, "tcp4", "127.0.0.1:0")
	for _, linger := range []int{-1, 0} { // 0 resets the connection
		t.Run(strconv.Itoa(linger), func(t *testing.T) {
			dialled, err := new(net.Dialer).DialTCP(t.Context(), "tcp4", netip.AddrPort{}, netip.MustParseAddrPort(l.Addr().String()))
			if err != nil {
				t.Fatal(err)
			}
			accepted, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer accepted.Close()
			if err := errors.Join(dialled.SetLinger(linger), dialled.Close()); err != nil {
				t.Fatal(err)
			}
			_, _ = io.ReadAll(accepted) // until its end has arrived
			if own.CheckCaller(accepted) == nil {
				t.Error("it is trusted")
			}
		})
	}
}

func TestAGuardClosesTheConnectionsOfStrangers(t *testing.T) {
	for want, trust := range map[string]localuser.Trust{"hello": own, "": nobody} {
		l := trust.Guard(listen(t, "tcp4", "127.0.0.1:0"), slog.New(slog.DiscardHandler), "")
		go greet(l)
		if got := hear(t, l); got != want {
			t.Errorf("it heard %q, want %q", got, want)
		}
	}
}

func greet(l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		_, _ = io.WriteString(conn, "hello")
		_ = conn.Close()
	}
}

func hear(t *testing.T, l net.Listener) string {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	heard, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(heard)
}
