package watch

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
)

// TestMain lets the test binary stand in for a command that calls Run.
func TestMain(m *testing.M) {
	hookFolders = func() []string { return []string{os.Getenv("TEST_HOOKS")} }
	if len(os.Args) < 2 || os.Args[1] != "watch" {
		os.Exit(m.Run())
	}
	reader, exit, _ := Run(context.Background(), os.Args[2:], os.Stdin, os.Stdout, os.Stderr, nil)
	fmt.Printf("plans: %d\n", reader.Stats().Plans)
	exit.Raise()
	os.Exit(exit.Code)
}

// wrapped is a shell script under Run, in a process group of its own. It finds a plan in $PLAN.
type wrapped struct {
	*exec.Cmd
	stdout *bufio.Reader
	stderr string // a file
}

func wrap(t *testing.T, script string, prepare ...func(*exec.Cmd)) wrapped {
	t.Helper()
	w := wrapped{Cmd: exec.CommandContext(t.Context(), os.Args[0], "watch", "sh", "-c", script), stderr: filepath.Join(t.TempDir(), "stderr")}
	stderr, err := os.Create(w.stderr)
	ok(t, err)
	defer stderr.Close()
	seen, stdout, err := os.Pipe()
	ok(t, err)
	defer stdout.Close()
	ok(t, seen.SetDeadline(time.Now().Add(time.Minute)))
	w.Env = append(os.Environ(), "PLAN="+loggedPlan, "TEST_HOOKS="+t.TempDir())
	w.Stdout = stdout
	w.Stderr = stderr
	w.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	for _, change := range prepare {
		change(w.Cmd)
	}
	ok(t, w.Start())
	t.Cleanup(func() { _ = seen.Close() })
	w.stdout = bufio.NewReader(seen)
	return w
}

func (w wrapped) expect(t *testing.T, want string) {
	t.Helper()
	line, err := w.stdout.ReadString('\n')
	if line != want+"\n" {
		t.Fatalf("got %q (%v), want %q", line, err, want)
	}
}

// end waits until no process has stdout open, and returns the rest of it, stderr and the status.
func (w wrapped) end(t *testing.T) (stdout, stderr, status string) {
	t.Helper()
	out, err := io.ReadAll(w.stdout)
	ok(t, err)
	_ = w.Wait()
	log, err := os.ReadFile(w.stderr)
	ok(t, err)
	return string(out), string(log), w.ProcessState.String()
}

func TestWatchKeepsStreamsAndStatus(t *testing.T) {
	extra, err := os.Create(filepath.Join(t.TempDir(), "extra"))
	ok(t, err)
	defer extra.Close()
	w := wrap(t, `cat; echo "${LANCEDB_LOG-unset} ${LANCE_LOG-unset}"; echo three >&3; printf 'a\n50%%%sb' "$PLAN" >&2; exit 7`, func(c *exec.Cmd) {
		c.Stdin = strings.NewReader("input\n")
		c.ExtraFiles = []*os.File{extra}
	})

	stdout, stderr, status := w.end(t)
	three, err := os.ReadFile(extra.Name())

	ok(t, err)
	equal(t, stdout, "input\nunset unset\nplans: 1\n")
	equal(t, stderr, "a\n50%b")
	equal(t, status, "exit status 7")
	equal(t, string(three), "three\n")
}

func TestWatchShowsPlansThatTheUserAsksFor(t *testing.T) {
	w := wrap(t, `printf %s "$PLAN" >&2`, func(c *exec.Cmd) { c.Env = append(c.Env, "LANCEDB_LOG=debug") })

	stdout, stderr, _ := w.end(t)

	equal(t, stdout, "plans: 1\n")
	equal(t, stderr, loggedPlan)
}

func TestWatchDiesOfTheSameSignal(t *testing.T) {
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGUSR1, syscall.SIGSEGV} {
		_, stderr, status := wrap(t, "ulimit -c 0; kill -"+strconv.Itoa(int(s))+" $$").end(t)

		equal(t, status+stderr, "signal: "+s.String())
	}
}

func TestWatchFailsToStartAsAShellDoes(t *testing.T) {
	for command, want := range map[string]int{"no-such-command": 127, "./no/such/file": 127, os.DevNull: 126} {
		_, exit, err := Run(t.Context(), []string{command}, nil, nil, nil, nil)

		if err == nil || exit.Code != want {
			t.Errorf("%s: %v, %v", command, exit, err)
		}
	}
}

