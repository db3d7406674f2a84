//go:build real

package real

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// secured is a master with TLS on all ports, and the files of one worker.
type secured struct {
	*table
	master *programs.Process
	at     []string
}

func newSecured(t *testing.T) *secured {
	t.Helper()
	s := &secured{table: &table{t: t, folder: t.TempDir()}, at: programs.FreeAddresses(t, 5)}
	s.succeeds("tls", "ca", "--out", s.file("pki"))
	s.issue("master", "--role", "master", "--node", "m", "--host", "127.0.0.1")
	s.issue("worker", "--role", "worker", "--host", "127.0.0.1")
	s.issue("admin", "--role", "admin")
	s.master = programs.Launch(t, "master", nil, programs.Path(t, "lancemaster"), "serve", "--data-dir", s.file("data"),
		"--http-listen", s.at[0], "--report-listen", s.at[1], "--raft-listen", "127.0.0.1:0",
		"--tls-cert-file", s.file("master/master.crt"), "--tls-key-file", s.file("master/master.key"), "--tls-ca-file", s.file("pki/ca.crt"),
		"--http-auth", "required", "--http-tls", "server", "--report-tls", "mutual", "--backend-tls", "mutual")
	s.env = s.as("admin")
	s.shows("leads", "doctor")
	s.succeeds("settings", "set", "backend.heartbeat_interval=500ms")
	return s
}

func (s *secured) file(name string) string { return filepath.Join(s.folder, name) }

func (s *secured) issue(name string, flags ...string) {
	s.t.Helper()
	s.succeeds(append([]string{"tls", "cert", "--force", "--ca", s.file("pki"), "--out", s.file(name), "--name", name}, flags...)...)
}

// as is the environment of a caller with a certificate.
func (s *secured) as(name string) []string {
	return []string{
		"LANCEMASTER_ADDR=" + s.at[0], "LANCEMASTER_TLS_CA=" + s.file("pki/ca.crt"),
		"LANCEMASTER_TLS_CERT=" + s.file(name+"/"+name+".crt"), "LANCEMASTER_TLS_KEY=" + s.file(name+"/"+name+".key"),
	}
}

func (s *secured) newToken(name, role string) string {
	s.t.Helper()
	return strings.TrimSpace(s.succeeds("token", "create", name, "--role", role))
}

