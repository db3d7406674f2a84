//go:build faults

package faults

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// wants skips a test that this machine cannot run, and says so in the output. In CI as root the test must run.
func wants(t *testing.T, why error) {
	t.Helper()
	if why == nil {
		return
	}
	if os.Getenv("CI") != "" && os.Geteuid() == 0 {
		t.Fatalf("CI must be able to run this: %v", why)
	}
	fmt.Printf("\nfaults: SKIPPED %s: %v\n\n", t.Name(), why)
	t.Skip(why)
}

// asRoot returns an error if this process cannot run these privileged commands.
func asRoot(commands ...string) error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("it wants root")
	}
	for _, command := range commands {
		if _, err := exec.LookPath(command); err != nil {
			return fmt.Errorf("it wants %s: %w", command, err)
		}
	}
	return nil
}

// privileged runs a command as root, with a timeout.
func privileged(input, name string, args ...string) (output []byte, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(input)
	return cmd.CombinedOutput()
}

// If a disk write fails or hangs, the master ends, whether it leads or follows. Another one leads, and the state
// is sound.
func TestDiskFails(t *testing.T) {
	t.Parallel()
	wants(t, asRoot("strace"))
	t.Run("write error", func(t *testing.T) {
		diskFaults(t, func(c *cluster, l *load, victim *node) { c.diskFails(victim, l) })
	})
	t.Run("hang", func(t *testing.T) {
		diskFaults(t, func(c *cluster, l *load, victim *node) { c.diskHangs(victim, l) })
	})
}

func (c *cluster) diskFails(victim *node, l *load) (ended, leading time.Duration) {
	return c.breaks(victim, l, func() { inject(victim, "error=EIO") }, victim.proc.AwaitFailure)
}

func (c *cluster) diskHangs(victim *node, l *load) (ended, leading time.Duration) {
	t := c.t
	var s *programs.Process
	return c.breaks(victim, l, func() { s = inject(victim, "delay_enter=60000000") }, func() {
		// strace keeps the process alive until the delay is over. So wait for the master's last log line, then
		// end strace.
		programs.Eventually(t, patience, func() string {
			if !strings.Contains(victim.proc.Out(), "the node cannot go on: the disk failed") {
				return victim.id + " goes on with a disk that hangs"
			}
			return ""
		})
		for _, at := range []string{victim.http(), victim.report(), victim.raft()} {
			if conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", at); err == nil {
				t.Errorf("%s still listens at %s, and clients wait for it", victim.id, at)
				_ = conn.Close()
			}
		}
		s.Kill()
		victim.proc.AwaitFailure()
	})
}

// diskFaults breaks the disk of a leader, and then of a follower, under load.
func diskFaults(t *testing.T, fail func(*cluster, *load, *node)) {
	c := formed(t)
	l := newLoad(c)
	l.start()
	for _, leads := range []bool{true, false} {
		l.until(5)
		victim := c.follower()
		if leads {
			victim = c.leader()
		}
		fail(c, l, victim)
		victim.launch()
		victim.untilStatus("taking part", follows)
	}
	c.judge(l)
}

// inject makes strace change each of a master's syncs to disk.
func inject(n *node, what string) *programs.Process {
	n.t.Helper()
	s := programs.Launch(n.t, "strace", nil, "strace", "-f", "-q", "-o", os.DevNull, "-e", "trace=fdatasync,fsync",
		"-e", "inject=fdatasync,fsync:"+what, "-p", fmt.Sprint(n.proc.Pid()))
	n.t.Cleanup(func() {
		if s.Running() {
			s.TerminateAnyhow()
		}
	})
	untilTraced(n.t, n.proc)
	return s
}

// untilTraced waits until strace has attached to all threads of a process.
func untilTraced(t *testing.T, p *programs.Process) {
	t.Helper()
	programs.Eventually(t, patience, func() string {
		tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", p.Pid()))
		if err != nil || len(tasks) == 0 {
			return "" // it has ended: the fault was quick
		}
		for _, task := range tasks {
			if status, err := os.ReadFile(task); err == nil && strings.Contains(string(status), "TracerPid:\t0\n") {
				return task + " is not traced"
			}
		}
		return ""
	})
}

// breaks causes a disk fault under load. It returns how soon the master ended and another one led.
func (c *cluster) breaks(victim *node, l *load, fault, end func()) (ended, leading time.Duration) {
	t := c.t
	t.Helper()
	led := victim == c.leader()
	fault()
	began := time.Now()
	var next *node
	var missing string
	var watching sync.WaitGroup
	watching.Go(func() {
		next, missing = leaderAmong(c.others(victim))
		leading = time.Since(began)
	})
	end()
	ended = time.Since(began)
	watching.Wait()
	if missing != "" {
		t.Fatal(missing)
	}
	t.Logf("%s, leader: %v, ended after %s (%v); %s led after %s", victim.id, led, ended, victim.proc.Err(), next.id, leading)
	l.until(3)
	return ended, leading
}

// A full disk ends the master too. When there is room again, it starts and catches up.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	wants(t, asRoot("mount", "umount"))
	c := newCluster(t, 3)
	c.listMembers()
	small := filepath.Join(t.TempDir(), "disk")
	if err := os.Mkdir(small, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := privileged("", "mount", "-t", "tmpfs", "-o", "size=24m,mode=700", "lancemaster-faults", small); err != nil {
		wants(t, fmt.Errorf("it cannot mount a tmpfs: %w: %s", err, out))
	}
	victim := c.nodes[0]
	victim.dir = filepath.Join(small, "data")
	t.Cleanup(func() {
		if victim.up() {
			victim.proc.Kill()
		}
		if out, err := privileged("", "umount", small); err != nil {
			t.Errorf("unmounting: %v: %s", err, out)
		}
	})
	c.startAll()
	c.prepare()
	l := newLoad(c)
	l.start()
	for _, leads := range []bool{true, false} {
		l.until(5)
		to := victim
		if !leads {
			to = c.nodes[1]
		}
		c.transfer(to)
		filler := filepath.Join(small, "filler")
		c.breaks(victim, l, func() { fill(t, filler) }, victim.proc.AwaitFailure)
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		victim.launch()
		victim.untilStatus("taking part", follows)
	}
	c.judge(l)
}

// fill writes a file until there is no room for more.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	block := make([]byte, 4096)
	for {
		if _, err := f.Write(block); err != nil {
			if !strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
				t.Fatal(err)
			}
			return
		}
	}
}

// transfer makes a node the leader.
func (c *cluster) transfer(to *node) {
	c.t.Helper()
	programs.Eventually(c.t, patience, func() string {
		if c.leader() == to {
			return ""
		}
		out := cli(c.t, to.binary, c.addresses(), "cluster", "transfer-leader", to.id)
		return to.id + " does not lead: " + out.String()
	})
}
