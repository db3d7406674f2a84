package worker

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"time"
)

// When a warm process is replaced or ended.
const (
	warmJobs   = 5000             // a start costs as much CPU as twenty small jobs
	warmMemory = 256 << 20        // bytes after a job, as memoryOf counts them
	warmIdle   = 15 * time.Second // a new one starts in a fraction of a second
)

// credentials stands for the storage options of a job. It is a hash, so that secrets are not kept.
type credentials [sha256.Size]byte

func credentialsOf(options map[string]string) credentials {
	return sha256.Sum256(fmt.Appendf(nil, "%q", options))
}

// pool keeps the processes of short jobs for the next ones. A process only ever sees one set of credentials.
type pool struct {
	size int // processes, idle or lent

	mu     sync.Mutex
	idle   []*spare // the longest idle first
	lent   int
	ending sync.WaitGroup // one count for each spare, until it is lent or gone
}

// spare is an idle process.
type spare struct {
	child *child
	key   credentials
	timer *time.Timer
}

// take lends a process. With nil, the caller starts one. Either way it calls give afterwards.
func (p *pool) take(key credentials) *child {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lent++
	for _, s := range slices.Backward(p.idle) { // the most recent, so that those which the load does not need time out
		if s.key == key && s.child.alive() {
			p.remove(s)
			p.ending.Done()
			return s.child
		}
	}
	if len(p.idle) > 0 && p.lent+len(p.idle) > p.size {
		p.retire(p.idle[0])
	}
	return nil
}

// give ends a loan. A process that is not nil waits for another job.
func (p *pool) give(key credentials, c *child) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lent--
	if c != nil {
		p.keep(key, c)
	}
}

// add takes in a process that was not lent.
func (p *pool) add(key credentials, c *child) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keep(key, c)
}

func (p *pool) keep(key credentials, c *child) {
	s := &spare{child: c, key: key}
	s.timer = time.AfterFunc(warmIdle, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.retire(s)
	})
	p.idle = append(p.idle, s)
	p.ending.Add(1)
}

// drain ends the idle processes, and waits until they are gone.
func (p *pool) drain() {
	p.mu.Lock()
	for len(p.idle) > 0 {
		p.retire(p.idle[0])
	}
	p.mu.Unlock()
	p.ending.Wait()
}

func (p *pool) retire(s *spare) {
	if p.remove(s) {
		go func() {
			defer p.ending.Done()
			s.child.end()
		}()
	}
}

func (p *pool) remove(s *spare) bool {
	i := slices.Index(p.idle, s)
	if i < 0 {
		return false
	}
	s.timer.Stop()
	p.idle = slices.Delete(p.idle, i, i+1)
	return true
}
