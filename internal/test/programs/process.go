package programs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic" // for the tests that use this package
)

const (
	// patience is the timeout of a wait that takes milliseconds on an idle machine.
	patience = 60 * time.Second
	// pollEvery is the interval of polls.
	pollEvery = 5 * time.Millisecond
	// shownOutput is how many bytes of a process's output a failed test shows.
	shownOutput = 24 << 10
)

// Main runs the tests and returns their exit code. It fails if a process outlived them.
func Main(m *testing.M) int {
	code := m.Run()
	for _, left := range processes.running() {
		fmt.Fprintln(os.Stderr, "a process outlived the tests:", left)
		code = 1
	}
	return code
}

// processes are all running processes that tests started.
var processes registry

type registry struct {
	mu   sync.Mutex
	live map[*Process]bool
}

func (r *registry) add(p *Process) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.live == nil {
		r.live = map[*Process]bool{}
	}
	r.live[p] = true
}

func (r *registry) remove(p *Process) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.live, p)
}

func (r *registry) running() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []string
	for p := range r.live {
		out = append(out, fmt.Sprintf("%s (pid %d)", p.Name, p.Pid()))
	}
	return out
}

// Path returns the path of a program under test.
func Path(t testing.TB, name string) string {
	t.Helper()
	dir := os.Getenv("LANCEMASTER_BIN")
	if dir == "" {
		t.Fatal("LANCEMASTER_BIN does not say where the programs are; run the make target of these tests")
	}
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err != nil { //nolint:gosec // where the make target says
		t.Fatalf("%v; run the make target of these tests, which builds it", err)
	}
	return path
}

// Linux gives ports from 32768 on to sockets that name none. So it never takes one of these while its process is down.
const firstPort, ports = 20000, 12000

// portsTried makes sure that parallel tests get different ports.
var portsTried atomic.Int64

// FreeAddresses returns free loopback addresses, for tests that must know them before the start or reuse them after it.
func FreeAddresses(t testing.TB, n int) (out []string) {
	t.Helper()
	start := int64(os.Getpid()) * 997 // away from other runs on this machine
	for range ports {
		address := fmt.Sprint("127.0.0.1:", firstPort+(start+portsTried.Add(1))%ports)
		if l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", address); err == nil && l.Close() == nil {
			out = append(out, address)
		}
		if len(out) == n {
			return out
		}
	}
	t.Fatalf("found only %d of %d free ports", len(out), n)
	return nil
}

// Environment returns the test's environment without settings for the programs under test, and adds more.
// Masters try the stores of their catalogs, and must not ask a cloud's metadata service for credentials.
func Environment(more ...string) []string {
	out := []string{"AWS_EC2_METADATA_DISABLED=true"}
	for _, kv := range os.Environ() {
		if !strings.HasPrefix(kv, "LANCEMASTER_") || strings.HasPrefix(kv, "LANCEMASTER_CI_MARK=") {
			out = append(out, kv)
		}
	}
	return append(out, more...)
}

// output collects what a process prints.
type output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

// Process is a program that runs beside the test.
type Process struct {
	Name string
	Cmd  *exec.Cmd

	t      testing.TB
	out    *output
	done   chan struct{}
	err    error // of Wait; read after done
	mayDie bool  // it was killed
}

// Launch starts a command in a new directory. name stands for it in messages.
func Launch(t testing.TB, name string, env []string, path string, args ...string) *Process {
	t.Helper()
	p := &Process{Name: name, t: t, out: &output{}, done: make(chan struct{})}
	p.Cmd = exec.CommandContext(context.Background(), path, args...) //nolint:gosec // the caller is a test; it outlives none: see cleanup
	p.Cmd.Env = Environment(env...)
	p.Cmd.Dir = t.TempDir()
	p.Cmd.Stdout, p.Cmd.Stderr = p.out, p.out
	p.Cmd.WaitDelay = patience
	p.Cmd.SysProcAttr = endWithParent()
	if err := p.Cmd.Start(); err != nil {
		t.Fatalf("starting %s: %v", name, err)
	}
	processes.add(p)
	go func() {
		p.err = p.Cmd.Wait()
		processes.remove(p)
		close(p.done)
	}()
	t.Cleanup(p.cleanup)
	return p
}

func (p *Process) cleanup() {
	if p.Running() {
		_ = p.Cmd.Process.Signal(syscall.SIGCONT) // one that was stopped could not end
		p.Terminate()
	}
	out := p.out.String()
	if fault := outcry.FindString(out); fault != "" {
		p.t.Errorf("%s printed %q", p.Name, fault)
	}
	if p.t.Failed() {
		if len(out) > shownOutput {
			out = "[...]" + out[len(out)-shownOutput:]
		}
		p.t.Logf("output of %s, pid %d, %s:\n%s", p.Name, p.Pid(), strings.Join(p.Cmd.Args[1:], " "), out)
	}
}

