package app_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// pki is a directory of certificates.
type pki struct {
	t   *testing.T
	dir string
}

func (p pki) path(name string) string { return filepath.Join(p.dir, name) }

func (p pki) write(name string, content []byte) {
	p.t.Helper()
	if err := os.WriteFile(p.path(name), content, 0o600); err != nil {
		p.t.Fatal(err)
	}
}

func (p pki) ca(name string) tlsconf.Pair {
	p.t.Helper()
	ca, err := tlsconf.NewCA(name, time.Now(), time.Hour)
	if err != nil {
		p.t.Fatal(err)
	}
	return ca
}

// issue writes a certificate and its key.
func (p pki) issue(ca tlsconf.Pair, file string, r tlsconf.Request) {
	p.t.Helper()
	pair, err := tlsconf.Issue(ca, r, time.Now())
	if err != nil {
		p.t.Fatal(err)
	}
	p.write(file+".key", pair.Key())
	p.write(file+".crt", pair.Cert)
}

// config is a client's TLS with a certificate.
func (p pki) config(file string, cas ...tlsconf.Pair) *tls.Config {
	p.t.Helper()
	var bundle []byte
	for _, ca := range cas {
		bundle = append(bundle, ca.Cert...)
	}
	p.write(file+".ca", bundle)
	source, err := tlsconf.Open(tlsconf.Config{Uses: []tlsconf.Use{tlsconf.UseReport}, Interval: -1,
		Files: tlsconf.Files{Cert: p.path(file + ".crt"), Key: p.path(file + ".key"), CA: p.path(file + ".ca")}})
	if err != nil {
		p.t.Fatal(err)
	}
	if err := source.Close(); err != nil {
		p.t.Error(err)
	}
	return source.Client(tlsconf.Expect{Node: "master-1"})
}

func connect(t *testing.T, at string, secure *tls.Config) *thriftnet.Client {
	t.Helper()
	c, err := thriftnet.Dial(t.Context(), at, thriftnet.ClientConfig{Timeout: wait, TLS: secure})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// reporter returns a function that reports over one connection.
func reporter(t *testing.T, at string, secure *tls.Config) func() error {
	t.Helper()
	c := report.NewReportServiceClient(connect(t, at, secure))
	return func() error {
		_, err := c.ReportLanceIndexJobResult_(t.Context(), &report.TLanceIndexJobReport{
			JobID: 1, DispatchRevision: 1, InvocationID: "i", BeProcessEpoch: 1, ResultCode: 1,
		})
		return err
	}
}

// securedNode starts a node that wants certificates everywhere.
func securedNode(t *testing.T, p pki, ca tlsconf.Pair, log *lines) (a *app.App, reload func()) {
	t.Helper()
	p.write("ca.crt", ca.Cert)
	p.issue(ca, "m", tlsconf.Request{Name: "m", Role: tlsconf.RoleMaster, Node: "master-1", Hosts: []string{"127.0.0.1"}, Validity: time.Hour})
	overrides := map[string]string{
		"data_dir": p.path("data"), "tls.cert_file": p.path("m.crt"), "tls.key_file": p.path("m.key"), "tls.ca_file": p.path("ca.crt"),
		"raft.tls": "mutual", "report.tls": "mutual", "http.tls": "server", "http.auth": "required", "backend.tls": "mutual",
	}
	a, err := app.New(load(t, overrides), app.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), wait)
		defer cancel()
		if err := a.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	if err := errors.Join(a.Start(ctx), a.WaitReady(ctx)); err != nil {
		t.Fatal(err)
	}
	return a, func() { a.Reload(load(t, overrides), nil) }
}

func metricsPage(t *testing.T, c *http.Client, at string) (page string, err error) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+at+"/metrics", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r, err := c.Do(request)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		err = errors.Join(err, errors.New(r.Status))
	}
	return string(text), err
}

