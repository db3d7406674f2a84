package webhook

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

type indexKey struct{ locator, index string }

// lowRecall is what has been told of indexes with a low recall.
type lowRecall struct {
	told map[indexKey]bool
	// fresh are being told; a retry has the same ones, and so the same id.
	fresh   []report.IndexRecall
	freshAt time.Time
}

// tellLowRecall tells of the indexes whose recall has become too low. Of each it tells once, until it has recovered.
func (t *teller) tellLowRecall(ctx context.Context) error {
	low := &t.low
	if low.fresh == nil {
		still := map[indexKey]bool{}
		for _, x := range t.cfg.LowRecall() {
			key := indexKey{x.Locator, x.Index}
			if still[key] = true; !low.told[key] {
				low.fresh = append(low.fresh, x)
			}
		}
		low.told, low.freshAt = still, t.cfg.Now()
	}
	if len(low.fresh) == 0 {
		return nil
	}
	worst, sum := low.fresh[0], sha256.New()
	for _, x := range low.fresh {
		_, _ = fmt.Fprintln(sum, x.Locator, x.Index, x.Job) // a hash does not fail
	}
	text := fmt.Sprintf("In %s, %s", worst.Table, worst.Problem)
	if len(low.fresh) > 1 {
		text += fmt.Sprintf("; it is the worst of %d", len(low.fresh))
	}
	data := map[string]any{"text": text + ". See: lancemaster table list", "indexes": low.fresh[:min(len(low.fresh), mostTables)], "count": len(low.fresh)}
	id := fmt.Sprintf("recall-%x", sum.Sum(nil)[:8])
	if err := t.send(ctx, notification{kind: settings.EventLowRecall, id: id, at: low.freshAt, data: data}); err != nil {
		return err
	}
	low.fresh = nil
	return nil
}
