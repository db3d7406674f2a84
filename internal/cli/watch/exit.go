package watch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
)

// The statuses of a shell for a command that does not start.
const (
	exitCannotRun = 126
	exitNotFound  = 127
)

// Exit is how an application has ended.
type Exit struct {
	Code   int            // its status; after a signal, 128 and its number, as in a shell
	Signal syscall.Signal // what has killed it, or 0
}

// Raise kills our process by the signal that has killed the application. If there was none, it returns, and the caller exits with Code.
func (e Exit) Raise() {
	if e.Signal == 0 {
		return
	}
	// Go's runtime would turn some signals into a stack dump, and ignore others. A shell in its place dies of them, without a second core.
	script := fmt.Sprintf("ulimit -c 0; kill -%d $$; exit %d", int(e.Signal), e.Code)
	_ = syscall.Exec("/bin/sh", []string{"sh", "-c", script}, nil) //nolint:gosec // The script has only numbers.
}

func exitOf(state *os.ProcessState) Exit {
	if state == nil {
		return Exit{Code: 1}
	}
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return Exit{Code: 128 + int(status.Signal()), Signal: status.Signal()}
	}
	return Exit{Code: state.ExitCode()}
}

// start finds a command as a shell does, also through a relative folder in PATH, such as node_modules/.bin.
func start(cmd *exec.Cmd) error {
	if errors.Is(cmd.Err, exec.ErrDot) {
		cmd.Err = nil
	}
	return cmd.Start()
}

func failedStart(err error) Exit {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return Exit{Code: exitNotFound}
	}
	return Exit{Code: exitCannotRun}
}
