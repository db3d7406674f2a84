package httpserver

import (
	"crypto/tls"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
)

// sources returns the certificates of a master and of a client, from one CA. renew gives the master another
// certificate.
func sources(t *testing.T) (server, client *tlsconf.Source, renew func()) {
	t.Helper()
	ca, err := tlsconf.NewCA("ca", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("ca.crt", ca.Cert)
	issue := func(r tlsconf.Request) {
		r.Validity = time.Hour
		pair, err := tlsconf.Issue(ca, r, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		write(r.Name+".key", pair.Key())
		write(r.Name+".crt", pair.Cert)
	}
	open := func(name string) *tlsconf.Source {
		s, err := tlsconf.Open(tlsconf.Config{Uses: []tlsconf.Use{tlsconf.UseHTTP}, Interval: -1, Files: tlsconf.Files{
			Cert: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key"), CA: filepath.Join(dir, "ca.crt"),
		}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
		return s
	}
	master := tlsconf.Request{Name: "m", Role: tlsconf.RoleMaster, Node: "m", Hosts: []string{"127.0.0.1"}}
	issue(master)
	issue(tlsconf.Request{Name: "prometheus", Role: tlsconf.RoleRead})
	server, client = open("m"), open("prometheus")
	return server, client, func() {
		issue(master)
		if err := server.Reload(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTLS(t *testing.T) {
	server, client, renew := sources(t)
	config, err := server.Server(tlsconf.ServerOptions{Clients: tlsconf.ClientsRequired, Protocols: []string{"http/1.1"}})
	if err != nil {
		t.Fatal(err)
	}
	s := started(t, Options{TLS: config, Listener: server.Listener(listen(t)), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if who := r.TLS.PeerCertificates[0].Subject.CommonName; r.Proto != "HTTP/1.1" || who != "prometheus" {
			t.Errorf("%s by %s", r.Proto, who)
		}
		page(w, r)
	})})
	dialler := func(config *tls.Config) *http.Client {
		transport := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}
		t.Cleanup(transport.CloseIdleConnections)
		return &http.Client{Transport: transport, Timeout: 20 * time.Second}
	}
	var serials []*big.Int
	verified := client.Client(tlsconf.Expect{Node: "m"})
	verify := verified.VerifyConnection
	verified.VerifyConnection = func(state tls.ConnectionState) error {
		serials = append(serials, state.PeerCertificates[0].SerialNumber)
		return verify(state)
	}
	https := dialler(verified)
	for range 2 {
		if status, body, err := fetch(t, https, "https://"+s.Addr()); err != nil || status != 200 || body != "up 1\n" {
			t.Fatalf("got %d %q, %v", status, body, err)
		}
	}
	// Renewed while the connection stands: it ends, and the same client gets the new certificate on the next.
	renew()
	if _, _, err := fetch(t, https, "https://"+s.Addr()); err != nil || len(serials) != 2 || serials[0].Cmp(serials[1]) == 0 {
		t.Errorf("after a renewal: %v, certificates %v", err, serials)
	}
	bare := client.Client(tlsconf.Expect{})
	bare.GetClientCertificate = nil
	old := client.Client(tlsconf.Expect{})
	old.MaxVersion, old.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA} //nolint:gosec // to see it refused
	for name, config := range map[string]*tls.Config{"no certificate": bare, "an old suite": old} {
		if _, _, err := fetch(t, dialler(config), "https://"+s.Addr()); err == nil {
			t.Errorf("let in with %s", name)
		}
	}
	if status, body, err := fetch(t, dialler(nil), "http://"+s.Addr()); err != nil || status != http.StatusBadRequest || !strings.Contains(body, "HTTPS") {
		t.Errorf("plain HTTP: %d %q, %v", status, body, err)
	}
}
