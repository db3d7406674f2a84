package flow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// saveEvery is how often a log that goes on is looked at.
	saveEvery = 4 * time.Second
	// roundTime bounds the reading of tables and the saving.
	roundTime = 2 * time.Minute
)

// saving is what a Learner has not saved yet.
type saving struct {
	pending inbox.Entries
	unsure  inbox.Entries // a master may have them, so nothing is added to them
	savedAt time.Time     // when nothing was left
	posted  []string      // tables whose first report was left in the inbox

	followed bool // a round has begun before the end
	changed  bool
	failing  bool
}

// Follow watches the log until the function that it returns is called, and with Yes saves what is new. It outlasts all failures.
func (l *Learner) Follow(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() {
		l.unused.HasChild = l.Wrapped
		for sleep(ctx, saveEvery) == nil {
			if !l.Yes {
				l.probe(ctx)
				continue
			}
			l.followed = true
			if l.isDue() {
				l.noteRound(ctx, l.backgroundRound(ctx, inBackground, l.saveNews))
				l.judgeFolder(l)
			}
		}
		l.unused.HasChild = false
	})
	return func() {
		cancel()
		following.Wait()
	}
}

// backgroundRound keeps a panic from ending the process, and the application with it.
func (l *Learner) backgroundRound(ctx context.Context, prepare func(*local.Session), work func(context.Context) error) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("a fault of lancemaster: %v", fault)
		}
	}()
	// A consistent read is an entry in Raft's log. Once a master has answered, its own state will do until something fails.
	ctx = client.WithStaleReads(ctx, !l.savedAt.IsZero() && !l.failing)
	return l.round(ctx, prepare, work)
}

func inBackground(s *local.Session) {
	s.Need = local.NewJournal
	s.Manner = local.LeavesFree
	s.Beside = true
	s.Patience = 2 * saveEvery
	s.Limit = roundTime
}

func (l *Learner) hasNews() bool {
	return len(l.pending)+len(l.unsure)+len(l.Log.Queries()) > 0
}

// isDue reports whether a round has anything to do. Before its first query, an application may not even have its folder.
func (l *Learner) isDue() bool {
	waits := len(l.pending)+len(l.unsure) > 0
	if len(l.Log.Queries())+len(l.Log.Tableless()) > 0 || waits && (l.failing || time.Since(l.savedAt) > usage.Heartbeat) {
		return true
	}
	_, err := l.unused.ParseFolder(l.Folder)
	return err == nil && time.Since(l.surveyed) > usage.Heartbeat
}

func (l *Learner) saveNews(ctx context.Context) error {
	if l.Inbox == "" { // while this master is away, the folder must not get a journal of its own
		l.unused.Remote.NamedBy = cmp.Or(l.Remote.NamedBy, "--addr")
	}
	if err := l.collect(ctx, false); err != nil {
		return err
	}
	ifNew := time.Since(l.savedAt) < usage.Heartbeat
	told := len(l.result.Unruled)
	err := l.save(ctx, ifNew)
	if tables := l.result.Unruled[told:]; len(tables) > 0 {
		l.Warn("lancemaster: no rule matches %s, so nothing is built there; make one with: %v", report.FirstNames(tables), hint.KeepCommand(tables[0]))
	}
	return err
}

// noteRound says when saving begins to fail, and when it works again.
func (l *Learner) noteRound(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case err != nil && !l.failing:
		l.Warn("lancemaster: what is learned cannot be saved now, and is kept for later: %v", err)
	case err == nil && l.failing:
		l.Warn("lancemaster: saving works again")
	}
	l.failing = err != nil
}

// add keeps what was seen of a table. Only its first entry that calls for an index can make it a rule, so one that a person removes
// stays away. The flags go along with that, and again for each further column that is searched.
//
// A master makes the rule only for a table's first report. So an entry that may overtake the one in the inbox asks for it, too.
func (l *Learner) add(t *watchedTable, seen usage.Seen) {
	if len(seen.Calls)+len(seen.Searches) == 0 && seen.Upserts.IsZero() {
		return
	}
	e := inbox.Entry{Report: usage.Report{Seen: seen, Table: t.content.Locator, ID: client.NewRequestID()}, Root: t.root}
	searched := len(only(t.uses, rule.Use.IsSearched))
	t.uses = rule.Union(t.uses, seen.Learned)
	overtakes := !l.Posts() && l.Inbox.Adopts(e.Table)
	e.Adopt = (!t.announced || overtakes) && (&usage.Table{Seen: seen}).Matters()
	t.announced = t.announced || e.Adopt
	if l.Flagged && (e.Adopt || len(only(t.uses, rule.Use.IsSearched)) > searched) {
		e.Flags = []rule.Edit{l.Edit}
	}
	l.pending = l.pending.With(e)
}

// save gives the master what is pending, or leaves it in the inbox. With ifNew, mere counts stay pending.
func (l *Learner) save(ctx context.Context, ifNew bool) (err error) {
	if err := l.checkFlags(); err != nil {
		return err
	}
	if l.Posts() {
		if err = l.Inbox.Post(slices.Concat(l.unsure, l.pending)); err == nil {
			for _, e := range only(l.pending, func(e inbox.Entry) bool { return e.Adopt }) {
				l.posted = append(l.posted, e.Table)
			}
			l.unsure = nil
			l.pending = nil
		}
		return err
	}
	var receipt inbox.Receipt
	defer l.noteReceipt(&receipt)
	if l.unsure, err = receipt.Deliver(ctx, l.Master, l.unsure, false); err != nil {
		return err
	}
	if l.pending, err = receipt.Deliver(ctx, l.Master, l.pending, ifNew); err != nil {
		l.unsure = l.pending
		l.pending = nil
		return err
	}
	if len(l.pending) == 0 {
		l.savedAt = time.Now()
	}
	return nil
}

// hasChanged reports whether a rule or what was learned has. A first report counts unless a master has said what came of it.
func (l *Learner) hasChanged() bool {
	isUnanswered := func(table string) bool { return !slices.Contains(l.Taken.First, table) }
	return l.changed || l.Taken.Changed || slices.ContainsFunc(l.posted, isUnanswered)
}

func (l *Learner) noteReceipt(r *inbox.Receipt) {
	l.changed = l.changed || r.Changed
	l.result.Forbidden = append(l.result.Forbidden, r.Forbidden...)
	for _, table := range r.Unruled {
		if !slices.Contains(l.result.Unruled, table) {
			l.result.Unruled = append(l.result.Unruled, table)
		}
	}
}
