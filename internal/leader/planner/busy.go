package planner

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

// A compaction that carries deletes over waits for no writer. Only a worker knows whether it can do that, so the waits of
// this file follow from what the last jobs have reported.

const (
	// lossPauses is how many intervals pass on a busy table after a compaction that lost.
	lossPauses = 6
	// postponements is how many intervals pass at most after a job that was postponed for another writer.
	postponements = 3
	// wastedShare is how much of a table's size, or of leastBudget, the files of lost commits may have.
	wastedShare = 0.5
)

// waitForQuiet puts off a compaction of just the fragments that the last one has left to other writers.
func (p *planner) waitForQuiet(c *Task) {
	last, interval := p.status.Compaction, p.Settings.UpkeepInterval
	if p.worseThan(last.Left) || last.Busy == "" {
		return
	}
	why := "the table is not quiet yet, and the last compaction was incomplete: " + last.Busy
	latest := p.last(mutation.Compact).Add(lossPauses * interval)
	c.notBefore(times.Earlier(p.appWrote().Add(interval), latest), reason.TableBusy.With(why))
}

// waitAfterLosses puts a compaction off while the files of earlier ones that lost are still there.
func (p *planner) waitAfterLosses(c *Task) {
	wasted, interval := p.wasted(), p.Settings.UpkeepInterval
	if wasted == 0 {
		return
	}
	free := remedy.Run("to delete them sooner, along with old versions, see", remedy.Lancemaster("reclaim", remedy.Table, "--dry-run"))
	mostlyGone := 2*wasted < p.Record.Wasted(times.MillisOf(p.Record.LostAt.Time().Add(-times.Day)))
	if p.Record.Lost > 0 && !mostlyGone {
		// Each further loss doubles the pause. A table that is quiet since then is tried sooner.
		lost, pause := p.Record.LostAt.Time(), min(interval<<min(p.Record.Lost-1, 16), liveness.OrphanAge)
		quiet := times.Later(p.Written.Add(interval), lost.Add(pause))
		why := reason.TableBusy.With("the last compaction could not carry over the changes of other writers, and has left its files")
		c.notBefore(times.Earlier(quiet, lost.Add(min(lossPauses*pause, liveness.OrphanAge))), why.Then(free))
	}
	if p.report.LiveBytes > 0 && float64(wasted) > wastedShare*max(float64(p.report.LiveBytes), leastBudget) {
		why := reason.SpaceBudget.With("compactions that lost against other writers have left many files, which are deleted after 7 days")
		c.notBefore(p.Now.Add(times.Day), why.Then(free))
	}
}

// wasted returns how many bytes of lost commits the table may still have.
func (t *table) wasted() int64 {
	recent := t.Record.Wasted(times.MillisOf(t.Now.Add(-liveness.OrphanAge)))
	return min(recent, t.status.Compaction.Wasted)
}

// observeWaste forgets the files of lost commits that have expired, or that a later listing has not found.
func (t *table) observeWaste(c *job.CompactionStatus) {
	c.Wasted = min(c.Wasted, t.wasted())
	if t.Audited.After(c.WastedAt.Time()) && !t.Loss.Partial {
		unexplained := t.Loss.Unused
		for _, charge := range t.status.Charges {
			if charge.Last.Time().Before(t.Audited) { // old versions have these files
				unexplained -= charge.Replaced
			}
		}
		c.Wasted = min(c.Wasted, max(unexplained, 0))
	}
}
