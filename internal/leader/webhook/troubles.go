package webhook

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// troublePolls is at how many polls in a row a trouble is seen before it is sent. One failed request is no news.
const troublePolls = 3

type troubleKey struct {
	subject string
	code    reason.Code
}

// troubles is what has been sent of tables and catalogs that need attention.
type troubles struct {
	polls  map[troubleKey]int
	polled time.Time
	fresh  []report.Trouble // are being sent; a retry has the same ones, and so the same id
}

func (ts *troubles) poll(present []report.Trouble, now time.Time) {
	polls := map[troubleKey]int{}
	for _, x := range present {
		if x.Condition != report.Attention || x.Code == reason.RecallLow || x.Code == reason.IndexWrong || x.Code == reason.RecallPoor {
			continue // lag and recall have events of their own
		}
		key := troubleKey{x.Subject(), x.Code}
		polls[key] = ts.polls[key] + 1
		if polls[key] == troublePolls {
			ts.fresh = append(ts.fresh, x)
		}
	}
	ts.polls = polls
	ts.polled = now
}

// sendTroubles sends each trouble once, until it has ended.
func (t *teller) sendTroubles(ctx context.Context) error {
	ts := &t.troubles
	if ts.fresh == nil {
		ts.poll(t.cfg.Troubles(), t.cfg.Now())
	}
	if len(ts.fresh) == 0 {
		return nil
	}
	sum := sha256.New()
	for _, x := range ts.fresh {
		fmt.Fprintln(sum, x.Subject(), x.Code, ts.polled.Unix())
	}
	worst := ts.fresh[0]
	text := fmt.Sprintf("%s needs attention: %s.", worst.Subject(), worst.Message)
	if len(ts.fresh) > 1 {
		text += fmt.Sprintf(" That is the worst of %d new troubles.", len(ts.fresh))
	}
	data := map[string]any{"text": text + " Next: " + worst.Next, "troubles": ts.fresh[:min(len(ts.fresh), mostTables)], "count": len(ts.fresh)}
	id := fmt.Sprintf("attention-%x", sum.Sum(nil)[:8])
	if err := t.send(ctx, notification{kind: settings.EventAttention, id: id, at: ts.polled, data: data}); err != nil {
		return err
	}
	ts.fresh = nil
	return nil
}
