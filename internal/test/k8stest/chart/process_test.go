//go:build programs

// Package chart tests the Helm chart and the plain manifests with helm, a control plane on loopback, and the real program.
// make kubernetes-test puts them all into PATH.
package chart

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	repository = "../../../.."
	chartDir   = repository + "/deploy/helm/lancemaster"
	// hang bounds each command and each wait.
	hang = 3 * time.Minute
)

// shell runs programs without the caller's kubeconfig, proxies and credentials.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

func newShell(t *testing.T) shell {
	return shell{t: t, env: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true"}}
}

func (s shell) with(env ...string) shell {
	s.env = append(append([]string{}, s.env...), env...)
	return s
}

func (s shell) command(ctx context.Context, program string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = s.dir
	cmd.Env = s.env
	cmd.WaitDelay = 30 * time.Second
	return cmd
}

func (s shell) try(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), hang)
	defer cancel()
	var stderr strings.Builder
	cmd := s.command(ctx, program, args)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s%s", err, out, &stderr)
	}
	return string(out), nil
}

func (s shell) run(program string, args ...string) string {
	s.t.Helper()
	out, err := s.try(program, args...)
	if err != nil {
		s.t.Fatalf("%s %q: %v", program, args, err)
	}
	return out
}

// refused expects a command to fail with a message.
func (s shell) refused(message, program string, args ...string) {
	s.t.Helper()
	if _, err := s.try(program, args...); err == nil || !strings.Contains(err.Error(), message) {
		s.t.Errorf("%s %q should fail with %q: %v", program, args, message, err)
	}
}

// until repeats a command until it succeeds and prints a text.
func (s shell) until(text, program string, args ...string) {
	s.t.Helper()
	deadline := time.Now().Add(hang)
	for range time.Tick(300 * time.Millisecond) {
		out, err := s.try(program, args...)
		if err == nil && strings.Contains(out, text) {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s %q never printed %q: %s, %v", program, args, text, out, err)
		}
	}
}

// start runs a server until the test ends, and shows the end of its log after a failure.
func (s shell) start(program string, args ...string) {
	s.t.Helper()
	var log strings.Builder
	cmd := s.command(s.t.Context(), program, args)
	cmd.Stdout = &log
	cmd.Stderr = &log
	must(s.t, cmd.Start())
	s.t.Cleanup(func() {
		err := cmd.Wait()
		if s.t.Failed() {
			s.t.Logf("%s: %v\n%s", program, err, log.String()[max(log.Len()-2000, 0):])
		}
	})
}

var portsTried atomic.Int64

// freePorts returns different ports of loopback. They lie below those that Linux gives to sockets that name none.
func freePorts(t *testing.T, n int) (ports []string) {
	t.Helper()
	for range 10_000 {
		port := strconv.Itoa(10_000 + (os.Getpid()*997+int(portsTried.Add(1)))%10_000)
		if listener, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil && listener.Close() == nil {
			if ports = append(ports, port); len(ports) == n {
				return ports
			}
		}
	}
	t.Fatalf("found only %d of %d free ports", len(ports), n)
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
