package spare

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// addDeadline tells the cleanup of a rule when removed values have to be gone.
func (g *Guard) addDeadline(spared *job.Spared, table job.Target) error {
	g.state.Read(func(l *job.Live) {
		if r := l.RuleInForce(table); r != nil {
			spared.EraseWithin = r.EraseWithin
		}
	})
	record, err := g.state.TableRecord(table.TableKey())
	spared.ErasingSince = record.PlannerStatus().Clone().Erasure.Since
	return err
}

// Holders says which tags, pins, branches and clones may keep a table's removed values beyond a time, or nothing.
type Holders func(ctx context.Context, table job.Target, until time.Time) (reason.Reason, error)

// ErasureHolders returns Holders that searches for clones once, for however many tables it is asked.
func (g *Guard) ErasureHolders() Holders {
	fresh := freshness{asked: time.Now(), hint: true}
	return func(ctx context.Context, table job.Target, until time.Time) (reason.Reason, error) {
		clones, _ := g.clones(ctx, table, fresh) // the forecast of the cleanup tells of a place that cannot be read
		return g.tables.ErasureHolders(ctx, table, clones, until)
	}
}