// reportsSignals prints each signal, and ends on SIGUSR2.
const reportsSignals = `for s in INT TERM HUP USR1 WINCH; do trap "echo $s" $s; done; trap exit USR2; echo ready
	while :; do sleep 0.02; done 2>/dev/null`

func TestEachSignalArrivesOnce(t *testing.T) {
	for _, toGroup := range []bool{false, true} {
		w := wrap(t, reportsSignals)
		w.expect(t, "ready")
		receiver := w.Process.Pid
		if toGroup {
			receiver = -receiver
		}

		for name, s := range map[string]syscall.Signal{
			"INT": syscall.SIGINT, "TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP, "USR1": syscall.SIGUSR1, "WINCH": syscall.SIGWINCH,
		} {
			ok(t, syscall.Kill(receiver, s))
			w.expect(t, name)
		}
		ok(t, w.Process.Signal(syscall.SIGUSR2))

		stdout, _, _ := w.end(t)
		equal(t, stdout, "plans: 0\n")
	}
}

func TestAtATerminal(t *testing.T) {
	keyboard, ours, err := openTerminal()
	ok(t, err)
	defer keyboard.Close()
	defer ours.Close()
	stty := exec.CommandContext(t.Context(), "stty", "isig", "columns", "61")
	stty.Stdin = ours
	ok(t, stty.Run())
	w := wrap(t, `stty size <&2; printf '%sprompt [' "$PLAN" >&2; `+reportsSignals, func(c *exec.Cmd) {
		c.Stdin = ours
		c.Stderr = ours
		c.SysProcAttr.Setctty = true
	})
	w.expect(t, "0 61")
	w.expect(t, "ready")

	shown := make([]byte, len("prompt ["))
	_, err = io.ReadFull(keyboard, shown)
	ok(t, err)
	_, err = keyboard.WriteString("\x03")
	ok(t, err)
	w.expect(t, "INT")
	ok(t, w.Process.Signal(syscall.SIGUSR2))

	stdout, _, _ := w.end(t)
	equal(t, string(shown), "prompt [")
	equal(t, stdout, "plans: 1\n")
}

// lateChild logs when its stdin ends.
const lateChild = `exec 3<&0; (cat <&3; printf '%slate\n' "$PLAN" >&2; echo survived) & `

func TestAChildOutlivesUs(t *testing.T) {
	for script, isKilled := range map[string]bool{"echo ready": false, reportsSignals: true} {
		input, release, err := os.Pipe()
		ok(t, err)
		w := wrap(t, lateChild+script, func(c *exec.Cmd) { c.Stdin = input })
		ok(t, input.Close())
		w.expect(t, "ready")

		if isKilled {
			// Signals are forwarded only once the standby knows whom it guards.
			ok(t, w.Process.Signal(syscall.SIGUSR1))
			w.expect(t, "USR1")
			ok(t, w.Process.Kill())
		}
		_ = w.Wait()
		ok(t, release.Close())

		stdout, stderr, _ := w.end(t) // would hang if the application had survived
		await.Until(t, time.Minute, "the late line", func() bool {
			_, stderr, _ = w.end(t)
			return stderr != ""
		})
		equal(t, strings.TrimPrefix(stdout, "plans: 0\n"), "survived\n")
		equal(t, stderr, "late\n")
	}
}

func TestAClosedStderrHarmsNobody(t *testing.T) {
	gone, stderr, err := os.Pipe()
	ok(t, errors.Join(err, gone.Close()))
	defer stderr.Close()
	w := wrap(t, `for i in 1 2 3; do printf 'line\n%s' "$PLAN" >&2; sleep 0.05; done`, func(c *exec.Cmd) { c.Stderr = stderr })

	stdout, _, status := w.end(t)

	equal(t, stdout+status, "plans: 3\nexit status 0")
}

type panicking struct{}

func (panicking) Write([]byte) (int, error) { panic("a fault of ours") }

func TestAPanicHarmsNobody(t *testing.T) {
	t.Setenv("TEST_HOOKS", t.TempDir())

	_, exit, err := Run(t.Context(), []string{"sh", "-c", "seq 500000 >&2"}, nil, nil, panicking{}, nil)

	ok(t, err)
	equal(t, exit, Exit{})
}
