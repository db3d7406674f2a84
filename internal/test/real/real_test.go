//go:build real

package real

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// patience is the timeout of a build. It takes seconds on an idle machine.
const patience = 3 * time.Minute

// committed is the exit status of commands that wait for a job.
const committed = 0

var python = os.Getenv("LANCEMASTER_PYTHON")

func TestMain(m *testing.M) {
	if out, err := exec.CommandContext(context.Background(), python, "-c", "import lance").CombinedOutput(); err != nil {
		if os.Getenv("LANCEMASTER_NEED_PYLANCE") != "" {
			fmt.Fprintf(os.Stderr, "real: %q has no pylance: %v: %s\n", python, err, out)
			os.Exit(1)
		}
		fmt.Printf("real: SKIPPED: %q has no pylance; make pylance installs it\n", python)
		return
	}
	os.Exit(programs.Main(m))
}

// table is a table that a master indexes.
type table struct {
	t        testing.TB
	folder   string // of tables in local files
	s3       *programs.S3
	name     string   // for the master
	address  string   // for Lance
	lanceEnv []string // opens the address
	env      []string // says where the master is
}

// look is the output of table.py about an index.
type look struct {
	Indexes, Segments, Rows, Covered, Results int
	Used                                      bool
}

// newTable makes a table in a temporary folder, or on an S3 server.
func newTable(t testing.TB, rows int, s3 *programs.S3) *table {
	t.Helper()
	tb := &table{t: t, folder: t.TempDir(), s3: s3, name: "local/items"}
	tb.address = filepath.Join(tb.folder, "items.lance")
	if s3 != nil {
		tb.name, tb.address, tb.lanceEnv = "lake/items", s3.Bucket+"/db/items.lance", s3.Env()
	}
	tb.lance("make", strconv.Itoa(rows))
	return tb
}

func (tb *table) command(command string, args ...string) []string {
	tb.t.Helper()
	script, err := filepath.Abs("table.py")
	if err != nil {
		tb.t.Fatal(err)
	}
	return append([]string{script, command, tb.address}, args...)
}

func (tb *table) lance(command string, args ...string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, tb.lanceEnv, python, tb.command(command, args...)...)
	if r.Code != 0 {
		tb.t.Fatalf("%s: %s", command, r)
	}
	return r.Stdout
}

func (tb *table) look(index string) (l look) {
	tb.t.Helper()
	if err := json.Unmarshal([]byte(tb.lance("look", index)), &l); err != nil {
		tb.t.Fatal(err)
	}
	return l
}

// lancemaster runs a command to its end, and returns its exit status.
func (tb *table) lancemaster(args ...string) int {
	tb.t.Helper()
	p := programs.Launch(tb.t, args[0], tb.env, programs.Path(tb.t, "lancemaster"), args...)
	p.Wait(patience)
	return p.ExitCode()
}

func (tb *table) up() *programs.Process {
	tb.t.Helper()
	p := programs.Launch(tb.t, "up", nil, programs.Path(tb.t, "lancemaster"), "up", tb.folder, "--listen", "127.0.0.1:0", "--python", python)
	tb.env = []string{p.ExpectLine(`(?m)^ *export (LANCEMASTER_ADDR=\S+)`)[1]}
	if tb.s3 != nil {
		args := append([]string{"catalog", "create", "lake", tb.s3.Bucket + "/db"}, tb.s3.Options()...)
		if code := tb.lancemaster(args...); code != 0 {
			tb.t.Fatalf("%v ended with exit code %d", args, code)
		}
	}
	return p
}

// On local files and on S3, each type of index covers all rows, and queries use it. A replacement takes its place.
func TestEachType(t *testing.T) {
	for store, launch := range map[string]func(testing.TB) *programs.S3{
		"files": func(testing.TB) *programs.S3 { return nil },
		"s3":    programs.LaunchS3,
	} {
		t.Run(store, func(t *testing.T) {
			tb := newTable(t, 20_000, launch(t))
			tb.up()
			for _, c := range []struct{ column, kind string }{{"vec", "ivf_pq"}, {"id", "btree"}, {"kind", "bitmap"}, {"text", "fts"}} {
				t.Run(c.kind, func(t *testing.T) { tb.checkType(t, c.column, c.kind) })
			}
		})
	}
}

func (tb *table) checkType(t *testing.T, column, kind string) {
	for _, more := range [][]string{nil, {"--replace"}} {
		args := append([]string{"index", "create", tb.name, column, "--type", kind, "--wait"}, more...)
		if code := tb.lancemaster(args...); code != committed {
			t.Fatalf("%v ended with exit code %d", args, code)
		}
		if l := tb.look(column + "_idx"); l.Indexes != 1 || l.Segments != 1 || l.Covered != l.Rows || !l.Used || l.Results == 0 {
			t.Errorf("after %v the table has %+v", args, l)
		}
	}
}

