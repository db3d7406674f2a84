package worker

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

const (
	// A short job's turn keeps the next one from starting.
	localTurn   = 2 * time.Second  // at least, on a local disk, where further processes would only cost their start
	longestTurn = 15 * time.Second // after that it is a slow job, and others may pass

	idleWindow = 100 * time.Millisecond // the least over which idle time is measured
	leastIdle  = 0.2                    // CPUs that are room for another job
	longWait   = 3 * time.Second        // for a turn; it shows that the worker is overloaded
)

// cpus starts short jobs as fast as the machine can run them. On busy CPUs, more jobs at once would finish no sooner,
// but starve an application beside them until its writes time out.
type cpus struct {
	turns semaphore // one for each CPU
	read  func() idleTime

	mu         sync.Mutex
	running    int
	overloaded idleTime // the reading at which the worker last was; zero if it is not
}

// acquire waits for a turn. It returns nil if the context ends first.
func (c *cpus) acquire(ctx context.Context, leastTurn time.Duration) (release func()) {
	late := time.AfterFunc(longWait, c.noteOverload)
	defer late.Stop()
	if !c.turns.acquire(ctx) {
		return nil
	}
	c.count(1)
	turn, endTurn := context.WithTimeout(ctx, longestTurn)
	go func() {
		defer c.turns.release()
		if elapses(turn, leastTurn) {
			c.awaitRoom(turn)
		}
	}()
	return func() {
		endTurn()
		c.count(-1)
	}
}

// awaitRoom waits until the CPUs have room for another job, or the context ends.
func (c *cpus) awaitRoom(ctx context.Context) {
	for before := c.read(); before.known() && elapses(ctx, idleWindow); {
		now := c.read()
		if now.roomSince(before) {
			return
		}
		before = now
	}
}

// offer returns how many of its short slots the worker announces. While it is overloaded, jobs had better wait at the
// leader: there they have priorities, can go to another worker, and do not use up their deadline.
func (c *cpus) offer(slots int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.overloaded.known() && time.Since(c.overloaded.at) >= idleWindow {
		now := c.read()
		if now.roomSince(c.overloaded) {
			now = idleTime{}
		}
		c.overloaded = now
	}
	if !c.overloaded.known() {
		return slots
	}
	return min(slots, c.running+cap(c.turns))
}

func (c *cpus) noteOverload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.overloaded = c.read()
}

func (c *cpus) count(jobs int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running += jobs
}

// idleTime is a reading of how long the machine's CPUs have been idle, in sum. The zero value is an unknown one.
type idleTime struct {
	at      time.Time
	seconds float64
}

func (t idleTime) known() bool { return t.seconds > 0 }

func (t idleTime) roomSince(before idleTime) bool {
	return t.seconds-before.seconds >= leastIdle*t.at.Sub(before.at).Seconds()
}

// readIdleTime asks the kernel. macOS has no /proc, and some sandboxes fill it with zeros.
func readIdleTime() idleTime {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return idleTime{}
	}
	stat, err := fs.Stat()
	if err != nil {
		return idleTime{}
	}
	return idleTime{at: time.Now(), seconds: stat.CPUTotal.Idle + stat.CPUTotal.Iowait}
}

// elapses waits for a duration, and reports false if the context ends first.
func elapses(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
