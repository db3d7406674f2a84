package peer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// authority issues certificates for 127.0.0.1.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pool *x509.CertPool
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ok(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	ok(t, err)
	cert, err := x509.ParseCertificate(der)
	ok(t, err)
	a := &authority{cert: cert, key: key, pool: x509.NewCertPool()}
	a.pool.AddCert(cert)
	return a
}

func (a *authority) issue(t *testing.T) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ok(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	ok(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func serverTLS(config *tls.Config) func() (*tls.Config, error) {
	return func() (*tls.Config, error) { return config, nil }
}

// secured makes a node use certificates of an authority, both ways.
func (a *authority) secured(t *testing.T) func(*Config) {
	t.Helper()
	config := &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{a.issue(t)},
		ClientCAs: a.pool, RootCAs: a.pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
	return func(c *Config) {
		c.ServerTLS = serverTLS(config)
		c.ClientTLS = func(net.Conn, string) (*tls.Config, error) { return config, nil }
	}
}

func TestTLS(t *testing.T) {
	authority := newAuthority(t)
	a, b := start(t, member("m1"), authority.secured(t)), start(t, member("m2"), authority.secured(t))
	_, err := a.ask(within(t), b, "echo", strings.Repeat("x", 1<<20))
	ok(t, err)
	out, in := pair(t, a, b)
	_, err = out.Write([]byte("hello"))
	ok(t, err)
	if _, err := io.ReadFull(in, make([]byte, 5)); err != nil {
		t.Error(err)
	}
	ok(t, b.Close(within(t)))
	if _, err := out.Read(make([]byte, 1)); err == nil {
		t.Error("the connection stands")
	}
}

// A caller that goes away is noticed under TLS too.
func TestTLSCallersEnd(t *testing.T) {
	authority := newAuthority(t)
	started, ended := make(chan struct{}), make(chan struct{})
	with := func(c *Config) {
		authority.secured(t)(c)
		handle(c, "poll", func(ctx context.Context, _ Identity, _ string) (string, error) {
			close(started)
			<-ctx.Done()
			close(ended)
			return "", ctx.Err()
		})
	}
	a, b := start(t, member("m1"), with), start(t, member("m2"), with)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = a.ask(within(t), b, "poll", "")
	}()
	<-started
	a.killAll(func(*link) bool { return true })
	select {
	case <-ended:
	case <-time.After(patience):
		t.Error("the handler runs on")
	}
	<-done
}

func TestTLSThatDoesNotFit(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	plain := start(t, member("m1"), nil)
	a := start(t, member("m1"), ours.secured(t))
	b := start(t, member("m2"), theirs.secured(t))
	p := start(t, member("m2"), nil)
	dial := func(from, to *node) error {
		t.Helper()
		_, err := from.RaftStream().Dial(at(to, "m2"), patience)
		var refusal *Refusal
		if err == nil || errors.As(err, &refusal) {
			t.Fatalf("connected: %v", err)
		}
		return err
	}
	if err := dial(a, b); !strings.Contains(err.Error(), "TLS handshake") {
		t.Errorf("another authority: %v", err)
	}
	eventually(t, "it is not said", func() bool { return len(b.log.with("compare the certificates")) == 1 })
	if got := a.log.with("cannot talk to another master"); len(got) != 1 || !strings.Contains(got[0], "with=m2") {
		t.Errorf("the dialler says %v", got)
	}
	if err := dial(plain, b); !strings.Contains(err.Error(), "must use TLS or neither") {
		t.Errorf("plain to TLS: %v", err)
	}
	if err := dial(a, p); !strings.Contains(err.Error(), "TLS handshake") {
		t.Errorf("TLS to plain: %v", err)
	}
	eventually(t, "it is not said", func() bool { return len(p.log.with("both must use TLS or neither")) == 1 })
	// Who cannot load its certificates says so.
	broken := errors.New("no such file")
	c := start(t, member("m1"), func(c *Config) {
		c.ServerTLS = func() (*tls.Config, error) { return nil, broken }
		c.ClientTLS = func(net.Conn, string) (*tls.Config, error) { return nil, broken }
	})
	if err := dial(c, b); !errors.Is(err, broken) {
		t.Errorf("without certificates: %v", err)
	}
}

// With TLS 1.3 a certificate is refused after the handshake of who shows it.
func TestOfTLS(t *testing.T) {
	alert := fmt.Errorf("no answer: %w", &net.OpError{Op: "remote error", Err: errors.New("tls: unknown certificate authority")})
	for _, tt := range []struct {
		err  error
		want bool
	}{
		{&CallError{Err: alert}, true},
		{&CallError{Err: &tlsError{errors.New("x509: certificate signed by unknown authority")}}, true},
		{&Refusal{Code: CodeWrongCertificate}, true},
		{&Refusal{Code: CodeWrongNode}, false},
		{&CallError{Err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}}, false},
		{nil, false},
	} {
		if got := OfTLS(tt.err); got != tt.want {
			t.Errorf("%v: %v", tt.err, got)
		}
	}
	if got := failureReason(alert); got != failedTLS {
		t.Errorf("the alert counts as %s", got)
	}
}

