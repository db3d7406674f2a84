package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/cluster/term"
	"github.com/lancemaster/lancemaster/internal/job"
)

const (
	// catchUpLag is how many entries a new member may be behind and still be given its vote.
	catchUpLag = 128
	// tendTime bounds a round, so that an operator's change need not wait long for it.
	tendTime = 10 * time.Second
)

// Tender is the leader's service that looks after members. It gives new members their vote when they have caught up,
// and keeps the recorded addresses current. It also raises the feature level when every member supports it.
type Tender struct {
	term.Background
	c *Cluster
	// failed is what went wrong last, so that it is logged once.
	failed string
}

// Tender returns the service; the caller starts it with a term.
func (c *Cluster) Tender() *Tender { return &Tender{c: c} }

// Name names the service.
func (*Tender) Name() string { return "membership" }

// Start begins the term's work.
func (t *Tender) Start(ctx context.Context, _ uint64) error {
	return t.Go(ctx, t.run)
}

func (t *Tender) run(ctx context.Context) {
	since := time.Now()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		round, cancel := context.WithTimeout(ctx, tendTime)
		err := t.c.tend(round, since)
		cancel()
		switch {
		case err == nil:
			t.failed = ""
		case ctx.Err() == nil && err.Error() != t.failed:
			t.failed = err.Error()
			t.c.log.Warn("maintaining the membership failed; it is tried again", "error", err.Error())
		}
	}
}

// tend does at most one change, in a term whose services started at since. It leaves the way to an operator's
// verb that is under way. What fails for one member does not keep the others waiting.
func (c *Cluster) tend(ctx context.Context, since time.Time) error {
	select {
	case c.verbs <- struct{}{}:
		defer func() { <-c.verbs }()
	default:
		return nil
	}
	servers := c.cfg.Raft.Servers()
	var faults []error
	for _, s := range servers {
		// Read once: a failure that comes in between would make an older answer look like one of this term.
		changed, err := c.tendMember(ctx, s, c.peers.get(s.ID), since)
		if changed {
			return err
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("member %s: %w", s.ID, err))
		}
	}
	if err := c.raiseLevel(ctx, servers); err != nil {
		faults = append(faults, err)
	}
	return errors.Join(faults...)
}

// tendMember does it for a member by what is known of it.
func (c *Cluster) tendMember(ctx context.Context, s raftnode.Server, seen sighting, since time.Time) (changed bool, err error) {
	if s.ID == c.cfg.NodeID {
		return c.recordAddress(ctx, s, c.cfg.Address)
	}
	if !c.present(seen) {
		return false, nil
	}
	if moved, err := c.recordAddress(ctx, s, seen.status.Address); moved || err != nil {
		return moved, err
	}
	if s.Voter || !c.caughtUp(seen, since) {
		return false, nil
	}
	if err := c.cfg.Raft.AddVoter(ctx, s.ID, s.Address); err != nil {
		return true, err
	}
	c.log.Info("the new member has caught up and votes from now on", "member", s.ID)
	return true, nil
}

// caughtUp says whether a member follows this leader, has applied its own registration, and lacks at most the newest
// entries. The member is compared with the commit index of the time when it was asked, since a busy journal has grown
// by now. Answers from before this term's services started do not count. A new leader's commit index may still be 0,
// and then an empty member looks caught up. The end of the leader's log is no measure. In a busy journal, the entries
// that still wait for a quorum may exceed the allowed lag.
func (c *Cluster) caughtUp(seen sighting, since time.Time) bool {
	known := c.member(seen.member.ID)
	applied := seen.status.Applied
	return known != nil && seen.asked.After(since) && seen.status.Leader == c.cfg.NodeID &&
		applied >= known.RegisteredAt && max(applied, seen.status.Passed)+catchUpLag >= seen.commit
}

// recordAddress puts the address that a member advertises into the registry and the Raft configuration. Members that do
// not have it in their own configuration find it there.
func (c *Cluster) recordAddress(ctx context.Context, s raftnode.Server, address string) (changed bool, err error) {
	known := c.member(s.ID)
	if address == "" || known == nil || known.Address == address && s.Address == address {
		return false, nil
	}
	if c.misleads(ctx, s.ID, address) {
		return false, fmt.Errorf("it advertises %s, which the other members cannot reach: correct its raft.advertise; its recorded address stays %s", address, known.Address)
	}
	if known.Address != address {
		_, err := c.cfg.Journal.Propose(ctx, job.PutMember{
			Header: c.header(job.ActorSystem), NodeID: s.ID, InstanceID: known.InstanceID, Address: address,
		})
		return true, err
	}
	if c.isTakenInRaft(s.ID, address) {
		return false, nil // until that one has moved; the registered address counts before Raft's
	}
	set := c.cfg.Raft.AddNonvoter
	if s.Voter {
		set = c.cfg.Raft.AddVoter
	}
	if err := set(ctx, s.ID, address); err != nil {
		return true, err
	}
	c.log.Info("a member's address has changed", "member", s.ID, "from", s.Address, "to", address)
	return true, nil
}

// isTakenInRaft says whether another member has an address in the Raft configuration, which takes each
// only once.
func (c *Cluster) isTakenInRaft(id, address string) bool {
	return slices.ContainsFunc(c.cfg.Raft.Servers(), func(s raftnode.Server) bool { return s.ID != id && s.Address == address })
}

// RaiseLevel raises the feature level at the start of a term, so that no leader serves below [job.OldestLevel].
func (c *Cluster) RaiseLevel(ctx context.Context) error {
	return c.raiseLevel(ctx, c.cfg.Raft.Servers())
}

// raiseLevel allows what the oldest build among the members knows. A member that does not answer counts as the oldest one
// that is let in.
func (c *Cluster) raiseLevel(ctx context.Context, servers []raftnode.Server) error {
	var level int32
	c.cfg.State.Read(func(l *job.Live) { level = l.Cluster().Level })
	target := c.cfg.MaxLevel
	for _, s := range servers {
		switch {
		case s.ID == c.cfg.NodeID:
		case c.reachable(s.ID):
			target = min(target, c.peers.get(s.ID).status.Identity.MaxLevel)
		default:
			target = job.OldestLevel
		}
	}
	target = max(target, job.OldestLevel)
	if target <= level {
		return nil
	}
	_, err := c.cfg.Journal.Propose(ctx, job.RaiseLevel{
		Header: c.header(job.ActorSystem), Level: target, Defaults: c.cfg.LevelDefaults(level, target),
	})
	if err == nil {
		c.log.Info("the feature level has risen; older builds cannot join any more", "from", level, "to", target)
	}
	return err
}
