//go:build real

package real

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/auth"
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
func (s *secured) shows(pattern string, args ...string) {
	s.t.Helper()
	programs.Eventually(s.t, patience, func() string {
		if r := programs.Run(s.t, s.env, programs.Path(s.t, "lancemaster"), args...); !regexp.MustCompile(pattern).MatchString(r.Stdout) {
			return r.String()
		}
		return ""
	})
}

// probe waits until a path of the worker has an answer.
func (s *secured) probe(path string, status int, text string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.at[4]+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	programs.Eventually(s.t, patience, func() string {
		answer, err := (&http.Client{Timeout: patience}).Do(request)
		if err != nil {
			return err.Error()
		}
		defer func() { _ = answer.Body.Close() }()
		if body, _ := io.ReadAll(answer.Body); answer.StatusCode != status || !strings.Contains(string(body), text) {
			return answer.Status + ": " + string(body)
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
