package localuser

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/otheruser"
)

func TestBothLookupsFindTheOwner(t *testing.T) {
	const server, caller = 54321, 54322
	for name, owner := range map[string]func(local, remote netip.AddrPort) (int, error){"netlink": ownerByNetlink, "proc": ownerByProc} {
		t.Run(name, func(t *testing.T) {
			if name == "netlink" && !netlinkFindsTCP() {
				t.Skip("this kernel has no tcp_diag")
			}
			expect := func(what string, local, remote netip.AddrPort, want int, wantErr error) {
				t.Helper()
				if uid, err := owner(local, remote); uid != want || !errors.Is(err, wantErr) {
					t.Errorf("%s: %d, %v; want %d, %v", what, uid, err, want, wantErr)
				}
			}
			var dialled, accepted net.Conn
			l := otheruser.Listen(t, server)
			otheruser.Do(t, caller, func() (err error) {
				dialled, err = new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
				return err
			})
			from, to := addressOf(dialled.LocalAddr()), addressOf(l.Addr())
			expect("the caller", from, to, caller, nil)
			expect("the listener", to, netip.AddrPort{}, server, nil)
			expect("before the accept", to, from, 0, errGone)
			expect("a connection that there is not", to, to, 0, errGone)
			otheruser.Do(t, server, func() (err error) {
				accepted, err = l.Accept()
				return err
			})
			defer accepted.Close()
			expect("after the accept", to, from, server, nil)
			_ = dialled.Close()
			_, _ = io.ReadAll(accepted) // until its end has arrived
			expect("a caller that has hung up", from, to, 0, errGone)
		})
	}
}
