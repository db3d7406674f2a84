// Package local finds the master of a folder, or runs one in this process, with its journal, its worker and its Python.
package local

import (
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/app/service"
)

// Host is the machine on which a command runs.
type Host struct {
	Env   []string // as from os.Environ
	Stdin io.Reader
	Warn  func(format string, args ...any)
	// HasChild says that this process must keep its user, or it could no longer signal the application that it has started.
	HasChild bool

	became int // the user for whom this process has given up root, or 0
}

// Getenv returns a variable, or a default if it is empty.
func (h *Host) Getenv(name, otherwise string) string {
	for _, pair := range h.Env {
		if value, ok := strings.CutPrefix(pair, name+"="); ok && value != "" {
			return value
		}
	}
	return otherwise
}

// StateFolder is where this program keeps a user's state. It is false without a home folder.
func (h *Host) StateFolder() (string, bool) {
	state := h.Getenv("XDG_STATE_HOME", filepath.Join(h.Getenv("HOME", ""), ".local", "state"))
	return filepath.Join(state, "lancemaster"), filepath.IsAbs(state)
}

// ExpandHome replaces a leading ~, which no shell does in --flag=~/path, in a systemd unit or for a Python program.
func (h *Host) ExpandHome(path string) string {
	if path == "~" || strings.HasPrefix(path, "~/") {
		return filepath.Join(h.Getenv("HOME", "~"), path[1:])
	}
	return path
}

// stopSignals tells when a master in this process is to stop.
func (h *Host) stopSignals(o Options) (<-chan os.Signal, func()) {
	signals, end := service.StopSignals(syscall.SIGHUP) // the terminal was closed
	if o.StopWithStdin {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // whoever has closed it reads no output either
		go func() {
			_, _ = io.Copy(io.Discard, h.Stdin) // an error ends it, too
			signals <- syscall.SIGTERM
		}()
	}
	return signals, end
}
