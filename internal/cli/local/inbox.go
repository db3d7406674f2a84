package local

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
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
	s.AnnounceRules(&s.Taken)
}

// AnnounceRules says once what the rules will delete that learn has made.
func (s *Session) AnnounceRules(r *inbox.Receipt) {
	for _, n := range ExpiryWarnings(r.NewRules) {
		why := s.Locate(n.Reason, "", "")
		s.Warn("lancemaster: %s is now maintained. %s. %s", n.Subject, safetext.Capital(why.Detail), safetext.Capital(why.Next))
	}
	r.NewRules = nil
}

// ExpiryWarnings say which of some new rules delete versions, although nobody has chosen their retention. One warning stands for all.
func ExpiryWarnings(rules []rule.Rule) reason.Notices {
	rules = slices.DeleteFunc(slices.Clone(rules), func(r rule.Rule) bool { return !r.DeletesByDefault() })
	if len(rules) == 0 {
		return nil
	}
	why := hint.VersionsExpire(&rules[0], rules[0].Keeps())
	var others []string
	for _, r := range rules[1:] {
		others = append(others, r.Table())
	}
	if len(others) > 0 {
		why.Detail += ". The same applies to " + report.FirstNames(others)
	}
	return reason.Notices{why.As(reason.Warning).About(rules[0].Table())}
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
