package watch

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The requests to a standby. Each has a number, and the answer repeats both before true or false.
const (
	requestGuard  = "guard"
	requestSignal = "signal"
)

// sameSignal is how long before a request a signal counts as the one that is asked about.
const sameSignal = 250 * time.Millisecond

// Any program that can call Run can be its standby, also a test.
func init() {
	if len(os.Args) == 3 && os.Args[0] == standbyName {
		standBy(os.Args[1] == "true", os.Args[2])
		os.Exit(0)
	}
}

// standBy has the log as its stdin, and the connection to Run as its stdout.
func standBy(showsPlans bool, leftover string) {
	closeInherited()
	signal.Ignore(syscall.SIGPIPE, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	if application := serve(os.Stdout, newWitness()); application > 0 {
		_ = syscall.Kill(application, syscall.SIGKILL)
		_ = os.Remove(leftover) //nolint:gosec // Run names it.
	}

	// From here on it ends with the last writer of the log, and no terminal's signal must end it sooner.
	_, _ = syscall.Setsid()
	passOn(showsPlans)
}

// closeInherited closes the descriptors that were meant for the application. Those of Go's runtime are marked close-on-exec.
func closeInherited() {
	for fd := 3; fd < 1024; fd++ {
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
			_ = unix.Close(fd)
		}
	}
}

// serve answers requests until the connection ends, and returns the process that is then guarded.
func serve(control io.ReadWriter, witness *witness) int {
	requests := bufio.NewReader(control)
	guarded := 0
	for {
		var request string
		var number int
		if _, err := fmt.Fscanln(requests, &request, &number); err != nil {
			return guarded
		}
		if request == requestGuard {
			guarded = number
		}
		fmt.Fprintln(control, request, number, request == requestSignal && witness.hasGot(syscall.Signal(number)))
	}
}

// witness keeps when each signal has last arrived.
type witness struct {
	mu      sync.Mutex
	arrived map[os.Signal]time.Time
}

func newWitness() *witness {
	w := &witness{arrived: map[os.Signal]time.Time{}}
	signals := make(chan os.Signal, 64)
	signal.Notify(signals, forwarded...)
	go func() {
		for s := range signals {
			w.mu.Lock()
			w.arrived[s] = time.Now()
			w.mu.Unlock()
		}
	}()
	return w
}

// hasGot reports whether a signal has just arrived, or does in a moment. A burst may reach two processes as different numbers of signals,
// so they are not counted.
func (w *witness) hasGot(s os.Signal) bool {
	asked := time.Now()
	for range 5 {
		w.mu.Lock()
		arrived := w.arrived[s]
		w.mu.Unlock()
		if asked.Sub(arrived) < sameSignal {
			return true
		}
		time.Sleep(10 * time.Millisecond) //sleep: five rounds bound it
	}
	return false
}
