//go:build programs

package release

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	running "github.com/lancemaster/lancemaster/internal/test/programs"
)

func wantRefused(t *testing.T, b build, env []string, why string, args ...string) {
	t.Helper()
	if ran := b.try(t, env, args...); ran.Code != 1 || !strings.Contains(ran.Stderr, why) {
		t.Errorf("%s %q was not refused with %q: %s", b, args, why, ran)
	}
}

func wantOutput(t *testing.T, b build, env []string, want string, args ...string) {
	t.Helper()
	if out := b.must(t, env, args...); !strings.Contains(out, want) {
		t.Errorf("%s %q does not say %q:\n%s", b, args, want, out)
	}
}

// tokenIn keeps a token in a file, and returns the variable that names it.
func tokenIn(t *testing.T, token string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "token")
	check(t, os.WriteFile(path, []byte(token), 0o600))
	return "LANCEMASTER_TOKEN_FILE=" + path
}

type oldClusterStatus struct {
	Node struct {
		ID string `json:"node_id"`
	}
	Members []struct {
		ID    string `json:"node_id"`
		Admin string `json:"admin_address"`
		HTTP  string `json:"http_address"`
	}
	Tolerated int `json:"failures_tolerated"`
}

// awaitMembers waits until a cluster has so many members and may lose one.
func awaitMembers(t *testing.T, env []string, members int) (status oldClusterStatus) {
	t.Helper()
	running.Eventually(t, patience, func() string {
		first.await(t, env, "cluster", "status")
		if first.decode(t, env, &status, "cluster", "status"); status.Tolerated != 1 || len(status.Members) != members {
			return fmt.Sprintf("%+v", status)
		}
		return ""
	})
	return status
}

func TestProgramsOldCommandLineWithTokensAtAFollower(t *testing.T) {
	dir, secret := t.TempDir(), auth.NewToken()
	tokens := filepath.Join(dir, "tokens")
	check(t, os.WriteFile(tokens, fmt.Appendf(nil, "root admin %x\n", sha256.Sum256([]byte(secret))), 0o600))
	root, guarded := tokenIn(t, secret), []string{"--admin-auth", "required", "--admin-tokens-file", tokens, "--log-level", "debug"}
	masters := []*oldStyleMaster{newOldStyleMaster(t, "m0"), newOldStyleMaster(t, "m1"), newOldStyleMaster(t, "m2")}
	for _, m := range masters {
		m.start(t, today, append(guarded, "--cluster-members", fmt.Sprintf("m0=%s,m1=%s,m2=%s", masters[0].raft, masters[1].raft, masters[2].raft))...)
	}
	status := awaitMembers(t, masters[0].env(root), 3)
	for i, m := range masters {
		if got := status.Members[i]; got.Admin != m.admin || got.HTTP != m.http {
			t.Errorf("%s is said to be at %+v", m.id, got)
		}
	}
	at := slices.IndexFunc(masters, func(m *oldStyleMaster) bool { return m.id == status.Node.ID })
	leader, follower := masters[at], masters[(at+1)%3]
	admin := follower.env(root)

	submitter := follower.env(tokenIn(t, first.must(t, admin, "token", "create", "ci/a.b", "--role", "submit")))
	first.must(t, admin, "settings", "set", "admission.enabled=true")
	first.must(t, admin, "catalog", "create", "lake", "--option", "endpoint=http://127.0.0.1:1")
	wantRefused(t, first, follower.env(), "must know who calls", "job", "list")
	wantRefused(t, first, submitter, "needs the role operate", "catalog", "remove", "lake")
	watch := first.start(t, submitter, "job", "watch", "--from-index", "0")
	for range 2 {
		wantOutput(t, first, submitter, `"creator": "ci/a.b"`, "index", "drop", "x", "--catalog", "lake", "--table", "a.b", "--dataset", "s3://bucket/b.lance",
			"--dataset-version", "1", "--request-id", "once", "-o", "json")
	}
	watch.ExpectLine("ADMITTED")
	first.must(t, admin, "job", "cancel", "1")
	watch.ExpectLine("CANCELLED")
	watch.Kill()
	if jobs := first.must(t, submitter, "job", "list", "-o", "name"); jobs != "1\n" {
		t.Errorf("the jobs are %q", jobs)
	}
	first.must(t, admin, "token", "revoke", "ci/a.b", "--yes")
	wantRefused(t, first, submitter, "not known", "job", "list")
	wantOutput(t, first, admin, "by "+leader.id, "snapshot", "save", filepath.Join(dir, "a.lms"))
	wantOutput(t, first, admin, "by "+follower.id, "snapshot", "save", filepath.Join(dir, "b.lms"), "--stale")
	wantOutput(t, first, admin, leader.admin, "health", "-o", "json")
	for _, b := range []build{first, second, today} {
		wantOutput(t, b, admin, "lake", "catalog", "list")
		wantOutput(t, b, admin, leader.id+" leads", "doctor")
	}
	wantOutput(t, first, admin, "snapshot "+leader.id, "doctor") // from its metrics, at the address that the cluster tells
	_, page := fetchPage(t, http.DefaultClient, "http://"+follower.http+"/metrics")
	if strings.Contains(page, `lancemaster_rpc_forwarded_total{result="answered",service="admin"} 0`) || !strings.Contains(page, `code="PERMISSION",method="removeCatalog"`) {
		t.Errorf("the follower's calls are not counted:\n%s", page)
	}

	first.must(t, admin, "cluster", "transfer-leader", follower.id)
	joining := append(guarded, "--cluster-join", "true", "--cluster-id", clusterIDAt(t, admin))
	added := newOldStyleMaster(t, "m3").start(t, today, joining...)
	first.await(t, admin, "cluster", "add", added.id, added.raft)
	awaitMembers(t, admin, 4)
	added.Terminate()
	again := newOldStyleMaster(t, "m3").start(t, today, joining...)
	first.await(t, admin, "cluster", "replace", again.id, again.raft, "--yes")
	awaitMembers(t, admin, 4)
	first.must(t, admin, "cluster", "remove", again.id, "--yes")
	awaitMembers(t, admin, 3)
	for _, m := range masters {
		if strings.Contains(m.Out()+page, secret) {
			t.Errorf("%s tells the token", m.id)
		}
	}
}

