package rpc

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Journal proposes commands. The error is a *refuse.Refusal (applied nothing), wraps job.ErrNotAppended
// (never reached the journal), or is ambiguous.
type Journal interface {
	Propose(ctx context.Context, c job.Command) (job.Answer, error)
}

// State reads what has been applied on this node.
type State interface {
	Read(f func(*job.Live))
	// Job returns a job, open or not; nil when there is none.
	Job(id job.ID) (*job.Record, error)
}

// Leadership finds the leader.
type Leadership interface {
	// WaitLeader returns who leads: empty for this node, which then also serves.
	WaitLeader(ctx context.Context) (nodeID string, err error)
	// ReadBarrier returns once the state holds everything that was acknowledged before the call.
	ReadBarrier(ctx context.Context) error
}

// LatchCloser closes the one-shot latch of an invocation that has not been sent, so that it never is.
type LatchCloser interface {
	CloseLatch(id job.ID, invocationID string)
}

func millis(now func() time.Time) times.Millis { return times.Millis(now().UnixMilli()) }
