//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// account is a user of this machine other than root, with a folder that has the programs.
type account struct {
	t    *testing.T
	uid  int
	home string
}

func newAccount(t *testing.T, uid int) account {
	t.Helper()
	if _, err := exec.LookPath("setpriv"); err != nil || os.Geteuid() != 0 {
		t.Skip("it takes root and setpriv to act as other users")
	}
	home, err := os.MkdirTemp("/tmp", "lancemaster-user-") //nolint:usetesting // others cannot enter the test's own
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	if r := programs.Run(t, nil, "cp", programs.Path(t, "lancemaster"), programs.Path(t, "lanceworker-stub"), home); r.Code != 0 {
		t.Fatal(r)
	}
	if err := os.Chown(home, uid, uid); err != nil {
		t.Fatal(err)
	}
	return account{t, uid, home}
}

func (a account) words(program string, args []string) []string {
	id := fmt.Sprint(a.uid)
	return append([]string{
		"--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "KILL",
		"env", "-C", a.home, "HOME=" + a.home, "TMPDIR=" + a.home, "PATH=" + a.home + ":/usr/bin:/bin", program,
	}, args...)
}

func (a account) run(program string, args ...string) programs.Ran {
	a.t.Helper()
	return programs.Run(a.t, nil, "setpriv", a.words(program, args)...)
}

func (a account) launch(program string, args ...string) *programs.Process {
	a.t.Helper()
	return programs.Launch(a.t, program, nil, "setpriv", a.words(program, args)...)
}

// ask sends bytes to a port, and returns all that comes back before the connection ends.
func (a account) ask(address, request string) string {
	a.t.Helper()
	device := "/dev/tcp/" + strings.Replace(address, ":", "/", 1)
	return a.run("bash", "-c", `exec 3<>"$0"; printf "$1" >&3; cat <&3`, device, request).Stdout
}

func (a account) get(address, path string, headers ...string) string {
	a.t.Helper()
	return a.ask(address, "GET "+path+` HTTP/1.0\r\nHost: localhost\r\n`+strings.Join(append(headers, ""), `\r\n`)+`\r\n`)
}

// serve starts a master, and returns the addresses of its API, its report port and its Raft port.
func (a account) serve(more ...string) (_ *programs.Process, api, report, raft string) {
	a.t.Helper()
	p := a.launch("lancemaster", append([]string{"serve", "--http-listen", anyPort, "--report-listen", anyPort, "--raft-listen", anyPort}, more...)...)
	at := p.ExpectLine(`(?m)msg=started .*report=(\S+) http=(\S+) raft=(\S+)`)
	return p, at[2], at[1], at[3]
}

// stub starts one, and returns its addresses.
func (a account) stub(more ...string) (_ *programs.Process, backend, heartbeat string) {
	a.t.Helper()
	p := a.launch("lanceworker-stub", append([]string{"--listen", anyPort, "--heartbeat-listen", anyPort}, more...)...)
	at := p.ExpectLine(`backend (\S+) heartbeat (\S+)\n`)
	return p, at[1], at[2]
}

// thriftNonCall is a message that every Thrift port answers with an exception, after which it closes the connection.
const thriftNonCall = `\x80\x01\x00\x02\x00\x00\x00\x01x\x00\x00\x00\x01`

func TestOtherUsersNeedATokenForUp(t *testing.T) {
	t.Parallel()
	owner, other := newAccount(t, 54321), newAccount(t, 54322)
	api := owner.launch("lancemaster", "up", "--stub", "--listen", anyPort).ExpectLine(`In a browser: +http://(\S+)/`)[1]
	made := owner.run("lancemaster", "token", "create", "other", "--role", "read", "--addr", api)
	if made.Code != 0 {
		t.Fatal(made)
	}
	for _, path := range []string{"/", "/tables", "/metrics", "/leader", "/api/v1/rules", "/api/v1/events", "/api/v1/openapi.json", "/v1/namespace/local/table/list"} {
		if got := other.get(api, path); !strings.HasPrefix(got, "HTTP/1.0 401") {
			t.Errorf("another user gets %s: %.300s", path, got)
		}
		if strings.Contains(path, "events") { // it never ends
			continue
		}
		for who, got := range map[string]string{
			"the owner": owner.get(api, path), "a token": other.get(api, path, "Authorization: Bearer "+strings.TrimSpace(made.Stdout)),
		} {
			if !strings.HasPrefix(got, "HTTP/1.0 200") {
				t.Errorf("%s does not get %s: %.300s", who, path, got)
			}
		}
	}
	if r := other.run("lancemaster", "keep", "local/**", "--addr", api); r.Code == 0 || !strings.Contains(r.Stderr, "only the user who runs this master") {
		t.Errorf("another user sets a rule: %s", r)
	}
	if r := runProgram(t, "lancemaster", nil, "rule", "list", "--addr", api); r.Code != 0 || strings.Contains(r.Stdout, "local/**") {
		t.Errorf("root lists the rules: %s", r)
	}
}

func TestUpListensOnASocket(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	socket := "unix:" + filepath.Join(folder, "s")
	up := launch(t, "lancemaster", nil, "up", folder, "--stub", "--listen", socket)
	up.ExpectLine(`Ctrl-C stops it`)
	if !strings.Contains(up.Out(), "export LANCEMASTER_ADDR="+socket) || strings.Contains(up.Out(), "http://") {
		t.Errorf("it says:\n%s", up.Out())
	}
	for _, args := range [][]string{{"keep", "local/**", "--addr", socket}, {"status", folder}} {
		if r := runProgram(t, "lancemaster", nil, args...); r.Code != 0 {
			t.Errorf("%q: %s", args, r)
		}
	}
}

func TestPortsWithoutTokensAreClosedToOtherUsers(t *testing.T) {
	t.Parallel()
	owner, other := newAccount(t, 54321), newAccount(t, 54322)
	master, _, report, raft := owner.serve()
	_, backend, heartbeat := owner.stub()
	for _, address := range []string{report, backend, heartbeat} {
		if own, others := owner.ask(address, thriftNonCall), other.ask(address, thriftNonCall); own == "" || others != "" {
			t.Errorf("%s answers its own user %q, and another %q", address, own, others)
		}
	}
	other.ask(raft, "")
	master.ExpectLine(`a connection was refused.*address=` + raft + `.*another user of this machine, 54322`)
}

func TestAMasterSendsNothingToAnotherUsersBackend(t *testing.T) {
	t.Parallel()
	owner, other := newAccount(t, 54321), newAccount(t, 54322)
	for auth, want := range map[string]string{"owner": "another user of this machine, 54322", "none": "active  yes"} {
		_, backend, heartbeat := other.stub("--trusted-network")
		_, api, _, _ := owner.serve("--http-auth", auth, "--data-dir", auth)
		host, jobs, _ := strings.Cut(backend, ":")
		_, beats, _ := strings.Cut(heartbeat, ":")
		if r := owner.run("lancemaster", "backend", "add", host, "--be-port", jobs, "--heartbeat-port", beats, "--addr", api); r.Code != 0 {
			t.Fatal(r)
		}
		programs.Eventually(t, patience, func() string {
			if r := owner.run("lancemaster", "backend", "list", "--addr", api); !strings.Contains(r.Stdout, want) {
				return fmt.Sprintf("with http.auth %s: %s", auth, r)
			}
			return ""
		})
	}
}