// outcry matches what no program may ever print.
var outcry = regexp.MustCompile(`(?m)^(panic: .*|fatal error: .*|WARNING: DATA RACE)$|msg="?panic.*`)

// Pid is the process's id.
func (p *Process) Pid() int { return p.Cmd.Process.Pid }

// Out returns what the process has printed.
func (p *Process) Out() string { return p.out.String() }

// Running tells whether the process still runs.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Err waits for the end, and returns how the process ended.
func (p *Process) Err() error {
	<-p.done
	return p.err
}

// ExitCode waits for the end, and returns the exit code. It is -1 if a signal ended the process.
func (p *Process) ExitCode() int {
	<-p.done
	return p.Cmd.ProcessState.ExitCode()
}

// Kill sends SIGKILL and waits for the end.
func (p *Process) Kill() {
	p.t.Helper()
	p.Shoot()
	p.Wait(patience)
}

// Shoot sends SIGKILL and does not wait.
func (p *Process) Shoot() {
	p.t.Helper()
	p.mayDie = true
	if err := p.Cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("killing %s: %v", p.Name, err)
	}
}

// Terminate sends SIGTERM and waits for the end. The exit code must be 0.
func (p *Process) Terminate() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	p.Stops()
}

// Stops waits for the end of a process that got SIGTERM. A master that overruns its shutdown_timeout exits with 1.
func (p *Process) Stops() {
	p.t.Helper()
	p.Wait(patience)
	if code := p.Cmd.ProcessState.ExitCode(); !p.mayDie && code != 0 {
		p.t.Errorf("%s ended with exit code %d after SIGTERM, want 0", p.Name, code)
	}
}

// TerminateAnyhow sends SIGTERM to a process that may still be starting. So the signal itself may end it.
func (p *Process) TerminateAnyhow() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	p.Wait(patience)
	status, ok := p.Cmd.ProcessState.Sys().(syscall.WaitStatus)
	bySignal := ok && status.Signaled() && status.Signal() == syscall.SIGTERM
	if p.Cmd.ProcessState.ExitCode() != 0 && !bySignal {
		p.t.Errorf("%s ended with %s after SIGTERM while starting", p.Name, p.Cmd.ProcessState)
	}
}

// AwaitFailure waits for a process to end by itself. Its exit code must not be 0.
func (p *Process) AwaitFailure() {
	p.t.Helper()
	p.mayDie = true
	p.Wait(patience)
	if code := p.ExitCode(); code == 0 {
		p.t.Errorf("%s ended with exit code 0, want a failure", p.Name)
	}
}

// Signal sends a signal, if the process still runs.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	if err := p.Cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("%s to %s: %v", s, p.Name, err)
	}
}

// Wait waits for the end. If that takes too long, it kills the process and fails the test.
func (p *Process) Wait(limit time.Duration) {
	p.t.Helper()
	select {
	case <-p.done:
		return
	case <-time.After(limit):
	}
	p.t.Errorf("%s (pid %d) did not end within %s", p.Name, p.Pid(), limit)
	p.mayDie = true
	_ = p.Cmd.Process.Signal(syscall.SIGQUIT) // its goroutines are in the output then
	select {
	case <-p.done:
	case <-time.After(time.Second):
		_ = p.Cmd.Process.Kill() // it may have ended by now
		<-p.done
	}
}

// ExpectLine waits until the output matches pattern, and returns the groups of the match.
func (p *Process) ExpectLine(pattern string) []string {
	p.t.Helper()
	re := regexp.MustCompile(pattern)
	var found []string
	Eventually(p.t, patience, func() string {
		if found = re.FindStringSubmatch(p.out.String()); found != nil {
			return ""
		}
		if !p.Running() {
			p.t.Fatalf("%s ended (%v) without printing %q", p.Name, p.err, pattern)
		}
		return fmt.Sprintf("%s has not printed %q", p.Name, pattern)
	})
	return found
}

// Eventually calls look until it returns "". Until then, look returns what is missing.
func Eventually(t testing.TB, limit time.Duration, look func() (missing string)) {
	t.Helper()
	if missing := Await(limit, look); missing != "" {
		t.Fatalf("after %s: %s", limit, missing)
	}
}

// Await is Eventually for goroutines that may not end the test. It returns what is missing in the end.
func Await(limit time.Duration, look func() (missing string)) string {
	var missing string
	await.Poll(pollEvery, limit, func() bool {
		missing = look()
		return missing == ""
	})
	return missing
}
