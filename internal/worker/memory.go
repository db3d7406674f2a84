package worker

import (
	"context"
	"fmt"
	"iter"
	"math"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// memoryPoll is how often a job's memory is measured. Without a cgroup it can exceed its limit for that long.
const memoryPoll = 100 * time.Millisecond

// Percentages of the memory that the machine or the container has.
const (
	defaultShare = 80 // for all jobs together
	largestShare = 90 // for one job; above it the kernel would kill first, and perhaps another process
)

// setLimits decides how many jobs run, and what each may use. The worker enforces the memory limit itself where it cannot have a cgroup.
func (w *Worker) setLimits() error {
	total, err := totalMemory()
	if err != nil {
		return fmt.Errorf("cannot tell how much memory this machine has: %w", err)
	}
	w.resize(w.cfg.sizes(runtime.GOMAXPROCS(0), total)) // which follows the cgroup's limit
	if w.sizes.memory < w.cfg.JobMemory {
		w.log.Warn("--job-memory was lowered to fit this machine or its cgroup", "job_memory", w.sizes.memory, "total", total)
	}
	if w.limits, err = newLimits(w.sizes.memory, w.cfg.JobCPUs); err != nil {
		w.log.Info("jobs get no cgroup, so their memory is limited by polling", "reason", err.Error())
		if w.cfg.JobCPUs > 0 {
			w.log.Warn("--job-cpus only limits the threads of a job without a cgroup", "reason", err.Error())
		}
	}
	return nil
}

// memoryRetries is how often a job that has run out of memory starts again with smaller buffers.
const memoryRetries = 2

// budget is the variable from which a child derives its buffers and threads; see engine/budget.py.
func (w *Worker) budget(retries int) string {
	cpus := w.sizes.cpus
	if w.cfg.JobCPUs > 0 {
		cpus = min(cpus, int(math.Ceil(w.cfg.JobCPUs)))
	}
	return fmt.Sprintf("ENGINE_BUDGET=%d %d %d", w.sizes.memory, cpus, retries)
}

// mayRetry reports whether another process may take over a job. After leave to commit, only the master may decide that.
func (t *task) mayRetry() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.committing && t.life.Err() == nil
}

// watch yields a child's events, and checks its memory between them.
func (t *task) watch(c *child) iter.Seq[event] {
	return func(yield func(event) bool) {
		poll := time.NewTicker(memoryPoll)
		defer poll.Stop()
		for {
			select {
			case <-poll.C:
				if t.checkMemory(c) {
					t.grow(c)
				}
			case e, open := <-c.events:
				if !open || !yield(e) {
					return
				}
			}
		}
	}
}

// checkMemory measures a job, and kills it above its limit. A commit is spared: it is short, and its outcome would be unknown.
// It reports whether a short job has outgrown its share.
func (t *task) checkMemory(c *child) (outgrown bool) {
	used := memoryOf(c.pid)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.memory = used
	if used > c.limit && c.group == nil && !t.committing {
		c.starved.Store(true)
		c.kill()
		return false
	}
	return t.large != nil && used > t.share && !t.grown && !t.committing
}

// grow lets a short job use all of its limit. Only one does so at a time, or together they would exhaust the machine.
// The others are suspended until their turn, so that they lose no work.
func (t *task) grow(c *child) {
	select {
	case t.large <- struct{}{}:
		t.grown = true
	default:
		at := t.progress()
		c.signal(syscall.SIGSTOP)
		t.show(c.pid, event{Stage: "waiting for memory"})
		t.grown = t.large.acquire(t.life)
		t.show(c.pid, event{Stage: at.Stage, Done: at.GetDone(), Total: at.GetTotal(), Unit: at.GetUnit()})
		c.signal(syscall.SIGCONT)
	}
}

func (t *task) shrink() {
	if t.grown {
		t.large.release()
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
