package hermetic

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// unblockSignals restarts the program if it has inherited blocked signals, since Go gives that mask to each of its threads.
// It must be called from init, which stays on one thread.
func unblockSignals() error {
	var none, inherited unix.Sigset_t
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &none, &inherited); err != nil || inherited == none {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(self, os.Args, os.Environ()) //nolint:gosec // this program again
}
