package planlog

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// findings turns plans into counted queries.
//
// A plan without its blank last line may be cut. But some collectors drop all blank lines, so such plans count until the log shows one.
type findings struct {
	mu       sync.Mutex
	stats    Stats
	certain  tally
	unended  tally // also holds the certain ones, until the log has shown a blank last line
	doubtful int64 // the queries that only unended holds
	hasEnds  bool
	last     times.Millis // of the previous plan
	lastPart uint64       // the hash of the previous plan that has read one fragment
}

func (f *findings) add(p *plan) {
	q, result := read(p)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stats.Plans++
	q.FirstAt = f.timeOf(p)
	q.LastAt = q.FirstAt
	if p.hasEnd && !f.hasEnds && result != isUnreadable {
		f.hasEnds = true
		f.stats.Unreadable += f.doubtful
		f.unended = tally{}
	}
	isCertain := result == isQuery && (p.hasEnd || p.isSealed())
	// The end of the log is the likeliest place for a cut.
	isLikely := !f.hasEnds && (!p.isLast || f.stats.Plans > 1)
	switch {
	case p.isTooLarge:
		f.stats.Dropped++
		return
	case result == isNoQuery:
		return
	case result == isUnreadable || !isCertain && !isLikely:
		f.stats.Unreadable++
		return
	case q.Table == "":
		f.stats.Unreadable++
	case !isCertain:
		f.doubtful++
	}
	if f.repeats(p, q) {
		q.Repeats = 1
	}
	q.History = usage.HistoryAt(q.LastAt, q.Kind, false, q.Count)
	f.keep(q, isCertain)
}

var seed = maphash.MakeSeed()

// repeats reports whether a plan may be another task of the previous query. Only a hash of its values is kept.
func (f *findings) repeats(p *plan, q Query) bool {
	nodes := p.root.all(nil)
	scan := first(nodes, (*node).isScan)
	previous := f.lastPart
	f.lastPart = 0
	if q.Kind == Search || q.Kind == Text || q.Kind == Upsert || scan == nil || !scan.has(", num_fragments=1, ") {
		return false
	}
	var hash maphash.Hash
	hash.SetSeed(seed)
	for _, n := range nodes {
		_, _ = hash.Write(n.text) // it never fails
	}
	f.lastPart = hash.Sum64()
	return f.lastPart == previous
}

// timeOf refines the second in a plan's header: by when it came, if the log is live, and else by its place.
func (f *findings) timeOf(p *plan) times.Millis {
	const rest = 999
	second := cmp.Or(p.at, f.last)
	at := second
	for _, finer := range []times.Millis{times.MillisOf(time.Now()), f.last + 1, f.last} {
		if finer <= second+rest {
			at = max(at, finer)
		}
	}
	f.last = at
	return at
}

func (f *findings) take() []Query {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.tally().queries()
	f.stats.Dropped += f.tally().dropped
	f.certain = tally{}
	f.unended = tally{}
	f.doubtful = 0
	return taken
}

func (f *findings) putBack(queries []Query) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, q := range queries {
		f.keep(q, true)
	}
}

func (f *findings) keep(q Query, isCertain bool) {
	if isCertain {
		f.certain.add(q)
	}
	if !f.hasEnds {
		f.unended.add(q)
	}
}

func read(p *plan) (q Query, result verdict) {
	defer func() {
		if recover() != nil {
			result = isUnreadable
		}
	}()
	if !p.isWhole() {
		return Query{}, isUnreadable
	}
	if p.record == plannerInput {
		return upsertShape(p.root)
	}
	return shape(p.root)
}

func (f *findings) count(change func(*Stats)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.stats)
}

func (f *findings) tally() *tally {
	if f.hasEnds {
		return &f.certain
	}
	return &f.unended
}

func (f *findings) queries(withTable bool) []Query {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(f.tally().queries(), func(q Query) bool { return (q.Table != "") != withTable })
}

func (f *findings) totals() Stats {
	f.mu.Lock()
	defer f.mu.Unlock()
	stats := f.stats
	stats.Dropped += f.tally().dropped
	return stats
}
