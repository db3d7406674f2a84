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

// keepCapabilities lets the children of this thread keep root's access to Python and to their own folder when they
// become a table's owner; see engine/safety/owner.py. It fails for other users, who cannot become anybody.
func keepCapabilities() (restore func()) {
	const noSetuidFixup = 1 << 2 // SECBIT_NO_SETUID_FIXUP
	bits, err := unix.PrctlRetInt(unix.PR_GET_SECUREBITS, 0, 0, 0, 0)
	if err != nil {
		return func() {}
	}
	_ = unix.Prctl(unix.PR_SET_SECUREBITS, uintptr(bits|noSetuidFixup), 0, 0, 0)
	return func() { _ = unix.Prctl(unix.PR_SET_SECUREBITS, uintptr(bits), 0, 0, 0) }
}
