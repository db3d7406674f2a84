package members

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
)

// What masters ask of each other. A node asks the open ones also before it is a member.
const (
	pathStatus = "/open/status"
	pathForm   = "/open/form"
	pathJoin   = "/open/join"
	pathRemove = "/remove-member"
)

const (
	// verbTime bounds one change of the membership, the waits for other masters included.
	verbTime = 30 * time.Second
	// askTime bounds one question of a change to another master, which writes to its disk.
	askTime = 2 * pollTimeout
)

// Handle serves what other masters ask. get returns nil while the node is being made.
func Handle(routes *http.ServeMux, get func() *Cluster) {
	handle(routes, "GET "+pathStatus, pollTimeout, get, (*Cluster).onStatus)
	handle(routes, "POST "+pathForm, askTime, get, (*Cluster).onForm)
	handle(routes, "POST "+pathJoin, askTime, get, (*Cluster).onJoin)
	handle(routes, "POST "+pathRemove, verbTime, get, (*Cluster).onRemove)
}

func handle[In, Out any](routes *http.ServeMux, pattern string, limit time.Duration, get func() *Cluster,
	do func(*Cluster, context.Context, peer.Identity, In) (Out, error),
) {
	peer.Handle(routes, pattern, limit, func(ctx context.Context, from peer.Identity, in In) (out Out, err error) {
		c := get()
		if c == nil || !c.isStarted() {
			return out, errStarting
		}
		return do(c, ctx, from, in)
	})
}

// done is the answer where there is nothing to tell.
type done struct{}

func (c *Cluster) isStarted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.caller != nil
}

func (c *Cluster) onStatus(_ context.Context, from peer.Identity, _ done) (status, error) {
	s := c.status()
	s.Refuses = c.check(from)
	return s, nil
}

// one makes this leader's changes of the membership come one after the other, each with a bound.
func (c *Cluster) one(ctx context.Context) (context.Context, func(), error) {
	ctx, cancel := context.WithTimeout(ctx, verbTime)
	select {
	case c.verbs <- struct{}{}:
	case <-ctx.Done():
		cancel()
		return nil, nil, fmt.Errorf("%w: another change of the membership has not ended yet", job.ErrNotAppended)
	}
	if _, leads := c.cfg.Raft.Term(); !leads {
		<-c.verbs
		cancel()
		return nil, nil, fmt.Errorf("%w: %w", job.ErrNotAppended, raftnode.ErrNotLeader)
	}
	return ctx, func() { <-c.verbs; cancel() }, nil
}

// journalError puts an error of a membership change into the journal's terms.
func journalError(err error) error {
	if errors.Is(err, raftnode.ErrNotLeader) || errors.Is(err, raftnode.ErrNotAppended) {
		return fmt.Errorf("%w: %w", job.ErrNotAppended, err)
	}
	return err
}

// poll waits until something that tells nobody when it changes holds.
func poll(ctx context.Context, holds func() bool) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
