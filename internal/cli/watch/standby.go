package watch

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// standbyName is the first argument by which our program knows that it runs as the standby.
const standbyName = "plan-log-standby"

// patience is how long we wait for an answer of the standby.
const patience = 2 * time.Second

// standby is a second process of ours in the application's process group, which does what we cannot:
//
//   - It tells whether a signal went to the whole group. Go does not show who has sent one.
//   - It kills the application if we are killed, as that signal was meant for it, and removes the file that we leave.
//   - It passes on the log of children that outlive us, which would otherwise get SIGPIPE.
//
// If it does not start, it is nil, and the application runs without these.
type standby struct {
	mu      sync.Mutex
	cmd     *exec.Cmd
	control *os.File
	answers *bufio.Reader
}

func startStandby(log *os.File, stderr io.Writer, showsPlans bool, leftover string) *standby {
	program, err := executable()
	if err != nil {
		return nil
	}
	ours, theirs, err := socketPair()
	if err != nil {
		return nil
	}
	defer theirs.Close()
	cmd := exec.CommandContext(context.Background(), program) //nolint:gosec // It is our own program.
	cmd.Args = []string{standbyName, strconv.FormatBool(showsPlans), leftover}
	cmd.Dir = "/"
	cmd.Stdin = log
	cmd.Stdout = theirs
	if file, isFile := stderr.(*os.File); isFile {
		cmd.Stderr = file
	}
	if cmd.Start() != nil {
		_ = ours.Close()
		return nil
	}
	s := &standby{cmd: cmd, control: ours, answers: bufio.NewReader(ours)}
	s.guard(0) // its answer says that it catches signals
	return s
}

// socketPair returns a connection whose first end takes deadlines.
func socketPair() (ours, theirs *os.File, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(fds[0])
	syscall.CloseOnExec(fds[1])
	_ = syscall.SetNonblock(fds[0], true)
	return os.NewFile(uintptr(fds[0]), "standby"), os.NewFile(uintptr(fds[1]), "standby"), nil
}

// ask sends a request, and returns false if it gets no answer in time.
func (s *standby) ask(request string, number int) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.control.SetDeadline(time.Now().Add(patience))
	fmt.Fprintln(s.control, request, number)
	for {
		var answered string
		var about int
		var answer bool
		if _, err := fmt.Fscanln(s.answers, &answered, &about, &answer); err != nil {
			return false
		}
		// Others are late answers to earlier requests.
		if answered == request && about == number {
			return answer
		}
	}
}

// guard names the process to kill if we are killed, or 0 for none.
func (s *standby) guard(pid int) { s.ask(requestGuard, pid) }

func (s *standby) hasAlsoGot(signal os.Signal) bool {
	number, _ := signal.(syscall.Signal)
	return (isStandbyHidden || number != syscall.SIGTERM) && s.ask(requestSignal, int(number))
}

// dismiss ends a standby that has nothing left to do.
func (s *standby) dismiss() {
	if s != nil {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		_ = s.control.Close()
	}
}

// handOver leaves the rest of the log to the standby, which ends with it.
func (s *standby) handOver() {
	if s != nil {
		_ = s.control.Close()
		go func() { _ = s.cmd.Wait() }()
	}
}
