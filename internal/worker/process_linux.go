package worker

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// attributes have the kernel kill a child when its worker dies, and make it lead a process group.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// awaitEnd waits until a child has ended, and leaves it a zombie, so that no other process gets its id.
func awaitEnd(pid int) bool {
	for errors.Is(unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil), unix.EINTR) {
	}
	return true
}