// The configuration of each connection is asked for anew, with whom it is for.
func TestTLSIsAskedForAtEachConnection(t *testing.T) {
	authority := newAuthority(t)
	b := start(t, member("m2"), authority.secured(t))
	var asked []string
	a := start(t, member("m1"), func(c *Config) {
		authority.secured(t)(c)
		inner := c.ClientTLS
		c.ClientTLS = func(conn net.Conn, nodeID string) (*tls.Config, error) {
			asked = append(asked, nodeID)
			return inner(conn, nodeID)
		}
	})
	for range 2 {
		conn, err := a.RaftStream().Dial(at(b, "m2"), patience)
		ok(t, err)
		ok(t, conn.Close())
	}
	if len(asked) != 2 || asked[0] != "m2" {
		t.Errorf("asked for %q", asked)
	}
}

// heldBy is secured, with a word on whose certificates are.
func (a *authority) heldBy(t *testing.T, holder func(tls.ConnectionState) (string, error)) func(*Config) {
	t.Helper()
	secured := a.secured(t)
	return func(c *Config) {
		secured(c)
		c.Holder = holder
	}
}

// A master whose certificate is another's must not speak for itself with it.
func TestACertificateMustNameItsHolder(t *testing.T) {
	authority := newAuthority(t)
	for name, holder := range map[string]func(tls.ConnectionState) (string, error){
		"another node": func(tls.ConnectionState) (string, error) { return "m3", nil },
		"nobody":       func(tls.ConnectionState) (string, error) { return "", errors.New("it names no node") },
	} {
		t.Run(name, func(t *testing.T) {
			a := start(t, member("m1"), authority.secured(t))
			b := start(t, member("m2"), authority.heldBy(t, holder))
			_, err := a.ask(within(t), b, "echo", "")
			refusal, ok := errors.AsType[*Refusal](err)
			if !ok || refusal.Code != CodeWrongCertificate || !refusal.ByOther {
				t.Errorf("got %v", err)
			}
		})
	}
	a := start(t, member("m1"), authority.secured(t))
	b := start(t, member("m2"), authority.heldBy(t, func(tls.ConnectionState) (string, error) { return "m1", nil }))
	_, err := a.ask(within(t), b, "echo", "")
	ok(t, err)
}

// holder holds connections, and closes them from outside as is done when certificates end.
type holder struct {
	mu    sync.Mutex
	conns []net.Conn
}

func (h *holder) hold(c net.Conn) net.Conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.conns = append(h.conns, c)
	return c
}

func (h *holder) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.conns {
		_ = c.Close()
	}
}

// Certificates end, on whichever side: so do the connections that were made with them, and new ones are made.
func TestConnectionsThatAreEndedFromOutside(t *testing.T) {
	authority := newAuthority(t)
	for _, side := range []string{"dialler", "acceptor"} {
		t.Run(side, func(t *testing.T) {
			var held holder
			with := func(which string) func(*Config) {
				return func(c *Config) {
					authority.secured(t)(c)
					if which == side {
						c.Track = held.hold
					}
				}
			}
			a, b := start(t, member("m1"), with("dialler")), start(t, member("m2"), with("acceptor"))
			for range 3 {
				out, in := pair(t, a, b)
				_, err := a.ask(within(t), b, "echo", "")
				ok(t, err)
				held.end()
				for _, conn := range []net.Conn{out, in} {
					if _, err := conn.Read(make([]byte, 1)); err == nil || timedOut(err) {
						t.Errorf("a connection of Raft's stands: %v", err)
					}
					ok(t, conn.Close())
				}
				eventually(t, "connections are still known", func() bool { return len(a.snapshot())+len(b.snapshot()) == 0 })
			}
		})
	}
}
