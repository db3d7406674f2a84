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
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

const (
	lakeRoot = "s3://lake"
	// appendRows are added to each of busyTables in each appendEvery.
	busyTables, appendRows, appendEvery = 50, 1000, time.Minute
	jobTime                             = 2 * time.Second
	// quietFor is how long ago the other tables were written.
	quietFor = 72 * time.Hour
)

// lake is a bucket of simulated tables, with their writers and what workers do to them. It knows the true lag of each row.
// The quiet tables mirror a single one until they are written, so a million take no memory.
type lake struct {
	busy   []*table
	mirror *table

	mu      sync.Mutex
	quiet   int               // how many there are
	tables  map[string]*table // by folder; those that are no mirror
	counts  counts
	read    map[string]time.Time // when a manifest of each of tables was first fetched
	jobs    map[string]int       // by kind and folder
	sampled map[string]bool      // the folders of the mirrors that have had a job, and so are busy
	indexed []indexing
}

// counts are about the tables that mirror.
type counts struct{ requests, readings, jobs int }

// indexing is when an append was written, and when it was indexed.
type indexing struct{ written, indexed time.Time }

func quietName(n int) string { return fmt.Sprintf("quiet/t%07d", n) }

func busyName(n int) string { return fmt.Sprintf("busy/t%07d", n) }

func folderOf(name string) string { return name + lance.Suffix + "/" }

func indexedTable(at time.Time) *table {
	t := &table{}
	t.append(1_000_000, at)
	t.commit(at)
	t.optimize(at, at)
	t.commit(at)
	return t
}

// newLake makes tables whose rows are all indexed.
func newLake(quiet int) *lake {
	l := &lake{
		quiet: quiet, mirror: indexedTable(time.Now().Add(-quietFor)), tables: map[string]*table{},
		read: map[string]time.Time{}, jobs: map[string]int{}, sampled: map[string]bool{},
	}
	for n := range busyTables {
		t := indexedTable(time.Now())
		l.busy = append(l.busy, t)
		l.tables[folderOf(busyName(n))] = t
	}
	return l
}

// folder returns that of the nth table, in the order of their keys.
func (l *lake) folder(n int) string {
	if n < busyTables {
		return folderOf(busyName(n))
	}
	return folderOf(quietName(n - busyTables))
}

// wake appends so many rows to a quiet table that an optimize is due at once.
func (l *lake) wake(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := *l.mirror
	t.objects, t.fragments, t.segments = slices.Clone(t.objects), slices.Clone(t.fragments), slices.Clone(t.segments)
	t.append(200_000, time.Now())
	t.commit(time.Now())
	l.tables[folderOf(quietName(n))] = &t
}

func (l *lake) counted() counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}

func (l *lake) firstRead(n int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.read[folderOf(quietName(n))]
}

func (l *lake) optimizes(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.jobs[mutation.Optimize.String()+folderOf(quietName(n))]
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
	folder := strings.TrimPrefix(d.DatasetURI, lakeRoot+"/") + "/"
	t, kind, now := l.tables[folder], d.MutationType.String(), time.Now()
	l.jobs[kind+folder]++
	if t == nil {
		l.counts.jobs++
		l.sampled[folder] = true
	}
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
