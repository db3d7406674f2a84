package endpoint

import (
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

const (
	// connectionAge is for how long a connection to a master takes further calls. It is short, so that a changed certificate or
	// host name counts soon, and so that no firewall forgets an idle connection.
	connectionAge = 5 * time.Second
	// maxIdle bounds the connections that wait for another call.
	maxIdle = 16
)

// connection is one to a master's report service.
type connection struct {
	*thriftnet.Client
	address string
	dialed  time.Time
	expiry  *time.Timer // closes it if it is idle then; nil until it first is
}

// connections keeps the idle ones. A short job asks for several permits and reports, and a dial costs more than such a call.
type connections struct {
	mu     sync.Mutex
	idle   []*connection
	closed bool
}

// take returns an idle connection to an address, or nil.
func (p *connections) take(address string) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, c := range slices.Backward(p.idle) {
		if c.address == address {
			p.idle = slices.Delete(p.idle, i, i+1)
			return c
		}
	}
	return nil
}

// put keeps a connection for the next call, or closes it.
func (p *connections) put(c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := connectionAge - time.Since(c.dialed)
	if p.closed || c.Broken() || left <= 0 || len(p.idle) == maxIdle {
		c.end()
		return
	}
	if c.expiry == nil {
		c.expiry = time.AfterFunc(left, func() { p.expire(c) })
	}
	p.idle = append(p.idle, c)
}

func (p *connections) expire(c *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.idle, c); i >= 0 {
		p.idle = slices.Delete(p.idle, i, i+1)
		c.end()
	}
}

// close ends the idle connections, and each other one once its call has returned.
func (p *connections) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, c := range p.idle {
		c.end()
	}
	p.idle = nil
}

func (c *connection) end() {
	if c.expiry != nil {
		c.expiry.Stop()
	}
	_ = c.Close() // no call is under way, so nothing can be lost
}
