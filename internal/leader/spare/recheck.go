package spare

import (
	"context"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	// answerTime is how long one call waits for its search, and recheckTime bounds that search.
	answerTime, recheckTime = 5 * time.Second, 30 * time.Minute
	// outagePause is the time between two searches while a REST catalog is down.
	outagePause = 2 * time.Second
	// versionsPerTable is how many versions a second job reads for the cost of one table in a search.
	versionsPerTable = 2
)

// retirement is what the last cleanup of a table has retired.
type retirement struct {
	digest string
	at     time.Time // by when those versions were gone

	invocation string // for which a search runs or has ended
	done       chan struct{}
	lent       job.Lent
}

// rechecks runs the searches that follow retirements. They outlast a call, so Close ends them.
type rechecks struct {
	mu      sync.Mutex
	of      map[job.TableKey]*retirement
	paidAt  time.Time // when a costly search last began for a single table
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup
}

// Close ends the searches that are under way.
func (g *Guard) Close() {
	g.rechecks.mu.Lock()
	g.rechecks.end()
	g.rechecks.mu.Unlock()
	g.rechecks.running.Wait()
}

// Lent says which of a table's versions clones need, now that a cleanup has retired some. No clone can start from those
// any more, so any search that has begun since is complete.
func (g *Guard) Lent(ctx context.Context, rec *job.Record, q job.Retired) job.Lent {
	r, answer := g.recheck(rec, q)
	if r == nil {
		return answer
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	select {
	case <-r.done:
	case <-ctx.Done():
		return job.Lent{Searching: true}
	}
	g.rechecks.mu.Lock()
	defer g.rechecks.mu.Unlock()
	if table := rec.Target.TableKey(); g.rechecks.of[table] == r {
		delete(g.rechecks.of, table)
	}
	return r.lent
}

// recheck returns the retirement whose search is to be awaited, or else the answer.
func (g *Guard) recheck(rec *job.Record, q job.Retired) (*retirement, job.Lent) {
	all, table := &g.rechecks, rec.Target.TableKey()
	all.mu.Lock()
	defer all.mu.Unlock()
	known := all.of[table]
	same := known != nil && known.digest == q.Digest
	r := &retirement{digest: q.Digest, at: time.Now()}
	fresh := freshness{asked: r.at, urgent: true}
	switch cost := g.surveys.cost(); {
	case all.life.Err() != nil:
		return nil, job.Lent{Searching: true} // the next leader is asked
	case same && known.invocation == rec.Dispatch.InvocationID:
		return known, job.Lent{}
	case same && !q.JustRetired:
		r.at = known.at
		fresh.asked = known.at
	case cost <= cheapSearch+q.Versions/versionsPerTable:
	case rec.Spec.Step != "" && q.MayWait:
		all.of[table] = r
		return nil, job.Lent{Later: true}
	case rec.Spec.Step == "" && time.Since(all.paidAt) < time.Duration(cost)*reusePerTable:
		// Many cleanups come that nobody would finish. They go by the search before their dispatch, or a later one.
		fresh.asked = time.Time{}
	default:
		all.paidAt = r.at
	}
	r.invocation = rec.Dispatch.InvocationID
	r.done = make(chan struct{})
	all.of[table] = r
	all.running.Go(func() {
		defer close(r.done)
		r.lent = g.lent(rec.Target, fresh)
	})
	return r, job.Lent{}
}

func (g *Guard) lent(table job.Target, fresh freshness) job.Lent {
	ctx, cancel := context.WithTimeout(g.rechecks.life, recheckTime)
	defer cancel()
	clones, err := g.clones(ctx, table, fresh)
	for lance.CatalogDown(err) && ctx.Err() == nil { // the job waits for it, as it does for a key
		select {
		case <-time.After(outagePause):
		case <-ctx.Done():
		}
		fresh.asked = time.Now()
		clones, err = g.clones(ctx, table, fresh)
	}
	var versions []int64
	if err == nil && len(clones) > 0 {
		versions, err = g.tables.Pinned(ctx, table, clones)
	}
	if err != nil {
		return job.Lent{Error: err.Error()}
	}
	return job.Lent{Versions: versions}
}
