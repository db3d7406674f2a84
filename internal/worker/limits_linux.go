package worker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// limits bound what each child uses, by cgroup v2.
type limits struct {
	path   string // of this process's cgroup, in which the children get theirs
	memory int64
	cpus   float64
}

// newLimits takes over the cgroup of this process. It fails where the process may not do so, or is not alone in it.
func newLimits(memory int64, cpus float64) (*limits, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	own, found := strings.CutPrefix(strings.TrimSpace(string(text)), "0::")
	if !found {
		return nil, errors.New("this machine does not use cgroup v2 alone")
	}
	l := &limits{path: filepath.Join("/sys/fs/cgroup", own), memory: memory, cpus: cpus}
	controllers, _ := os.ReadFile(filepath.Join(l.path, "cgroup.controllers")) //nolint:gosec // of the kernel
	if !strings.Contains(string(controllers), "memory") {
		return nil, errors.New("this process's cgroup has no memory controller; under systemd, set Delegate=yes")
	}
	if err := l.enable(); err != nil {
		return nil, fmt.Errorf("this process may not manage its cgroup: %w", err)
	}
	return l, nil
}

// enable moves this process into a group of its own, since only a group without processes can limit groups in it.
func (l *limits) enable() error {
	self := filepath.Join(l.path, "worker")
	if err := os.Mkdir(self, 0o755); err != nil && !errors.Is(err, os.ErrExist) { //nolint:gosec // as the kernel's own
		return err
	}
	err := write(self, "cgroup.procs", "0")
	if err == nil {
		err = write(l.path, "cgroup.subtree_control", "+memory +cpu")
	}
	if err != nil {
		return errors.Join(err, write(l.path, "cgroup.procs", "0"), os.Remove(self))
	}
	return nil
}

// group is the cgroup of one child; nil where there are no limits.
type group struct{ path string }

func (l *limits) group() (*group, error) {
	if l == nil {
		return nil, nil //nolint:nilnil // the methods of a nil group do nothing
	}
	path, err := os.MkdirTemp(l.path, "job-")
	if err != nil {
		return nil, err
	}
	g := &group{path: path}
	cpu := "max"
	if l.cpus > 0 {
		cpu = strconv.Itoa(int(l.cpus*100_000)) + " 100000"
	}
	_ = write(path, "memory.swap.max", "0") // there is no such file where nothing is swapped
	return g, errors.Join(write(path, "memory.max", strconv.FormatInt(l.memory, 10)), write(path, "memory.oom.group", "1"), write(path, "cpu.max", cpu))
}

func (g *group) add(pid int) error {
	if g == nil {
		return nil
	}
	return write(g.path, "cgroup.procs", strconv.Itoa(pid))
}

// outOfMemory tells whether the kernel killed a process for the group's limit.
func (g *group) outOfMemory() bool {
	if g == nil {
		return false
	}
	text, _ := os.ReadFile(filepath.Join(g.path, "memory.events"))
	for line := range strings.Lines(string(text)) {
		if count, found := strings.CutPrefix(line, "oom_kill "); found {
			return strings.TrimSpace(count) != "0"
		}
	}
	return false
}

// remove kills what is left in the group, and removes it.
func (g *group) remove() error {
	if g == nil {
		return nil
	}
	err := write(g.path, "cgroup.kill", "1")
	for range 100 {
		if err = os.Remove(g.path); err == nil {
			return nil
		}
		time.Sleep(10 * time.Millisecond) //sleep: at most 100 times, until the killed are gone
	}
	return err
}

func write(dir, file, text string) error {
	return os.WriteFile(filepath.Join(dir, file), []byte(text), 0)
}