// A backend's connection does not outlive its certificate; with a new one it may report again.
func TestABackendsConnectionEndsWithItsCertificate(t *testing.T) {
	t.Parallel()
	p := pki{t, t.TempDir()}
	ca := p.ca("ca")
	a, _ := securedNode(t, p, ca, &lines{})
	backend := tlsconf.Request{Name: "be-1", Role: tlsconf.RoleBackend, Validity: time.Hour}
	p.issue(ca, "long", backend)
	short := p.config("long", ca).Clone()
	backend.Validity = time.Second
	var tell func() error
	// On a slow machine a certificate can expire before its first use. The next one then lasts longer.
	await.Until(t, wait, "no report is taken with a valid certificate", func() bool {
		backend.Validity += time.Second
		p.issue(ca, "short", backend)
		pair, err := tls.LoadX509KeyPair(p.path("short.crt"), p.path("short.key"))
		short.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, err }
		tell = reporter(t, a.Addrs().Report, short)
		return tell() == nil
	})
	await.Until(t, wait, "reports are taken though the certificate has expired", func() bool { return tell() != nil })
	if err := reporter(t, a.Addrs().Report, short)(); err == nil {
		t.Error("an expired certificate makes a new connection")
	}
	if err := reporter(t, a.Addrs().Report, p.config("long", ca))(); err != nil {
		t.Errorf("with a new certificate: %v", err)
	}
}

// With changed files what stands ends on every port, and no restart is needed. Who has a certificate of a CA that was
// taken out does not come back.
func TestConnectionsEndWhenCertificatesAreReloaded(t *testing.T) {
	t.Parallel()
	p := pki{t, t.TempDir()}
	before, after := p.ca("before"), p.ca("after")
	a, reload := securedNode(t, p, before, &lines{})
	at := a.Addrs()
	issue := func(ca tlsconf.Pair) {
		p.issue(ca, "ada", tlsconf.Request{Name: "ada", Role: tlsconf.RoleAdmin, Validity: time.Hour})
		p.issue(ca, "be-1", tlsconf.Request{Name: "be-1", Role: tlsconf.RoleBackend, Validity: time.Hour})
	}
	// each uses one connection to each port.
	each := func() map[string]func() error {
		transport := &http.Transport{TLSClientConfig: p.config("ada", before, after)}
		t.Cleanup(transport.CloseIdleConnections)
		return map[string]func() error{
			"report": reporter(t, at.Report, p.config("be-1", before, after)),
			"http": func() error {
				_, err := metricsPage(t, &http.Client{Transport: transport, Timeout: wait}, at.HTTP)
				return err
			},
		}
	}
	check := func(when string, uses map[string]func() error, works func(port string) bool) {
		t.Helper()
		for port, use := range uses {
			if err := use(); (err == nil) != works(port) {
				t.Errorf("%s, %s: %v", port, when, err)
			}
		}
	}
	all, none := func(string) bool { return true }, func(string) bool { return false }
	issue(before)
	standing := each()
	check("before", standing, all)
	reload()
	check("with the same files", standing, all)
	p.write("ca.crt", bytes.Join([][]byte{before.Cert, after.Cert}, nil))
	reload()
	check("over the connections of before", standing, func(port string) bool { return port == "http" }) // its client connects anew
	standing = each()
	check("with both CAs", standing, all)
	p.issue(after, "m", tlsconf.Request{Name: "m", Role: tlsconf.RoleMaster, Node: "master-1", Hosts: []string{"127.0.0.1"}, Validity: time.Hour})
	p.write("ca.crt", after.Cert)
	reload()
	check("without their CA", standing, none)
	check("anew without their CA", each(), none)
	issue(after)
	check("with the new CA", each(), all)
}

// All uses of TLS share the files, and a fault in them is told once.
func TestAKeyThatDoesNotFitIsToldOnce(t *testing.T) {
	t.Parallel()
	p := pki{t, t.TempDir()}
	ca := p.ca("ca")
	log := &lines{}
	_, reload := securedNode(t, p, ca, log)
	p.issue(ca, "other", tlsconf.Request{Name: "m", Role: tlsconf.RoleMaster, Node: "master-1", Hosts: []string{"127.0.0.1"}, Validity: time.Hour})
	if err := os.Rename(p.path("other.key"), p.path("m.key")); err != nil {
		t.Fatal(err)
	}
	log.take()
	reload()
	said := log.take()
	if strings.Count(said, "\n") != 1 || strings.Count(said, "private key does not match") != 1 || !strings.Contains(said, "raft, report, http, backend") {
		t.Errorf("the log says %s", said)
	}
}
