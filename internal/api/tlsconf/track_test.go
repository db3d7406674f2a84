package tlsconf_test

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// between makes a TLS connection. holds are the sources that hold its two ends.
func between(t *testing.T, client, server *tlsconf.Source, holds ...*tlsconf.Source) *tls.Conn {
	t.Helper()
	config, err := server.Server(tlsconf.ServerOptions{Clients: tlsconf.ClientsRequired})
	if err != nil {
		t.Fatal(err)
	}
	out, in := net.Pipe()
	for _, s := range holds {
		if s == client {
			out = s.Track(out)
		} else {
			in = s.Track(in)
		}
	}
	dial := client.ClientOver(out, tlsconf.Expect{Node: "a"})
	dial.ServerName = "localhost"
	near, far := tls.Client(out, dial), tls.Server(in, config)
	go func() { _, _ = io.Copy(far, far) }()
	if err := echo(near); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = near.NetConn().Close(), far.NetConn().Close() })
	return near
}

// Each side closes the connection when the other side's certificate expires, to the second.
func TestAConnectionEndsWithTheCertificateAtItsOtherEnd(t *testing.T) {
	for _, short := range []string{"client", "server"} {
		t.Run(short, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca := newCA(t, "ca")
				source := func(name string, r tlsconf.Request) *tlsconf.Source {
					r.Validity = day / 2
					if name == short {
						r.Validity = time.Hour
					}
					pair, err := tlsconf.Issue(ca, r, time.Now())
					if err != nil {
						t.Fatal(err)
					}
					return open(t, newPlace(t, pair, ca))
				}
				client, server := source("client", master("b")), source("server", master("a"))
				other := server
				if short == "server" {
					other = client
				}
				conn := between(t, client, server, other)
				await.Pass(time.Hour - time.Second)
				if err := echo(conn); err != nil {
					t.Errorf("before its end: %v", err)
				}
				await.Pass(2 * time.Second)
				if err := echo(conn); err == nil {
					t.Error("the connection stands")
				}
			})
		})
	}
}

// When either side loads other files, the connection ends, even during its handshake.
func TestConnectionsEndWithTheFilesOfEitherSide(t *testing.T) {
	ca := newCA(t, "ca")
	for _, side := range []string{"client", "server"} {
		ours, theirs := newPlace(t, issue(t, ca, master("b")), ca), newPlace(t, issue(t, ca, master("a")), ca)
		client, server := open(t, ours), open(t, theirs)
		loads, files, node := client, ours, "b"
		if side == "server" {
			loads, files, node = server, theirs, "a"
		}
		conn := between(t, client, server, client, server)
		silent, _ := net.Pipe()
		silent = loads.Track(silent)
		reload(t, loads)
		if err := echo(conn); err != nil {
			t.Errorf("the %s has the same files: %v", side, err)
		}
		files.put(issue(t, ca, master(node)))
		reload(t, loads)
		if err := echo(conn); err == nil {
			t.Errorf("the %s has other files, and the connection stands", side)
		}
		if _, err := silent.Write([]byte("x")); err == nil {
			t.Errorf("the %s has other files, and a handshake may go on with the old", side)
		}
	}
}
