package app

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/leader/release"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/thrift/rpc"
)

// This file fits packages together that do not know each other. Nothing here
// decides anything.

// latches closes latches for the report service.
type latches struct{ *dispatch.Sends }

func (l latches) CloseLatch(id job.ID, invocationID string) { l.Close(id, invocationID) }

// sender dials backends for the dispatcher.
type sender struct{ *rpc.BackendClient }

func (s sender) Dial(ctx context.Context, at job.Address) (dispatch.Conn, error) {
	conn, err := s.BackendClient.Dial(ctx, at)
	if err != nil {
		return nil, err // not conn: a nil pointer in an interface is not nil
	}
	return conn, nil
}

// readBarrier returns once the state shows all that was acknowledged before. Raft answers barriers even when the state
// machine has stopped, so that is checked too.
func (a *App) readBarrier(ctx context.Context) error {
	if err := a.node.ReadBarrier(ctx); err != nil {
		return err
	}
	return a.machine.Err()
}

// barrier is the read barrier for the dispatcher.
type barrier struct{ a *App }

func (b barrier) Barrier(ctx context.Context) error { return b.a.readBarrier(ctx) }

// readyWait is how long a request waits for this node to lead and serve. It
// covers a node's start, so that a client which comes a moment early is served.
const readyWait = 5 * time.Second

// leaderPoll is how often a follower that knows no leader looks for one: Raft tells
// nobody when it learns of one.
const leaderPoll = 20 * time.Millisecond

// leading makes requests wait until this node leads and has passed its barrier, or
// knows who leads.
type leading struct{ a *App }

// WaitLeader returns once this node leads and serves, which an empty name says, or knows the leader.
func (l leading) WaitLeader(ctx context.Context) (string, error) {
	l.a.mu.Lock() // Start holds it: a request that comes while the node starts waits here
	manager, stopped := l.a.manager, l.a.stopping
	l.a.mu.Unlock()
	if manager == nil {
		return "", errStopped
	}
	tick := time.NewTicker(leaderPoll)
	defer tick.Stop()
	for {
		changed := manager.Changed()
		if _, ok := manager.Ready(); ok {
			return "", nil
		}
		if id, _ := l.a.node.Leader(); id != "" && id != l.a.cfg.NodeID {
			return id, nil
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-stopped:
			return "", errStopped
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
}

// waitSelf returns once this node leads and serves, and at once when another does.
func (l leading) waitSelf(ctx context.Context) error {
	leader, err := l.WaitLeader(ctx)
	if err == nil && leader != "" {
		return fmt.Errorf("this node does not lead, %s does", leader)
	}
	return err
}

// ReadBarrier makes what follows see all that was acknowledged before.
func (l leading) ReadBarrier(ctx context.Context) error {
	wait, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	if err := l.waitSelf(wait); err != nil {
		return err
	}
	return l.a.readBarrier(ctx)
}

// servingJournal takes commands from clients: only of a node that leads and has
// passed its barrier.
type servingJournal struct {
	leading leading
	journal *journalWriter
}

func (s servingJournal) Propose(ctx context.Context, c job.Command) (job.Answer, error) {
	wait, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	if err := s.leading.waitSelf(wait); err != nil {
		return job.Answer{}, fmt.Errorf("%w: %w", job.ErrNotAppended, err)
	}
	return s.journal.Propose(ctx, c)
}

// requestJournal takes commands from requests. A value that no command can hold is an invalid request, not a failure of
// the cluster.
type requestJournal struct{ servingJournal }

func (r requestJournal) Propose(ctx context.Context, c job.Command) (job.Answer, error) {
	answer, err := r.servingJournal.Propose(ctx, c)
	if bad, ok := errors.AsType[*journal.InvalidError](err); ok {
		return job.Answer{}, &refuse.Refusal{Code: refuse.CodeInvalid, Message: bad.Err.Error(), Step: remedy.Do("correct the request and send it again")}
	}
	return answer, err
}

// watchedFSM puts the state machine's disk writes under the node's watch, so that
// a hung disk ends the process wherever it is noticed first.
type watchedFSM struct {
	*fsm.Machine
	watch *raftnode.DiskWatch
}

func (w watchedFSM) Apply(entry *raft.Log) any {
	defer w.watch.Begin("applying to the state file")()
	return w.Machine.Apply(entry)
}

func (w watchedFSM) ApplyBatch(entries []*raft.Log) []any {
	defer w.watch.Begin("applying to the state file")()
	return w.Machine.ApplyBatch(entries)
}

func (w watchedFSM) Snapshot() (raft.FSMSnapshot, error) {
	defer w.watch.Begin("flushing the state file")()
	return w.Machine.Snapshot()
}

// refreshOnce runs a catalog's refresher for a force release.
func refreshOnce(registry *refresh.Registry) release.Refresher {
	return func(ctx context.Context, catalog *catalog.Catalog, rec *job.Record) error {
		_, err := dispatch.RefreshOnce(ctx, registry, catalog, rec, max(rec.Refresh.Attempt, rec.LateRefresh.Attempt)+1)
		return err
	}
}

// describe says how a job ended, for who gets messages.
func describe(rec *job.Record) (sentence string, details any) {
	j := api.JobOf(rec)
	sentence = text.Change(j) + ": " + text.Ended(j)
	if j.Damaged {
		sentence += ". Repair it with: " + hint.RepairCommand(text.TableName(j.Target)).String()
	}
	return sentence, j
}
