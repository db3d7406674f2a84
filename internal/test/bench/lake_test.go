//go:build bench

package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/objectstore"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

const (
	lakeRoot = "s3://lake"
	// appendRows are added to each busy table in each appendEvery.
	appendRows, appendEvery = 1000, time.Minute
	jobTime                 = 5 * time.Second
	// quietFor is how long ago the other tables were written. The leader then polls each within 15 minutes, twice as often
	// as in the long run, so that their polls fall into a short steady phase.
	quietFor = 150 * time.Minute
)

// lake is a bucket of simulated tables, with their writers and what workers do to them. It knows the true lag of each row.
type lake struct {
	folders []string // of all tables, sorted, each with a slash at the end
	busy    []*table

	mu       sync.Mutex
	tables   map[string]*table // by folder
	unread   map[*table]bool   // of which no manifest was fetched since forgetReads
	requests map[objectstore.Request]int
	jobs     map[string]int
	indexed  []indexing
}

// indexing is when an append was written, and when it was indexed.
type indexing struct{ written, indexed time.Time }

// newLake makes tables whose rows are all indexed. One in a hundred is busy. Those start at different distances from their
// next compaction.
func newLake(tables int) *lake {
	l := &lake{tables: map[string]*table{}, requests: map[objectstore.Request]int{}, jobs: map[string]int{}}
	for n := range tables {
		t, folder, at := &table{}, fmt.Sprintf("quiet/t%06d.lance/", n), time.Now().Add(-quietFor)
		t.append(1_000_000, at)
		t.commit(at)
		t.optimize(at, at)
		if n%100 == 0 {
			folder, at = fmt.Sprintf("busy/t%06d.lance/", n), time.Now()
			for range len(l.busy) % 48 {
				t.append(appendRows, at)
			}
			t.optimize(at, at)
			l.busy = append(l.busy, t)
		}
		t.commit(at)
		l.tables[folder], l.folders = t, append(l.folders, folder)
	}
	slices.Sort(l.folders)
	return l
}

// write appends to the busy tables in turn. It sends no notices.
func (l *lake) write(ctx context.Context) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	began, each := time.Now(), appendEvery/time.Duration(len(l.busy))
	for n := 0; ctx.Err() == nil; <-tick.C {
		l.mu.Lock()
		for now := time.Now(); n < int(now.Sub(began)/each); n++ {
			t := l.busy[n%len(l.busy)]
			t.append(appendRows, now)
			t.commit(now)
		}
		l.mu.Unlock()
	}
}

func (l *lake) work(d *simworker.Dispatch) (time.Duration, *simworker.Report) {
	return jobTime, simworker.Result(d, job.OutcomeDone, nil)
}

// ended commits a job, and completes its report.
func (l *lake) ended(d *simworker.Dispatch, r *simworker.Report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, kind, now := l.tables[strings.TrimPrefix(d.DatasetURI, lakeRoot+"/")+"/"], d.MutationType.String(), time.Now()
	l.jobs[kind]++
	var amount, written int64
	switch kind {
	case mutation.Optimize.String():
		for _, f := range t.optimize(now.Add(-jobTime), now) {
			amount, l.indexed = amount+f.rows, append(l.indexed, indexing{f.written, now})
		}
		written = t.segments[len(t.segments)-1].rows * indexedRowBytes
	case mutation.Compact.String():
		merged, rows := t.compact(now)
		amount, written = int64(merged), rows*(rowBytes+indexedRowBytes)
	}
	if amount == 0 {
		*r = *simworker.Result(d, job.OutcomeNothingToDo, nil)
		return
	}
	r.CommittedTransaction = new(t.commit(now))
	r.CommittedVersion, r.Amount = new(int64(t.version)), &amount
	r.Figures = map[string]int64{job.FigureBytesWritten: written, job.FigureBytesReplaced: written}
}

// longestLag is that of the rows written in a span of time. Those that are still unindexed count with their age.
func (l *lake) longestLag(from, to time.Time) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Clone(l.indexed)
	for _, t := range l.busy {
		for _, f := range t.fragments[t.indexed:] {
			all = append(all, indexing{f.written, time.Now()})
		}
	}
	for _, x := range all {
		if !x.written.Before(from) && x.written.Before(to) {
			longest = max(longest, x.indexed.Sub(x.written))
		}
	}
	return longest
}

func (l *lake) forgetReads() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unread = map[*table]bool{}
	for _, t := range l.tables {
		l.unread[t] = true
	}
}

func (l *lake) allRead() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.unread) == 0
}

// String has the totals so far.
func (l *lake) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("%d tables unread, requests %v, jobs %v", len(l.unread), l.requests, l.jobs)
}
