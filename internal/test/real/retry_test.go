//go:build real

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// A worker with a certificate of the role worker builds over mutual TLS. A job that a damaged file has failed is retried
// once the file is back, and no retry touches an index that is newer than its job.
func TestRetryOnAWorkerWithTLS(t *testing.T) {
	tb := newTable(t, 2_000, nil)
	tb.secureCluster()
	files, _ := filepath.Glob(filepath.Join(tb.address, "data", "*"))
	if len(files) == 0 || os.Rename(files[0], files[0]+".away") != nil {
		t.Fatalf("cannot move a file of %v", files)
	}
	create := []string{"index", "create", tb.name, "id", "--wait"}
	tb.says("lancemaster job retry 1", create...)
	tb.says("unreadable file: ", "job", "list", "--state", "failed", "--search", "ITEM")
	if err := os.Rename(files[0]+".away", files[0]); err != nil {
		t.Fatal(err)
	}
	tb.says("job 2: COMMITTED: built id_idx", "job", "retry", "1", "--wait")
	tb.says(`has index "id_idx" by now`, "job", "retry", "1")

	tb.says("drained worker 1", "worker", "drain", "1")
	tb.says("job 3", "index", "drop", tb.name, "id_idx")
	tb.says("cancelled", "job", "cancel", "3")
	tb.says("undrained worker 1", "worker", "undrain", "1")
	tb.says("job 4: COMMITTED", append(create, "--replace")...)
	tb.says("was built or updated after", "job", "retry", "3")
	if l := tb.look("id_idx"); l.Indexes != 1 || l.Covered != l.Rows {
		t.Errorf("the table has %+v", l)
	}
}

// secureCluster starts a master and a worker that speak only TLS, as docs/deploy.md has them.
func (tb *table) secureCluster() {
	t, dir, at := tb.t, tb.t.TempDir(), programs.FreeAddresses(tb.t, 2)
	t.Helper()
	in := func(name string) string { return filepath.Join(dir, name) }
	tb.says("ca.crt", "tls", "ca", "--out", in("pki"))
	for name, more := range map[string]string{"m1": "master --node m1 --host 127.0.0.1", "w1": "worker --host 127.0.0.1", "ada": "admin"} {
		tb.says("is valid until", append([]string{"tls", "cert", "--ca", in("pki"), "--out", dir, "--name", name, "--role"}, strings.Fields(more)...)...)
	}
	program := programs.Path(t, "lancemaster")
	programs.Launch(t, "master", nil, program, "serve", "--node-id", "m1", "--data-dir", in("data"),
		"--http-listen", at[0], "--report-listen", at[1], "--raft-listen", "127.0.0.1:0",
		"--http-tls", "server", "--report-tls", "mutual", "--backend-tls", "mutual",
		"--tls-ca-file", in("ca.crt"), "--tls-cert-file", in("m1.crt"), "--tls-key-file", in("m1.key"))
	tb.env = []string{
		"LANCEMASTER_ADDR=" + at[0], "LANCEMASTER_TLS_CA=" + in("ca.crt"), "LANCEMASTER_TLS_CERT=" + in("ada.crt"), "LANCEMASTER_TLS_KEY=" + in("ada.key"),
	}
	programs.Eventually(t, patience, func() string {
		if r := programs.Run(t, tb.env, program, "health"); r.Code != 0 {
			return r.String()
		}
		return ""
	})
	tb.says("local_datasets.allowed", "settings", "set", "admission.enabled=true", "local_datasets.allowed=true", "backend.heartbeat_interval=500ms")
	tb.says("Catalog local", "catalog", "create", "local", tb.folder)
	if err := os.WriteFile(in("w1.token"), []byte(tb.says("lm_", "token", "create", "w1", "--role", "worker")), 0o600); err != nil {
		t.Fatal(err)
	}
	programs.Launch(t, "worker", nil, program, "worker", "--master", at[0], "--token-file", in("w1.token"), "--python", python,
		"--port", "0", "--heartbeat-port", "0", "--tls-ca", in("ca.crt"), "--tls-cert", in("w1.crt"), "--tls-key", in("w1.key"))
}
