package reaper

import (
	"os"
	"os/signal"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Only a call during initialization keeps the main goroutine on the main thread.
func init() { runtime.LockOSThread() }

// Around runs a program and returns its exit status. Meanwhile it reaps orphans, if this process inherits any. It must be called
// from the main goroutine.
//
// Linux gives an orphan to the main thread, and any other child to the thread that has started it. So the program runs on the
// other threads, and the main thread waits only for its own children. That never takes the status of a command from os/exec.
func Around(program func() int) int {
	if !inheritsOrphans() {
		runtime.UnlockOSThread()
		return program()
	}
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, unix.SIGCHLD)
	defer signal.Stop(ended)
	status := make(chan int)
	go func() { status <- program() }()
	for {
		reap()
		select {
		case <-ended:
		case code := <-status:
			return code
		}
	}
}

func inheritsOrphans() bool {
	var isSubreaper int32
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_GET_CHILD_SUBREAPER, uintptr(unsafe.Pointer(&isSubreaper)), 0) //nolint:gosec // It writes an int.
	return os.Getpid() == 1 || isSubreaper != 0
}

// reap collects the children of this thread that have ended.
func reap() {
	for {
		if pid, _ := unix.Wait4(-1, nil, unix.WNOHANG|unix.WNOTHREAD, nil); pid <= 0 {
			return
		}
	}
}
