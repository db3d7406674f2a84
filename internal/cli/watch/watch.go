// Package watch supervises the application that `learn` or `hold` starts: its streams, its signals and its exit status.
package watch

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/term"

	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// Run runs an application with the plan log turned on, and returns when it has ended, with a closed Reader. started, if it
// is set, gets that Reader as soon as the application runs, and must not wait.
//
// The application stays in our process group, and gets stdin and stdout themselves if they are files. What it writes to stderr is passed
// on, without plans unless its own settings ask for them. Signals are forwarded, so ctx, which sends it SIGTERM, must not end by one.
// If we are killed, so is the application. An error means that it did not start; Exit is then that of a shell.
//
// Only processes with a hook log plans; see [guard]. One that redirects its stderr causes a warning.
func Run(ctx context.Context, argv []string, stdin io.Reader, stdout, stderr io.Writer, started func(*planlog.Reader)) (*planlog.Reader, Exit, error) {
	if len(argv) == 0 {
		return planlog.NewReader(nil), Exit{Code: exitNotFound}, exec.ErrNotFound
	}
	log, err := openStream(stderr)
	if err != nil {
		return planlog.NewReader(nil), Exit{Code: exitCannotRun}, fmt.Errorf("cannot read the log of %s: %w", argv[0], err)
	}
	defer log.close()

	env := os.Environ()
	if terminal(stderr) != nil && log.terminal == nil {
		env = planlog.WithColours(env)
	}
	guard := newGuard(log.writer)
	defer guard.close()
	env = guard.environment(env, argv)

	showsPlans := planlog.AsksForPlans(os.Environ())
	standby := startStandby(log.reader, stderr, showsPlans, guard.Report)
	signals := notifyForwarded()
	defer signal.Stop(signals)

	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // To run the user's command is the purpose.
	cmd.Env = env
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = log.writer
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := start(cmd); err != nil {
		standby.dismiss()
		return planlog.NewReader(nil), failedStart(err), fmt.Errorf("cannot run %s: %w", argv[0], err)
	}
	_ = log.writer.Close()
	standby.guard(cmd.Process.Pid)

	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the state has what matters
		standby.guard(0)
		close(ended)
	}()
	go forward(signals, ended, cmd.Process, standby, log)

	shared := &lockedWriter{to: stderr}
	if !showsPlans { // else the plans go where their user wants them
		defer guard.warnOfRedirections(shared)()
	}
	relay := planlog.NewRelay(shared, showsPlans)
	if started != nil {
		started(relay.Reader())
	}
	isAtEnd := pump(log.reader, relay, ended)
	<-ended
	if isAtEnd {
		standby.dismiss()
	} else {
		standby.handOver()
	}
	return relay.Close(), exitOf(cmd.ProcessState), nil
}

// Plain is [Run] without the plan log: the application gets all three streams themselves, and more variables.
func Plain(ctx context.Context, argv, variables []string, stdin io.Reader, stdout, stderr io.Writer) (Exit, error) {
	noLog, err := os.Open(os.DevNull)
	if err != nil {
		return Exit{Code: exitCannotRun}, fmt.Errorf("cannot run %s: %w", argv[0], err)
	}
	defer noLog.Close()
	standby := startStandby(noLog, io.Discard, false, "")
	defer standby.dismiss()
	signals := notifyForwarded()
	defer signal.Stop(signals)

	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // To run the user's command is the purpose.
	cmd.Env = append(os.Environ(), variables...)
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := start(cmd); err != nil {
		return failedStart(err), fmt.Errorf("cannot run %s: %w", argv[0], err)
	}
	standby.guard(cmd.Process.Pid)

	ended := make(chan struct{})
	go forward(signals, ended, cmd.Process, standby, &stream{})
	_ = cmd.Wait() // the state has what matters
	standby.guard(0)
	close(ended)
	return exitOf(cmd.ProcessState), nil
}

func notifyForwarded() chan os.Signal {
	signals := make(chan os.Signal, 64)
	// SIGPIPE is only caught, so that a closed stderr does not end us.
	for _, s := range append([]os.Signal{syscall.SIGPIPE}, forwarded...) {
		// What nohup has set to be ignored stays so for the application.
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	return signals
}

var forwarded = []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH}

// forward passes on the signals that only we have got. Ctrl-C, timeout and systemd send theirs to the application, too.
func forward(signals <-chan os.Signal, ended <-chan struct{}, application *os.Process, standby *standby, log *stream) {
	for {
		var s os.Signal
		select {
		case <-ended:
			return
		case s = <-signals:
		}
		if s == syscall.SIGPIPE {
			continue
		}
		if s == syscall.SIGWINCH && log.resize() {
			_ = application.Signal(s) // it may have asked for the size too early
			continue
		}
		group, err := syscall.Getpgid(application.Pid)
		if !standby.hasAlsoGot(s) || err != nil || group != syscall.Getpgrp() {
			_ = application.Signal(s)
		}
	}
}

// terminal returns the file of a writer that is a terminal, or nil.
func terminal(w io.Writer) *os.File {
	if file, isFile := w.(*os.File); isFile && term.IsTerminal(int(file.Fd())) {
		return file
	}
	return nil
}
