package upkeep

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// What maintenance replaces stays on disk until retention has passed. Within that time it may write as many bytes as the
// table would take without it, so that the table takes at most twice that space.
const (
	// leastBudget is granted to compaction and to optimize each, so that tiny tables do not wait over a few kilobytes.
	leastBudget = 1e6
	// indexShare of the budget is reserved for indexing new rows.
	indexShare = 0.1
	// manifestEntry is the least that a fragment adds to each manifest.
	manifestEntry = 60
	// slowScan is from how many unindexed bytes on searches matter more than space.
	slowScan = 64e6
	// cleanupGrace is how long after retention replaced files count, if no cleanup succeeds.
	cleanupGrace = 48 * time.Hour
	// chargesPerRetention bounds the memory for one table.
	chargesPerRetention = 32

	waitsForSpace = "it could take the table past twice its unmaintained size before old versions expire; a shorter --keep-versions frees space sooner"
)

// space is the account of what maintenance wrote to a table. A new leader starts with an empty one.
type space struct {
	charges []charge // the oldest first

	// The table before the running job.
	fragments []lance.Fragment
	segments  map[string]int64 // bytes by UUID; replaced, never changed

	data, indexes int64     // bytes in the newest version; data is 0 if that is not known
	compaction    int64     // bytes that the next one writes
	optimize      int64     // bytes that a usual one writes
	merge         int64     // bytes of the segments that the next one may have to merge
	heldSince     time.Time // since when a compaction has been needed
}

// charge is what some jobs did.
type charge struct {
	first, last       time.Time
	written, replaced int64
	indexed           int64 // the part of written that is from optimize
	fragments         int64 // that were compacted
}

func (c *charge) add(o charge) {
	c.first, c.last = cmp.Or(c.first, o.first), o.last
	c.written += o.written
	c.replaced += o.replaced
	c.indexed += o.indexed
	c.fragments += o.fragments
}

// measure fills in the sizes of index segments that the manifest lacks. Each segment is listed once.
func (r *run) measure(target job.Target, d *lance.Dataset, known map[string]int64) {
	for i, x := range d.Indexes {
		if _, listed := known[x.UUID]; listed || x.Bytes != lance.BytesUnknown || r.spend(1) != nil {
			continue
		}
		if bytes, err := r.cfg.Tables.SegmentBytes(r.ctx, target, x.UUID); err == nil { // else the next poll tries again
			d.Indexes[i].Bytes = bytes
		}
	}
}

// account charges the jobs that ended with how the table has changed.
func (t *table) account(d *lance.Dataset, now time.Time, ended []*job.Record, busy bool) {
	s := &t.space
	segments := s.weigh(d)
	c, rewritten := s.chargeFor(d, segments, ended)
	if rewritten && s.segments != nil {
		c.first, c.last = t.written, t.written // the time that cleanups are scheduled by, so that one ends the charge
		if n := len(s.charges); n == 0 || now.Sub(s.charges[n-1].first) > time.Duration(t.rule.Keeps())/chargesPerRetention {
			s.charges = append(s.charges, charge{})
		}
		s.charges[len(s.charges)-1].add(c)
		if c.indexed > 0 { // the estimate grows slowly, since a large merge is rare
			s.optimize = min(c.indexed, 2*cmp.Or(s.optimize, c.indexed))
		}
	}
	if rewritten || s.segments == nil || !busy && len(t.ended) == 0 {
		s.fragments, s.segments = d.Fragments, segments
	}
	if c.fragments > 0 || s.heldSince.IsZero() || !t.worseThan(counts{}) {
		s.heldSince = now
	}
	cleaned := t.last(job.MutationCleanup).Add(-time.Duration(t.rule.Keeps()))
	s.charges = slices.DeleteFunc(s.charges, func(c charge) bool { return c.last.Before(cleaned) || t.expiry(c).Before(now) })
}

// weigh notes the sizes of the newest version, and returns those of its segments.
func (s *space) weigh(d *lance.Dataset) map[string]int64 {
	s.data, s.indexes, s.merge = 0, 0, 0
	for _, f := range d.Fragments {
		if f.Bytes == lance.BytesUnknown {
			s.data = 0
			break
		}
		s.data += f.Bytes
	}
	segments, byName := map[string]int64{}, map[string][]int64{}
	for i := range d.Indexes {
		x := &d.Indexes[i]
		if bytes, known := s.segments[x.UUID]; known && x.Bytes == lance.BytesUnknown {
			x.Bytes = bytes
		}
		if x.Bytes != lance.BytesUnknown {
			segments[x.UUID], byName[x.Name] = x.Bytes, append(byName[x.Name], x.Bytes)
			s.indexes += x.Bytes
		}
	}
	for _, sizes := range byName {
		for i := 1; len(sizes) >= health.Segments && i < len(sizes); i++ {
			s.merge += sizes[i]
		}
	}
	s.compaction = health.NextCompaction(d).Bytes
	return segments
}