func (s *secured) putToken(text string) {
	s.t.Helper()
	if err := os.WriteFile(s.file("token"), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *secured) startWorker(flags ...string) *programs.Process {
	s.t.Helper()
	own := table{t: s.t, env: append(s.as("worker"), "LANCEMASTER_HEALTH_PORT="+portOf(s.at[4]))}
	return own.worker(s.at, append(flags, "--token-file", s.file("token"))...)
}

// shows waits until a command prints something that matches a pattern.
func (tb *table) shows(pattern string, args ...string) {
	tb.t.Helper()
	programs.Eventually(tb.t, patience, func() string {
		if r := programs.Run(tb.t, tb.env, programs.Path(tb.t, "lancemaster"), args...); !regexp.MustCompile(pattern).MatchString(r.Stdout) {
			return r.String()
		}
		return ""
	})
}

// get returns the status and the body of an answer, or the error's text.
func (s *secured) get(url string, secure *tls.Config) (status int, text string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	c := http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	answer, err := c.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer func() { _ = answer.Body.Close() }()
	body, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(body)
}

// probe waits until a path of the worker has an answer.
func (s *secured) probe(path string, status int, text string) {
	s.t.Helper()
	programs.Eventually(s.t, patience, func() string {
		if got, body := s.get("http://"+s.at[4]+path, nil); got != status || !strings.Contains(body, text) {
			return fmt.Sprint(got, " ", body)
		}
		return ""
	})
}

// A worker is replaced at its address, as in a rollout: with a wrong CA, a wrong token, and a new token.
func TestARolloutOfWorkers(t *testing.T) {
	t.Parallel()
	s := newSecured(t)
	s.putToken(s.newToken("first", "worker"))
	worker := s.startWorker()
	s.probe("/readyz", http.StatusOK, "ok")
	worker.Terminate()
	s.shows(`1 +stopped`, "worker", "list")

	s.succeeds("tls", "ca", "--out", s.file("other"))
	worker = s.startWorker("--tls-ca", s.file("other/ca.crt"))
	s.shows(`(?s)1 +offline.*tls`, "worker", "list")
	s.probe("/readyz", http.StatusServiceUnavailable, "no master has accepted it")
	worker.Kill()

	s.putToken(auth.NewToken())
	worker = s.startWorker()
	worker.ExpectLine(`refuse its credential.*token is not known`)
	s.probe("/readyz", http.StatusServiceUnavailable, "refuse its credential")
	s.probe("/livez", http.StatusOK, "ok")
	s.shows(`1 +refused`, "worker", "list")
	s.shows(`token is not known \[WORKER_REFUSED\]`, "doctor")

	s.putToken(s.newToken("second", "worker"))
	s.probe("/readyz", http.StatusOK, "ok")
	s.shows(`2 +online`, "worker", "list")

	s.master.Kill()
	worker.ExpectLine(`no master has called`)
	s.probe("/readyz", http.StatusOK, "ok")
	s.probe("/livez", http.StatusOK, "ok")
}

// The leader reports the certificate that a worker shows, until that is renewed.
func TestAWorkersCertificateExpires(t *testing.T) {
	t.Parallel()
	s := newSecured(t)
	s.issueEnding("worker", 10*time.Minute)
	s.putToken(s.newToken("w", "worker"))
	s.startWorker()
	s.shows(`FAIL +the certificate of worker 1 .* expires at .*\[CERTIFICATE\]`, "doctor")
	if left := s.workerCertificateLeft(); left <= 0 || left > 10*time.Minute {
		t.Errorf("the metric leaves it %s", left)
	}

	s.issue("worker", "--role", "worker", "--host", "127.0.0.1")

	programs.Eventually(t, patience, func() string {
		if left := s.workerCertificateLeft(); left < time.Hour {
			return "the metric leaves it " + left.String()
		}
		return ""
	})
	if out := s.succeeds("doctor"); strings.Contains(out, "CERTIFICATE") {
		t.Errorf("after the renewal: %s", out)
	}
}

// issueEnding gives a worker a certificate whose month is nearly over.
func (s *secured) issueEnding(name string, left time.Duration) {
	s.t.Helper()
	ca, err := tls.LoadX509KeyPair(s.file("pki/ca.crt"), s.file("pki/ca.key"))
	if err != nil {
		s.t.Fatal(err)
	}
	path := s.file(name + "/" + name)
	own, err := tls.LoadX509KeyPair(path+".crt", path+".key")
	if err != nil {
		s.t.Fatal(err)
	}
	own.Leaf.NotBefore = time.Now().AddDate(0, -1, 0)
	own.Leaf.NotAfter = time.Now().Add(left)
	der, err := x509.CreateCertificate(rand.Reader, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(path+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// workerCertificateLeft is what the master's metric says; not positive without a series.
func (s *secured) workerCertificateLeft() time.Duration {
	s.t.Helper()
	source, err := tlsconf.Open(tlsconf.Config{Uses: []tlsconf.Use{tlsconf.UseHTTP}, Interval: -1, Files: tlsconf.Files{
		Cert: s.file("admin/admin.crt"), Key: s.file("admin/admin.key"), CA: s.file("pki/ca.crt"),
	}})
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = source.Close() }()
	_, metrics := s.get("https://"+s.at[0]+"/metrics", source.Client(tlsconf.Expect{}))
	_, series, _ := strings.Cut(metrics, `lancemaster_backend_certificate_expiry_timestamp_seconds{backend_id="1"} `)
	var seconds float64
	_, _ = fmt.Sscan(series, &seconds)
	return time.Until(time.Unix(int64(seconds), 0))
}

func TestTheRoleBackupSavesSnapshots(t *testing.T) {
	t.Parallel()
	s := newSecured(t)
	s.issue("nightly", "--role", "backup")
	for name, env := range map[string][]string{
		"certificate": s.as("nightly"),
		"token":       append(s.as("nightly")[:2], "LANCEMASTER_TOKEN="+s.newToken("nightly", "backup")),
	} {
		caller := table{t: t, env: env}
		caller.succeeds("snapshot", "save", s.file(name+".lms"))
		caller.says("needs the role read", "job", "list")
	}
}
