package local

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// Manner says how a session treats a journal that no master serves.
type Manner int

// The manners. With the last two, the session may end up without a master, and leaves its news in the journal's inbox.
const (
	Waits      Manner = iota // for a run that has it
	TakesFree                // it takes the journal only if nobody has it
	LeavesFree               // it never takes it, so no run has to wait
)

// inboxEvery is how often a master that goes on looks into its inbox.
const inboxEvery = 5 * time.Second

// leaves reports whether the session does without the journal. One outside the folder must first get the rules of its predecessor.
func (s *Session) leaves(data string) bool {
	if s.outside != nil && (s.outside.isMoving() || len(s.outside.rules) > 0) {
		return false
	}
	return s.Manner == LeavesFree || s.Manner == TakesFree && datadir.InUse(data)
}

// Posts reports whether the session has no master with the folder's journal.
func (s *Session) Posts() bool { return s.unserved != "" }

// StartReader gives a session that posts a master without a journal, to read tables with.
func (s *Session) StartReader(ctx context.Context) error {
	if s.Master != nil {
		return nil
	}
	return s.startWithoutJournal(ctx, s.unserved)
}

// TakeInbox gives the session's own master what learn has left for it.
func (s *Session) TakeInbox(ctx context.Context) {
	if s.Own == nil || s.Temporary || time.Now().Before(s.inboxDue) {
		return
	}
	s.inboxDue = time.Now().Add(inboxEvery)
	if err := inbox.Of(s.Data).TakeIn(ctx, s.Master, s.Catalog.Root, &s.Taken); err != nil && ctx.Err() == nil {
		s.Warn("warning: %v", err)
		s.inboxDue = time.Now().Add(usage.Heartbeat)
	}
}

// followInbox is TakeInbox for the master of up, until it stops. An instance of learn that finds it sends there directly.
func (h *Host) followInbox(ctx context.Context, u Up, address string) error {
	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		return err
	}
	take := func() (pause time.Duration) {
		if err := inbox.Of(u.Data).TakeIn(ctx, c, string(u.Tables), new(inbox.Receipt)); err != nil && ctx.Err() == nil {
			h.Warn("warning: %v", err)
			return time.Minute
		}
		return inboxEvery
	}
	next := time.NewTimer(take())
	go func() {
		defer c.Close()
		for {
			select {
			case <-next.C:
				next.Reset(take())
			case <-ctx.Done():
				return
			}
		}
	}()
	return nil
}
