package cli

import (
	"bytes"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/config"
)

func write(t *testing.T, dir, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A token comes from a file or from LANCEMASTER_TOKEN. The master knows the caller by it, and nothing prints it.
func TestToken(t *testing.T) {
	s := newSession(t)
	_, text, _ := s.lancemaster(t, "token", "create", "ada", "--role", "operate")
	token := strings.TrimSpace(text)
	path, wrong := write(t, s.dir, "token", []byte(text)), "lm_"+strings.Repeat("x", 40)
	printed := ""
	for _, tt := range []struct {
		env    []string
		args   []string
		status int
		says   string
	}{
		{nil, []string{"--token-file", path}, exit.OK, "ada"},
		{[]string{"LANCEMASTER_TOKEN_FILE=" + path}, nil, exit.OK, "ada"},
		{[]string{"LANCEMASTER_TOKEN=" + token}, nil, exit.OK, "ada"},
		{[]string{"LANCEMASTER_TOKEN=" + wrong}, []string{"--token-file", path}, exit.OK, "ada"},
		{[]string{"LANCEMASTER_TOKEN=" + wrong, "LANCEMASTER_TOKEN_FILE=" + path}, nil, exit.WrongUsage, "both set"},
		{[]string{"LANCEMASTER_TOKEN=" + wrong}, nil, exit.Failed, "UNAUTHENTICATED"},
		{[]string{"LANCEMASTER_TOKEN=" + token + " " + wrong}, nil, exit.WrongUsage, "LANCEMASTER_TOKEN is not one word"},
		{[]string{"LANCEMASTER_TOKEN=" + token}, []string{"--addr", "10.0.0.1:8030"}, exit.Failed, "in the clear"},
		{nil, []string{"--token-file", write(t, s.dir, "empty", nil)}, exit.WrongUsage, "is empty"},
	} {
		s.env = tt.env
		status, out, errs := s.lancemaster(t, append([]string{"settings", "set", "dispatch.paused=true", "-o", "json"}, tt.args...)...)
		if status != tt.status || !strings.Contains(out+errs, tt.says) {
			t.Errorf("%q %q: exit %d, want %d and %q\n%s%s", tt.env, tt.args, status, tt.status, tt.says, out, errs)
		}
		_, help, _ := s.lancemaster(t, "job", "list", "--help")
		printed += out + errs + help
	}
	if strings.Contains(printed, token) || strings.Contains(printed, wrong) {
		t.Errorf("a token is printed:\n%s", printed)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	s.env = nil
	if status, _, errs := s.lancemaster(t, "job", "list", "--token-file", path); status != exit.OK || !strings.Contains(errs, "chmod 600 "+path) {
		t.Errorf("others can read it: exit %d: %s", status, errs)
	}
}

// A fault names where the value came from: who sets variables has given no flag.
func TestFaultsNameTheirSource(t *testing.T) {
	for _, tt := range []struct {
		env  []string
		args []string
		says string
	}{
		{[]string{"LANCEMASTER_ADDR=foo"}, nil, `LANCEMASTER_ADDR: "foo" is no`},
		{[]string{"LANCEMASTER_ADDR=foo"}, []string{"--addr", "bar"}, `--addr: "bar" is no`},
		{[]string{"LANCEMASTER_TLS_CA=/nope"}, nil, "LANCEMASTER_TLS_CA: open /nope"},
		{[]string{"LANCEMASTER_TLS_CA=/nope"}, []string{"--tls-ca", "/none"}, "--tls-ca: open /none"},
		{[]string{"LANCEMASTER_TOKEN_FILE=/nope"}, nil, "LANCEMASTER_TOKEN_FILE: open /nope"},
		{[]string{"LANCEMASTER_TLS_CERT=/nope"}, nil, "LANCEMASTER_TLS_CERT and --tls-key go together"},
	} {
		var errs bytes.Buffer
		status := Run(t.Context(), append([]string{"settings", "list"}, tt.args...), tt.env, output.Streams{In: strings.NewReader(""), Out: io.Discard, Err: &errs})
		if status != exit.WrongUsage || !strings.HasPrefix(errs.String(), "lancemaster: "+tt.says) {
			t.Errorf("%q %q: exit %d, %s", tt.env, tt.args, status, errs.String())
		}
	}
}

// A mistyped variable is refused: without it a command would go to the default address, perhaps another cluster's.
// Others of the prefix are left alone: a platform may set them for a service of this name.
func TestMistypedVariables(t *testing.T) {
	for variable, meant := range map[string]string{
		"LANCEMASTER_ADDRS=x": "LANCEMASTER_ADDR", "LANCEMASTER_TOKENFILE=x": "LANCEMASTER_TOKEN_FILE", "LANCEMASTER_TOKENS=x": "LANCEMASTER_TOKEN",
		"LANCEMASTER_TLS_CRT=x":                "LANCEMASTER_TLS_CERT",
		"LANCEMASTER_PORT=tcp://10.0.0.1:8030": "", "LANCEMASTER_TLS_SERVICE_HOST=10.0.0.1": "", "LANCEMASTER_NODE_ID=m1": "", "MY_LANCEMASTER_ADDRS=x": "",
	} {
		s := newSession(t)
		s.env = append(s.env, variable)
		status, _, errs := s.lancemaster(t, "settings", "list")
		if refused := status == exit.WrongUsage && strings.Contains(errs, "did you mean "+meant+"?"); refused != (meant != "") || meant == "" && status != exit.OK {
			t.Errorf("%s: exit %d: %s", variable, status, errs)
		}
	}
	for _, name := range variables {
		if near, _ := config.Mistyped([]string{name + "=x"}, variables); near != "" {
			t.Errorf("%s is not known", near)
		}
	}
}

// With a CA or a certificate the client speaks TLS, and only to servers that it can verify.
func TestTLSFlags(t *testing.T) {
	s := newSession(t)
	if status, out, errs := s.lancemaster(t, "tls", "ca", "--out", s.dir); status != exit.OK {
		t.Fatalf("exit %d: %s%s", status, out, errs)
	}
	master := httptest.NewUnstartedServer(api.New(s.master.Config))
	master.Config.ErrorLog = log.New(io.Discard, "", 0) // of callers who do not trust it
	master.StartTLS()
	defer master.Close()
	known := write(t, s.dir, "known.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: master.Certificate().Raw}))
	s.addr = master.Listener.Addr().String()
	_, port, _ := net.SplitHostPort(s.addr)
	for _, tt := range []struct {
		args   []string
		status int
	}{
		{[]string{"--tls-ca", known}, exit.OK},
		{nil, exit.Failed},
		{[]string{"--tls-ca", filepath.Join(s.dir, "ca.crt")}, exit.Failed},
		{[]string{"--tls-ca", known, "--addr", "localhost:" + port}, exit.Failed}, // its certificate is for example.com and 127.0.0.1
		{[]string{"--tls-ca", known, "--addr", "localhost:" + port, "--tls-server-name", "example.com"}, exit.OK},
	} {
		if status, _, errs := s.lancemaster(t, append([]string{"settings", "list"}, tt.args...)...); status != tt.status || status != exit.OK && !strings.Contains(errs, "next: ") {
			t.Errorf("%q: exit %d, want %d: %s", tt.args, status, tt.status, errs)
		}
	}
}

func TestASuggestedCommandReachesTheSameMaster(t *testing.T) {
	a := newCLI(Streams{}, nil)
	if err := a.root().ParseFlags([]string{"--addr", "127.0.0.1:1", "--token-file", "my token"}); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{
		"lancemaster undo 12":                "lancemaster undo 12 --addr 127.0.0.1:1 --token-file 'my token'",
		"lancemaster worker list":            "lancemaster worker list --addr 127.0.0.1:1 --token-file 'my token'",
		"lancemaster status --addr other:80": "lancemaster status --addr other:80 --token-file 'my token'",
		"lancemaster up /lake":               "lancemaster up /lake",
		"lancemaster worker":                 "lancemaster worker",
		"ray status":                         "ray status",
	} {
		if got := a.forSameMaster(strings.Fields(command)).String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