// Indexes are built while another process appends, deletes and compacts.
func TestOthersAtWork(t *testing.T) {
	tb := newTable(t, 100_000, nil)
	tb.up()
	other := programs.Launch(t, "disturb", nil, python, tb.command("disturb")...)
	other.ExpectLine(`(?m)^3$`)
	for _, column := range []string{"vec", "id"} {
		if code := tb.lancemaster("index", "create", "local/items", column, "--wait"); code != committed {
			t.Errorf("the index on %s ended with exit code %d", column, code)
		}
	}
	if !other.Running() {
		t.Errorf("nobody disturbed: %s", other.Out())
	}
	other.Kill()
	for _, index := range []string{"vec_idx", "id_idx"} {
		if l := tb.look(index); l.Indexes != 1 || l.Segments != 1 || l.Covered < 90_000 || !l.Used || l.Results == 0 {
			t.Errorf("%s is %+v", index, l)
		}
	}
}

// The worker, its child or the master is killed during a build. The job goes on, and the index is there once.
func TestKills(t *testing.T) {
	for _, victim := range []string{"child", "worker", "master"} {
		t.Run(victim, func(t *testing.T) {
			tb := newTable(t, 100_000, nil)
			data, at := t.TempDir(), programs.FreeAddresses(t, 4)
			tb.env = []string{"LANCEMASTER_ADDR=" + at[0]}
			master, worker := tb.serve(data, at), tb.worker(at)
			for _, args := range [][]string{
				{"settings", "set", "admission.enabled=true", "local_datasets.allowed=true", "backend.heartbeat_interval=1s"},
				{"catalog", "create", "local", tb.folder},
				{"index", "create", "local/items", "vec"},
			} {
				if code := tb.lancemaster(args...); code != 0 {
					t.Fatalf("%v ended with exit code %d", args, code)
				}
			}
			builder := awaitBuilder(t, worker)
			switch victim {
			case "child":
				if err := syscall.Kill(builder, syscall.SIGKILL); err != nil {
					t.Fatal(err)
				}
			case "worker":
				worker.Kill()
				tb.worker(at)
			case "master":
				master.Kill()
				tb.serve(data, at)
			}
			began := time.Now()
			code, l := tb.lancemaster("job", "wait", "1"), tb.look("vec_idx")
			t.Logf("the job ended %s after the kill", time.Since(began).Round(time.Second))
			if code != committed || l.Indexes != 1 || l.Segments != 1 || l.Covered != l.Rows {
				t.Errorf("the job ended with exit code %d, and the table has %+v", code, l)
			}
		})
	}
}

// serve starts a master, and waits until it leads.
func (tb *table) serve(data string, at []string) *programs.Process {
	tb.t.Helper()
	p := programs.Launch(tb.t, "master", nil, programs.Path(tb.t, "lancemaster"), "serve", "--data-dir", data,
		"--http-listen", at[0], "--report-listen", at[1], "--raft-listen", "127.0.0.1:0")
	programs.Eventually(tb.t, patience, func() string {
		if r := programs.Run(tb.t, tb.env, programs.Path(tb.t, "lancemaster"), "health"); r.Code != 0 {
			return r.String()
		}
		return ""
	})
	return p
}

func (tb *table) worker(at []string, flags ...string) *programs.Process {
	tb.t.Helper()
	// By default a busy worker waits as long for its jobs as a process may take to stop.
	args := []string{"worker", "--python", python, "--port", portOf(at[2]), "--heartbeat-port", portOf(at[3]), "--grace", "2s"}
	p := programs.Launch(tb.t, "worker", tb.env, programs.Path(tb.t, "lancemaster"), append(args, flags...)...)
	p.ExpectLine(`the worker takes jobs`)
	return p
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// awaitBuilder waits until a process of the worker is in the middle of a build, and returns it. Heartbeats would tell too late.
func awaitBuilder(t *testing.T, worker *programs.Process) (pid int) {
	t.Helper()
	const started = 0.7 // seconds of CPU: about twice the start of Python, and a fraction of the build
	programs.Eventually(t, patience, func() string {
		for _, pid = range children(t, worker.Pid()) {
			if usageOf(t, pid).seconds > started {
				return ""
			}
		}
		return "nothing is built"
	})
	return pid
}

// children returns the processes that a process has started.
func children(t testing.TB, pid int) (found []int) {
	t.Helper()
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a thread may have ended
			t.Fatal(err)
		}
		for field := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				found = append(found, child)
			}
		}
	}
	return found
}
