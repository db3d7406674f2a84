package planlog

import (
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// quiet is after how long without output nothing is held back any more.
	quiet = 100 * time.Millisecond

	// maxDrain is how long we read on after the application has ended, if its children keep writing.
	maxDrain = time.Second

	// The plans that wait to be read. More are dropped.
	maxWaiting      = 4096
	maxWaitingBytes = 8 * maxPlan
)

// pump passes the log of a running application on. It only splits it, and leaves the reading of plans to another goroutine.
type pump struct {
	reader *Reader
	all    io.Writer // gets the log as it is, or is nil

	waiting      chan *plan
	waitingBytes atomic.Int64
	done         chan struct{}
}

func newPump(stderr io.Writer, showsPlans bool) *pump {
	p := &pump{reader: NewReader(stderr), waiting: make(chan *plan, maxWaiting), done: make(chan struct{})}
	if showsPlans {
		p.reader = NewReader(nil)
		p.all = stderr
	}
	p.reader.splitter.finished = p.enqueue
	go func() {
		defer close(p.done)
		for next := range p.waiting {
			p.reader.findings.add(next)
			p.waitingBytes.Add(-int64(min(next.size, maxPlan)))
		}
	}()
	return p
}

func (p *pump) enqueue(next *plan) {
	if len(p.waiting) == maxWaiting || p.waitingBytes.Load() > maxWaitingBytes {
		p.reader.findings.count(func(s *Stats) {
			s.Plans++
			s.Dropped++
		})
		return
	}
	p.waitingBytes.Add(int64(min(next.size, maxPlan)))
	p.waiting <- next
}

// run reads until all writers have closed the log, and reports true. Or it gives up some time after the application has ended.
func (p *pump) run(log *os.File, ended <-chan struct{}) bool {
	fd := int(log.Fd())
	buffer := make([]byte, pipeSize)
	var endedAt time.Time
	for {
		if endedAt.IsZero() && isClosed(ended) {
			endedAt = time.Now()
		}
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(quiet.Milliseconds())) //nolint:gosec // An fd is small.
		if err != nil {
			continue // interrupted by a signal
		}
		if ready == 0 {
			p.safely(p.reader.splitter.pause)
			if !endedAt.IsZero() {
				return false
			}
			continue
		}
		n, err := unix.Read(fd, buffer)
		if errors.Is(err, unix.EINTR) || errors.Is(err, unix.EAGAIN) {
			continue
		}
		if n <= 0 {
			return true // a pseudo-terminal ends with an error
		}
		p.write(buffer[:n])
		// The standby cannot tell the rest of a plan from other lines.
		isBetweenPlans := len(p.reader.splitter.line) == 0 && len(p.reader.splitter.plans) == 0
		if late := time.Since(endedAt); !endedAt.IsZero() && (late > maxDrain && isBetweenPlans || late > 3*maxDrain) {
			return false
		}
	}
}

func (p *pump) write(data []byte) {
	if p.all != nil {
		_, _ = p.all.Write(data)
	}
	p.safely(func() { _, _ = p.reader.splitter.Write(data) })
}

// safely keeps a fault of ours from the application, at the price of the text in hand.
func (p *pump) safely(step func()) {
	defer func() {
		if recover() != nil {
			p.reader.splitter.reset()
			p.reader.findings.count(func(s *Stats) { s.Dropped++ })
		}
	}()
	step()
}

func (p *pump) close() *Reader {
	p.safely(p.reader.splitter.close)
	close(p.waiting)
	<-p.done
	p.reader.splitter.finished = p.reader.findings.add
	return p.reader
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
