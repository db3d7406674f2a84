package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	pageLimit  = 25 * time.Minute // the README runs make test
	leaveLimit = 20 * time.Second
)

//go:embed stages.sh
var stages string

// run runs the blocks in one shell and returns what each printed.
func run(page, tmp string, blocks []block) (outputs [][]string, err error) {
	work, err := os.MkdirTemp("", "lancemaster-docs.")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove(work)) }()
	if tmp == "" {
		tmp = work
	}
	var script strings.Builder
	script.WriteString(stages)
	for n, b := range blocks {
		fmt.Fprintf(&script, "exec >%s 2>&1\n%s\n", filepath.Join(work, fmt.Sprintf("out.%d", n)), strings.Join(b.commands, "\n"))
	}
	file := filepath.Join(work, "commands.sh")
	if err := os.WriteFile(file, []byte(script.String()), 0o600); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), pageLimit)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", file) //nolint:gosec // the script that was just written
	shell.Env = append(os.Environ(), "TMPDIR="+tmp, "AWS_EC2_METADATA_DISABLED=true")
	// A newcomer is not inside a make.
	shell.Env = slices.DeleteFunc(shell.Env, func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return slices.Contains([]string{"MAKEFLAGS", "MAKELEVEL", "MFLAGS", "LANCEMASTER_ADDR"}, name)
	})
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	fmt.Printf("docs: the commands of %s\n", page)
	err = shell.Run()
	if ctx.Err() != nil {
		err = fmt.Errorf("did not end within %s", pageLimit)
	}
	err = errors.Join(err, leave(shell.Process))
	for n, b := range blocks {
		out, readErr := os.ReadFile(filepath.Join(work, fmt.Sprintf("out.%d", n)))
		if readErr != nil { // the shell stopped before
			return outputs, fmt.Errorf("line %d: %w", blocks[max(n-1, 0)].line, errors.Join(err, readErr))
		}
		fmt.Printf("--- %s:%d\n%s\n%s", page, b.line, strings.Join(b.commands, "\n"), out)
		lines := strings.Split(string(bytes.TrimRight(out, "\n")), "\n")
		for i := range lines {
			lines[i] = strings.TrimRight(lines[i], " ")
		}
		outputs = append(outputs, lines)
	}
	return outputs, err
}

// leave waits until no process is left of a shell's group.
func leave(shell *os.Process) error {
	if shell == nil {
		return nil
	}
	deadline := time.Now().Add(leaveLimit)
	for syscall.Kill(-shell.Pid, 0) == nil {
		if time.Now().After(deadline) {
			return errors.Join(errors.New("processes were left behind, and are ended now"), syscall.Kill(-shell.Pid, syscall.SIGKILL))
		}
		time.Sleep(100 * time.Millisecond) //sleep: the interval of a poll that leaveLimit bounds
	}
	return nil
}

// remove removes a folder in which programs may have made folders that nobody may write to.
func remove(dir string) error {
	ctx, cancel := context.WithTimeout(context.Background(), leaveLimit)
	defer cancel()
	if err := exec.CommandContext(ctx, "chmod", "-R", "u+w", dir).Run(); err != nil { //nolint:gosec // a folder that run has made
		return err
	}
	return os.RemoveAll(dir)
}
