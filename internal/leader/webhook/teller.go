package webhook

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	batch       = 100 // events read at once
	postTime    = 10 * time.Second
	journalTime = 10 * time.Second
	firstRest   = time.Second // after a failure; doubled after each further one
	longestRest = 5 * time.Minute
	look        = time.Minute // between two looks for tables that are behind
	again       = 24 * time.Hour
	mostTables  = 100 // in one message
	// unjournaled is how far the webhook can come without a word in the journal, if there is nothing to tell.
	unjournaled = 10_000
)

// teller is one term's work.
type teller struct {
	*Service
	after    uint64               // all up to this Raft index is told, or among the retries
	sent     map[job.ID]bool      // jobs of the next index of which that holds, too
	dirty    bool                 // the journal lacks that an event is done with
	told     map[string]time.Time // when a table was said to be behind, by its locator
	looked   time.Time
	rest     time.Duration   // the pause after the last failure; 0 after a message was accepted
	fresh    []report.Behind // tables that are being told; a retry has the same ones, and so the same id
	freshAt  time.Time
	low      lowRecall
	troubles troubles

	retries       []*retry // the oldest first
	tries         int      // of the next message, which found the receiver unavailable
	firstTry      time.Time
	acceptedCount int
	gone          string // the address that answered 410; it may be a secret
}

func (t *teller) run(ctx context.Context) {
	var before wanted
	for ctx.Err() == nil {
		changed := t.cfg.State.AppliedChanged() // before the look, or a change in between goes unseen
		settings := t.settings()
		if settings != before { // somebody else may listen now, or to more
			before = settings
			t.reset()
		}
		err := t.tell(ctx)
		if ctx.Err() != nil {
			return
		}
		t.setFault(err)
		if err == nil {
			wait(ctx, t.untilRetry(look-time.Since(t.looked)), changed)
			continue
		}
		rest := t.backoff(err)
		if !errors.Is(err, errGone) {
			t.cfg.Logger.Warn("the webhook was not notified; it is tried again", "in", rest.String(), "error", err)
		}
		for end := time.Now().Add(rest); ctx.Err() == nil && time.Now().Before(end) && t.settings() == settings; {
			wait(ctx, time.Until(end), changed)
			changed = t.cfg.State.AppliedChanged()
		}
	}
}

// reset forgets what the receiver has heard and answered, and makes all retries due.
func (t *teller) reset() {
	clear(t.told)
	t.rest, t.tries, t.gone, t.fresh, t.low = 0, 0, "", nil, lowRecall{}
	t.troubles = troubles{}
	for _, r := range t.retries {
		r.rest, r.due, r.overtaken = 0, time.Time{}, 0
	}
	t.setDropped(Fault{})
}

func wait(ctx context.Context, limit time.Duration, changed <-chan struct{}) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-changed:
	case <-timer.C:
	}
}

// wanted are the settings that say what is told, and where.
type wanted struct{ url, secret, events string }

func (t *teller) settings() (w wanted) {
	t.cfg.State.Read(func(l *job.Live) {
		s := l.Settings()
		w = wanted{s.WebhookURL, s.WebhookSecret, s.WebhookEvents}
	})
	return w
}