func TestProgramsOldCommandLineWithMutualTLS(t *testing.T) {
	dir := t.TempDir()
	ca := filepath.Join(dir, "ca.crt")
	first.must(t, nil, "tls", "ca", "--out", dir)
	certificate := func(name string, more ...string) (cert, key string) {
		first.must(t, nil, append([]string{"tls", "cert", "--ca", dir, "--out", dir, "--name", name}, more...)...)
		return filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	}
	cert, key := certificate("m1", "--role", "master", "--node", "m1", "--host", "127.0.0.1")
	m := newOldStyleMaster(t, "m1").start(t, today, "--admin-tls", "mutual", "--http-tls", "mutual", "--tls-ca-file", ca, "--tls-cert-file", cert, "--tls-key-file", key)
	caller := func(name, role string) []string {
		cert, key = certificate(name, "--role", role)
		return m.env("LANCEMASTER_TLS_CA="+ca, "LANCEMASTER_TLS_CERT="+cert, "LANCEMASTER_TLS_KEY="+key)
	}
	operator, reader := caller("ada", "operate"), caller("dashboards", "read")
	first.await(t, operator, "catalog", "create", "lake")
	for _, b := range []build{first, today} {
		wantOutput(t, b, reader, `"updated_by": "ada"`, "catalog", "show", "lake", "-o", "json")
		wantRefused(t, b, reader, "needs the role operate", "catalog", "remove", "lake")
		wantRefused(t, b, m.env("LANCEMASTER_TLS_CA="+ca), "certificate", "catalog", "list")
		wantRefused(t, b, m.env(), "TLS", "catalog", "list")
	}

	pem, err := os.ReadFile(ca)
	check(t, err)
	pair, err := tls.LoadX509KeyPair(cert, key)
	check(t, err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	stranger := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	known := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}}}}
	for path, want := range map[string][2]int{"/livez": {200, 200}, "/readyz": {200, 200}, "/leader": {403, 200}, "/metrics": {403, 200}, "/api/v1/jobs": {404, 404}} {
		for i, c := range []*http.Client{stranger, known} {
			if status, text := fetchPage(t, c, "https://"+m.http+path); status != want[i] {
				t.Errorf("%s, caller %d: %d %.200s", path, i, status, text)
			}
		}
	}
}

func TestProgramsOldCommandLineOverASocketMeetsWhatIsNew(t *testing.T) {
	dir, err := os.MkdirTemp("", "admin") //nolint:usetesting // the path of a socket is short
	check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	socket := filepath.Join(dir, "admin.sock")
	m := newOldStyleMaster(t, "m1").start(t, today, "--admin-listen", "unix:"+socket)
	m.admin = "unix:" + socket
	env := m.env()
	first.await(t, env, "settings", "set", "admission.enabled=true", "local_datasets.allowed=true")
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	tables, err := filepath.Abs("../../../testdata/lance")
	check(t, err)
	today.must(t, env, "catalog", "create", "lake", tables)
	first.must(t, env, "catalog", "update", "lake", "--option", "region=eu")
	today.must(t, env, "table", "compact", "lake/behind") // so the catalog has kept its root
	today.must(t, env, "token", "create", "builders", "--role", "worker")

	wantOutput(t, first, env, "unknown(20002)", "job", "list")
	wantOutput(t, first, env, "worker", "token", "list")
	for _, verb := range []string{"show", "explain", "cancel", "history"} {
		wantOutput(t, first, env, "1", "job", verb, "1")
	}
	if ran := first.try(t, env, "job", "watch", "1", "--from-index", "0", "--until", "terminal"); ran.Code != 3 || !strings.Contains(ran.Stdout, "CANCELLED") {
		t.Error(ran)
	}
	if ran := first.try(t, env, "doctor"); !strings.Contains(ran.Stdout, "m1") {
		t.Error(ran)
	}
	watch := first.start(t, env, "job", "watch", "--from-index", "0")
	watch.ExpectLine("CANCELLED")
	m.Terminate() // in time and in order, though a call waits
	watch.Kill()
}