// chargeFor compares the table with what it was before the jobs. A new index is no charge: somebody asked for it.
func (s *space) chargeFor(d *lance.Dataset, segments map[string]int64, ended []*job.Record) (c charge, rewritten bool) {
	c.written, c.replaced = bytesOnlyIn(segments, s.segments), bytesOnlyIn(s.segments, segments)
	for _, r := range ended {
		switch m := r.Spec.Mutation; {
		case m == job.MutationOptimize:
			c.indexed, rewritten = c.written, true
		case m == job.MutationCompact && r.Result != nil:
			c.fragments, c.written, rewritten = c.fragments+r.Result.Work.Amount, c.written+r.Result.Work.Wasted, true
		case m == job.MutationReplace:
			rewritten = true
		}
	}
	if c.fragments == 0 {
		return c, rewritten
	}
	remains := map[uint32]bool{}
	for _, f := range d.Fragments {
		remains[f.ID] = true
	}
	var sizes []int64
	for _, f := range s.fragments {
		if !remains[f.ID] {
			sizes = append(sizes, health.LiveBytes(f))
			c.written, c.replaced = c.written+health.LiveBytes(f), c.replaced+max(f.Bytes, 0)
		}
	}
	if unseen := c.fragments - int64(len(sizes)); unseen > 0 && len(sizes) > 0 { // appended after the last poll
		c.written, c.replaced = c.written+unseen*slices.Min(sizes), c.replaced+unseen*slices.Min(sizes)
	}
	return c, rewritten
}

func bytesOnlyIn(a, b map[string]int64) (sum int64) {
	for uuid, bytes := range a {
		if _, both := b[uuid]; !both {
			sum += bytes
		}
	}
	return sum
}

// expiry is when a charge ends without a cleanup.
func (t *table) expiry(c charge) time.Time {
	at := c.last.Add(time.Duration(t.rule.Keeps()))
	if t.rule.Allows(job.MutationCleanup) {
		return at.Add(cleanupGrace)
	}
	return at
}

// budget estimates the size of the table without maintenance, and adds up the charges against it.
func (t *table) budget() (bytes float64, spent charge) {
	for _, c := range t.space.charges {
		spent.add(c)
	}
	appends := float64(min(t.version, spent.fragments+int64(t.report.Fragments)))
	manifests := manifestEntry * appends * appends / 2
	return float64(t.space.data+t.space.indexes-spent.written+spent.replaced) + manifests, spent
}

// reserved is what optimize may still write, whatever other jobs have written.
func reserved(budget float64, spent charge) float64 {
	return max(indexShare*budget, leastBudget) - float64(spent.indexed)
}

// roomToCompact returns when the budget allows a compaction at the latest; the zero time is now. One that rewrites nearly
// all of a table never fits beside other work, so none waits longer than a charge lasts.
func (t *table) roomToCompact() time.Time {
	budget, spent := t.budget()
	room := budget - float64(spent.written)
	if len(t.report.Indexes) > 0 { // new rows come first
		room -= max(reserved(budget, spent), indexShare*budget+float64(2*t.space.optimize))
	}
	room = max(room, leastBudget-float64(spent.written-spent.indexed))
	if t.space.data == 0 || spent.written == 0 || float64(t.space.compaction) <= room {
		return time.Time{}
	}
	return t.expiry(charge{last: t.space.heldSince})
}

// roomToOptimize is roomToCompact for an index.
func (t *table) roomToOptimize(x health.IndexHealth) time.Time {
	budget, spent := t.budget()
	if t.space.data == 0 || t.space.optimize == 0 || spent.written == 0 || t.urgent(x.Coverage) {
		return time.Time{}
	}
	// The same share is left over, as a job may write more than the last one.
	room := max((1-indexShare)*budget-float64(spent.written), reserved(budget, spent))
	jobs := (room - float64(t.space.merge)) / float64(t.space.optimize)
	switch {
	case jobs < 1:
		return t.expiry(t.space.charges[0])
	case room < float64(spent.indexed): // slow down, so that the rest lasts as long again
		return spent.last.Add(time.Duration(float64(spent.last.Sub(spent.first)) / jobs))
	}
	return time.Time{}
}

// urgent reports whether so many rows are unindexed that they do not wait for space.
func (t *table) urgent(c *health.Coverage) bool {
	if c == nil || t.report.Rows <= 0 {
		return false
	}
	share := float64(c.UncoveredRows) / float64(t.report.Rows)
	return t.rule.Rows > 0 && c.UncoveredRows >= t.rule.Rows || share >= health.UncoveredShare && share*float64(t.space.data) >= slowScan
}
