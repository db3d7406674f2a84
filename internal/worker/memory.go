package worker

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"os/exec"
	"strings"
	"time"
)

// memoryPoll is how often a job's memory is measured. Without a cgroup it can exceed its limit for that long.
const memoryPoll = 100 * time.Millisecond

// Percentages of the memory that the machine or the container has.
const (
	defaultShare = 80 // for all jobs together
	largestShare = 90 // for one job; above it the kernel would kill first, and perhaps another process
)

// memoryLimit returns how many of total bytes one job may use.
func (c Config) memoryLimit(total int64) int64 {
	if c.JobMemory > 0 {
		return min(c.JobMemory, total*largestShare/100)
	}
	return total * cmp.Or(c.MemoryShare, defaultShare) / 100 / int64(c.slots())
}

// setLimits decides what a job may use. The worker enforces the memory limit itself where it cannot have a cgroup.
func (w *Worker) setLimits() error {
	total, err := totalMemory()
	if err != nil {
		return fmt.Errorf("cannot tell how much memory this machine has: %w", err)
	}
	w.memory = w.cfg.memoryLimit(total)
	if w.memory < w.cfg.JobMemory {
		w.log.Warn("--job-memory was lowered to fit this machine or its cgroup", "job_memory", w.memory, "total", total)
	}
	if w.limits, err = newLimits(w.memory, w.cfg.JobCPUs); err != nil {
		w.log.Info("jobs get no cgroup, so their memory is limited by polling", "reason", err.Error())
		if w.cfg.JobCPUs > 0 {
			w.log.Warn("--job-cpus has no effect without a cgroup", "reason", err.Error())
		}
	}
	return nil
}

// watch yields a child's events, and checks its memory between them.
func (t *task) watch(c *child) iter.Seq[event] {
	return func(yield func(event) bool) {
		poll := time.NewTicker(memoryPoll)
		defer poll.Stop()
		for {
			select {
			case <-poll.C:
				t.checkMemory(c)
			case e, open := <-c.events:
				if !open || !yield(e) {
					return
				}
			}
		}
	}
}

// checkMemory measures a job, and kills it above its limit. A commit is spared: it is short, and its outcome would be unknown.
func (t *task) checkMemory(c *child) {
	used := memoryOf(c.pid)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.memory = used
	if used > c.limit && c.group == nil && !t.committing {
		c.starved.Store(true)
		c.kill()
	}
}

// memoryByPS returns the resident bytes of a process group on a system without /proc; 0 is not known.
func memoryByPS(leader int) (used int64) {
	const timeout = 10 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "/bin/ps", "-A", "-o", "pgid=", "-o", "rss=").Output()
	for line := range strings.Lines(string(out)) {
		var pgid, kB int64
		if _, err := fmt.Sscan(line, &pgid, &kB); err == nil && pgid == int64(leader) {
			used += kB << 10
		}
	}
	return used
}
