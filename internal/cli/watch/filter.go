package watch

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// filterName is the first argument by which our program knows that it runs as a filter. The hook for Python starts one in
// front of a stderr that is redirected while plans are on.
const filterName = "plan-log-filter"

func init() {
	switch {
	case len(os.Args) == 1 && os.Args[0] == filterName:
		os.Exit(detachFilter())
	case len(os.Args) == 2 && os.Args[0] == filterName:
		signal.Ignore(forwarded...) // it ends with the last writer of the log
		passOn(false)
		os.Exit(0)
	}
}

// detachFilter starts the filter as no child of the application, which may wait for all of those.
func detachFilter() (status int) {
	program, err := executable()
	if err != nil {
		return 1
	}
	cmd := exec.CommandContext(context.Background(), program) //nolint:gosec // It is our own program.
	cmd.Args = []string{filterName, "detached"}
	cmd.Stdin = os.Stdin
	cmd.Stderr = os.Stderr
	if cmd.Start() != nil {
		return 1
	}
	return 0
}

// passOn copies the log on stdin to stderr, with or without its plans, until it ends.
func passOn(showsPlans bool) {
	signal.Ignore(syscall.SIGPIPE)
	relay := planlog.NewRelay(os.Stderr, showsPlans)
	relay.SkipPlans()
	pump(os.Stdin, relay, nil)
	relay.Close()
}