// tell tells all that is new. After an error it is called again, and goes on where it was.
func (t *teller) tell(ctx context.Context) error {
	if err := t.resend(ctx); err != nil {
		return err
	}
	for ctx.Err() == nil {
		var cluster job.Cluster
		var settings settings.Settings
		t.cfg.State.Read(func(l *job.Live) { cluster, settings = l.Cluster(), l.Settings() })
		if settings.WebhookURL == "" {
			t.looked = time.Now()
			return nil
		}
		if cluster.Told > t.after { // the term is new, or the webhook
			t.after = cluster.Told
			clear(t.sent)
		}
		if err := t.checkpoint(ctx); err != nil {
			return err
		}
		events, err := t.cfg.State.EventsAfter(t.after, batch)
		if err != nil {
			return err
		}
		if len(events) == 0 {
			return t.tellTables(ctx)
		}
		if err := t.tellJobs(ctx, events); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// tellJobs tells of events, which hold all of each index.
func (t *teller) tellJobs(ctx context.Context, events []job.Event) error {
	for i, e := range events {
		if err := t.tellJob(ctx, e); err != nil {
			return err
		}
		if i+1 < len(events) && events[i+1].Index == e.Index {
			continue
		}
		t.after = e.Index
		clear(t.sent)
		if err := t.checkpoint(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkpoint journals where the next leader goes on. That is before the oldest refused event, which would be lost otherwise.
func (t *teller) checkpoint(ctx context.Context) error {
	index := t.after
	if i := slices.IndexFunc(t.retries, func(r *retry) bool { return r.index != 0 }); i >= 0 {
		index = min(index, t.retries[i].index-1)
	}
	var journaled uint64
	t.cfg.State.Read(func(l *job.Live) { journaled = l.Cluster().Told })
	if index <= journaled || !t.dirty && index <= journaled+unjournaled {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, journalTime)
	defer cancel()
	header := job.Header{At: times.Millis(t.cfg.Now().UnixMilli()), Actor: job.ActorSystem}
	if _, err := t.cfg.Journal.Propose(ctx, job.Told{Header: header, Event: index}); err != nil {
		return fmt.Errorf("what the webhook accepted could not be journaled: %w", err)
	}
	t.dirty = index < t.after || len(t.sent) > 0
	return nil
}

var kinds = map[job.State]string{
	job.StateCommitted: settings.EventCommitted, job.StateNotCommitted: settings.EventNotCommitted, job.StateUnknown: settings.EventUnknown,
}

func (t *teller) tellJob(ctx context.Context, e job.Event) error {
	kind := kinds[e.To]
	if kind == "" || e.From == e.To || t.sent[e.Job] {
		return nil
	}
	rec, err := t.cfg.State.Job(e.Job)
	if err != nil {
		return err
	}
	if rec == nil || rec.Creator == job.ActorSystem && e.To != job.StateUnknown && !remarkable(rec) {
		return nil // removed since, or everyday upkeep: it counts if a table falls behind
	}
	text, details := t.cfg.Describe(rec)
	data := map[string]any{"text": text, "job": details}
	// With its time, what happens after a restore has another id than what was lost.
	id := fmt.Sprintf("job-%d-%d-%d", e.Job, e.Revision, e.At)
	if err := t.send(ctx, notification{kind: kind, id: id, subject: rec.Target.Locator, at: e.At.Time(), data: data, index: e.Index}); err != nil {
		return err
	}
	t.sent[e.Job] = true
	return nil
}

// remarkable reports whether people must hear of a job that maintenance has ordered. A damaged table is verified again and
// again, so only new damage counts.
func remarkable(rec *job.Record) bool {
	if found := rec.Report(); found != nil {
		return found.Repaired || rec.FoundNewDamage()
	}
	return rec.Result != nil && rec.Result.Outcome == job.OutcomeRejected
}

// tellTables tells once a minute what has become worse since.
func (t *teller) tellTables(ctx context.Context) error {
	if time.Since(t.looked) < look {
		return nil
	}
	if err := t.tellLowRecall(ctx); err != nil {
		return err
	}
	if err := t.sendTroubles(ctx); err != nil {
		return err
	}
	return t.tellBehind(ctx)
}

// tellBehind tells of the tables that have fallen behind. Of each it tells once a day.
func (t *teller) tellBehind(ctx context.Context) error {
	if t.fresh == nil {
		t.freshAt = t.cfg.Now()
		for _, b := range t.cfg.Behind() {
			if t.freshAt.Sub(t.told[b.Locator]) >= again {
				t.fresh = append(t.fresh, b)
			}
		}
	}
	fresh, now := t.fresh, t.freshAt
	if len(fresh) > 0 {
		text := fmt.Sprintf("The indexes of %s lag longer than the rule allows, by up to %s. See: lancemaster table list",
			names(fresh), time.Duration(fresh[0].Overdue).Truncate(time.Second))
		data := map[string]any{"text": text, "tables": fresh[:min(len(fresh), mostTables)], "count": len(fresh)}
		id := "behind-" + now.UTC().Format("2006-01-02") + "-" + sumOf(fresh)
		if err := t.send(ctx, notification{kind: settings.EventBehind, id: id, at: now, data: data}); err != nil {
			return err
		}
	}
	for _, b := range fresh {
		t.told[b.Locator] = now
	}
	for locator, at := range t.told {
		if now.Sub(at) >= again {
			delete(t.told, locator)
		}
	}
	t.looked, t.fresh = time.Now(), nil
	return nil
}

// names names the worst table, and says how many others there are.
func names(tables []report.Behind) string {
	switch others := len(tables) - 1; others {
	case 0:
		return tables[0].Table
	case 1:
		return tables[0].Table + " and 1 other table"
	default:
		return fmt.Sprintf("%s and %d other tables", tables[0].Table, others)
	}
}
