package tracker

import (
	"context"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// AskedAudits is how many tables are audited for one list, and askedWait how long the list waits for that.
const AskedAudits, askedWait = 20, 2 * time.Second

// Auditor looks for missing files when somebody lists tables, however often that is.
type Auditor struct {
	tracker          *Tracker
	onDisk, inStores *rate.Limiter
}

// NewAuditor returns one for the tables in a tracker's memory.
func NewAuditor(k *Tracker) *Auditor {
	return &Auditor{k, rate.NewLimiter(rate.Every(askedWait/AskedAudits), AskedAudits), rate.NewLimiter(rate.Every(pace.AuditPace), AskedAudits)}
}

// Audit looks into some of the tables with a text in their name, so that a list that follows is current. It takes those whose
// last audit is oldest.
func (a *Auditor) Audit(ctx context.Context, text string) {
	ctx, cancel := context.WithTimeout(ctx, askedWait)
	defer cancel()
	for _, done := range a.start(text) {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

func (a *Auditor) start(text string) (done []chan struct{}) {
	k := a.tracker
	k.mu.Lock()
	defer k.mu.Unlock()
	if text == "" && k.count() > len(k.tables) { // a few of so many would change nothing in the list
		return nil
	}
	var oldest []*table
	for _, t := range k.tables {
		if t.absent || t.Polled.IsZero() || t.Failed.Code != "" || t.auditing || !(report.Query{Search: text}).Selects(t.Name) {
			continue
		}
		at, _ := slices.BinarySearchFunc(oldest, t, func(a, b *table) int {
			return times.Later(a.Cache.Audited, a.askedAudit).Compare(times.Later(b.Cache.Audited, b.askedAudit))
		})
		if at < AskedAudits {
			oldest = slices.Insert(oldest[:min(len(oldest), AskedAudits-1)], at, t)
		}
	}
	for _, t := range oldest {
		limit := a.inStores
		if t.Local() {
			limit = a.onDisk
		}
		if k.term.Ended() || !limit.Allow() {
			continue
		}
		v := k.visit(t, workers.Fleet{})
		v.ForJob()
		t.auditing = true
		t.askedAudit = v.Began
		ended := make(chan struct{})
		done = append(done, ended)
		k.term.Go(func() {
			defer close(ended)
			a.audit(t, v)
		})
	}
	return done
}

// audit shows a new loss at once, and has the loop confirm any change.
func (a *Auditor) audit(t *table, v *visit.Visit) {
	loss, unused, err := v.Audit()
	k := a.tracker
	k.mu.Lock()
	defer k.mu.Unlock()
	t.auditing = false
	if err != nil {
		return
	}
	differs := loss.String() != t.Cache.Loss.String()
	t.update(func(known *visit.Table) {
		known.Unused = unused
		if differs {
			known.Cache.Loss = loss
			known.Outlook.Blocked = known.Lost()
		}
	})
	if differs {
		t.events.Suspect = true
		k.hurry(t)
	}
}
