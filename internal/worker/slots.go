package worker

import (
	"cmp"
	"context"
	"strings"
	"time"
)

// maxSlots bounds the slots of each kind.
const maxSlots = 64

// What a slot needs of the machine by default.
const (
	// One build uses many processors and may need all memory, so only a very large machine runs several.
	buildCPUs, buildMemory = 16, 64 << 30
	// Short jobs mostly wait for an object store.
	shortPerCPU, shortMemory, defaultShortSlots = 8, 512 << 20, 32
)

// sizes says how many jobs run at once, and what they may use.
type sizes struct {
	builds, short int
	cpus          int
	memory        int64 // bytes that one job may use
	share         int64 // bytes that a short job may use while another one uses more
}

// sizes fits the configuration to a machine with so many processors and bytes of memory.
func (c Config) sizes(cpus int, total int64) sizes {
	forJobs := total * cmp.Or(c.MemoryShare, defaultShare) / 100
	s := sizes{
		builds: cmp.Or(c.Slots, min(cpus/buildCPUs, int(forJobs/max(buildMemory, c.JobMemory)))),
		short:  cmp.Or(c.ShortSlots, min(cpus*shortPerCPU, int(forJobs/shortMemory), defaultShortSlots)),
		cpus:   cpus,
	}
	s.builds, s.short = max(1, min(s.builds, maxSlots)), max(1, min(s.short, maxSlots))
	s.memory = forJobs / int64(s.builds)
	if c.JobMemory > 0 {
		s.memory = min(c.JobMemory, total*largestShare/100)
	}
	s.share = max(shortMemory, forJobs/2/int64(s.short))
	return s
}

// capacity is how many jobs a worker takes; some wait for a slot, and some are being reported.
func (s sizes) capacity() int { return max(maxSlots, 4*(s.builds+s.short)) }

// semaphore has one element for each holder. Those who wait get it in turn.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) bool {
	select {
	case s <- struct{}{}:
		if ctx.Err() == nil {
			return true
		}
		s.release()
	case <-ctx.Done():
	}
	return false
}

func (s semaphore) release() { <-s }

// slots are what jobs wait for.
type slots struct {
	builds, short semaphore
	cpus          *cpus     // for short jobs
	backlog       *backlog  // of short jobs
	large         semaphore // for the one short job that uses more than its share of memory
}

func newSlots(s sizes) slots {
	return slots{
		builds: make(semaphore, s.builds), short: make(semaphore, s.short), large: make(semaphore, 1),
		cpus: &cpus{turns: make(semaphore, s.cpus), read: readIdleTime}, backlog: new(backlog),
	}
}

// acquire waits until a task may run. It returns nil if the task was stopped first.
func (s slots) acquire(t *task) (release func()) {
	own := s.builds
	if t.short() {
		own = s.short
		s.backlog.count(1)
		defer s.backlog.count(-1)
	}
	if !own.acquire(t.life) {
		return nil
	}
	if !t.short() {
		return own.release
	}
	releaseCPU := s.cpus.acquire(t.life, leastTurn(t.dispatch.DatasetURI))
	if releaseCPU == nil {
		own.release()
		return nil
	}
	return func() {
		releaseCPU()
		own.release()
	}
}

func leastTurn(uri string) time.Duration {
	if strings.Contains(strings.TrimPrefix(uri, "file://"), "://") {
		return 0
	}
	return localTurn
}
