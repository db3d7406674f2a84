package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// maxFaults bounds what Check reports.
const maxFaults = 20

// checkup collects what Check finds.
type checkup struct {
	r *Reader
	// exact says that each index entry is looked up. Otherwise only the tallies are compared, which is several times
	// quicker but cannot say which job is hit.
	exact      bool
	faults     []error
	want, have [bucketCount]tally // what the records account for, and what the buckets hold
	last       job.ID
	fences     []heldFence
	byState    map[[2]byte]int64 // jobs by the key of their count
}

type heldFence struct {
	key job.FenceKey
	by  job.ID
}

// tally sums entries up, whatever their order.
type tally struct {
	entries int
	sum     uint64
}

func (t *tally) add(key, value []byte) {
	t.entries++
	t.sum += xxhash.Sum64(key) * (xxhash.Sum64(value) | 1)
}

// indexes are the buckets whose entries follow from the records, byte for byte.
var indexes = []int{bucketWatch, bucketRequests, bucketClosed, bucketPostings, bucketLists, bucketTablesWithJobs}

func (c *checkup) fault(format string, args ...any) {
	if len(c.faults) < maxFaults {
		c.faults = append(c.faults, fmt.Errorf(format, args...))
	}
}

// lacks notes an entry that an index must have, and reports whether it is known to be missing.
func (c *checkup) lacks(bucket int, key, value []byte) bool {
	c.want[bucket].add(key, value)
	return c.exact && c.r.bucket(bucket).get(key) == nil
}

// Check reads everything and holds each index to the records: nothing missing,
// nothing left over, nothing half-applied. Its cost grows with the history; it is
// for tests, for restores and for an operator in doubt.
func (r *Reader) Check() error {
	return r.CheckInParts(1, func(parts []func()) {
		for _, part := range parts {
			part()
		}
	})
}

// CheckInParts is Check with the jobs divided into n parts. run must run all that it is given, and may do so in parallel.
func (r *Reader) CheckInParts(n int, run func(parts []func())) error {
	if r.check(n, run, false) == nil {
		return nil
	}
	return r.check(n, run, true)
}

func (r *Reader) check(n int, run func(parts []func()), exact bool) error {
	cluster, err := r.Cluster()
	if err != nil {
		return err
	}
	// Reading a transaction changes nothing in bbolt, so parts with cursors of their own can share it.
	checkups, parts := make([]*checkup, n+1), make([]func(), n+1)
	for i := range checkups {
		c := &checkup{r: &Reader{tx: r.tx, mem: r.mem, frozen: r.frozen}, exact: exact, byState: map[[2]byte]int64{}}
		checkups[i], parts[i] = c, func() { c.jobs(i, n) }
	}
	c := checkups[n]
	parts[n] = c.count
	run(parts)
	for _, part := range checkups[:n] {
		c.absorb(part)
	}
	if c.last >= cluster.NextJob && c.last != 0 {
		c.fault("job %d exists but the next id is %d", c.last, cluster.NextJob)
	}
	c.owners()
	c.inventory()
	c.tables()
	c.counts()
	c.states()
	c.others()
	return errors.Join(c.r.err, errors.Join(c.faults...))
}

func (c *checkup) absorb(part *checkup) {
	c.r.err = cmp.Or(c.r.err, part.r.err)
	for _, fault := range part.faults {
		c.fault("%w", fault)
	}
	for n, t := range part.want {
		c.want[n].entries += t.entries
		c.want[n].sum += t.sum
	}
	for key, n := range part.byState { //order: sums
		c.byState[key] += n
	}
	c.last, c.fences = max(c.last, part.last), append(c.fences, part.fences...)
}

// stripe is how many jobs in a row go to one part of a check.
const stripe = 4096

// jobs checks one part of the jobs.
func (c *checkup) jobs(part, parts int) {
	seen := -1
	for k, v := range c.r.bucket(bucketJobs).all() {
		if seen++; seen/stripe%parts != part {
			continue
		}
		rec, err := journal.DecodeRecord[*job.Record](v)
		if err != nil {
			c.fault("job %x: %w", k, err)
			continue
		}
		if !bytes.Equal(k, jobKey(rec.ID)) {
			c.fault("job %d is stored under key %x", rec.ID, k)
		}
		c.last = rec.ID
		c.record(rec)
	}
}

// record looks for all that a record must have.
func (c *checkup) record(rec *job.Record) {
	c.byState[[2]byte(countKey(rec))]++
	for _, p := range postings(rec) {
		if c.lacks(bucketPostings, p.key(positionOf(rec)), nil) {
			c.fault("job %d lacks its posting of kind %d", rec.ID, p.kind)
		}
	}
	if !rec.Open() && c.lacks(bucketClosed, closedKey(rec), nil) {
		c.fault("job %d is not open but is not indexed as closed", rec.ID)
	}
	if rec.RequestID != "" {
		c.request(rec)
	}
	if rec.HoldsFence() {
		c.fences = append(c.fences, heldFence{rec.Target.Fence(), rec.ID})
	}
	c.history(rec)
}

func (c *checkup) request(rec *job.Record) {
	c.want[bucketRequests].add(requestKey(rec.Creator, rec.RequestID), jobKey(rec.ID))
	if !c.exact {
		return
	}
	if id, found, err := c.r.Request(rec.Creator, rec.RequestID); err != nil || !found || id != rec.ID {
		c.fault("the request of job %d leads to job %d (%v)", rec.ID, id, err)
	}
}

// owners finds fences that are held twice.
func (c *checkup) owners() {
	owners := map[job.FenceKey]job.ID{}
	for _, f := range c.fences {
		if owner, held := owners[f.key]; held {
			c.fault("jobs %d and %d hold one fence", owner, f.by)
		}
		owners[f.key] = f.by
	}
}

// history holds a job's events to its revision: the first and the last, no gap but
// the one that was dropped.
func (c *checkup) history(rec *job.Record) {
	events, dropped, err := c.r.History(rec.ID)
	if err != nil {
		c.fault("%w", err)
		return
	}
	c.want[bucketHistory].entries += len(events)
	if dropped > 0 {
		c.want[bucketDropped].entries++
	}
	const kept = job.HistoryFirst + job.HistoryLast
	all := int64(rec.Revision) + 1
	if want := max(0, all-kept); dropped != want {
		c.fault("job %d at revision %d has dropped %d events, not %d", rec.ID, rec.Revision, dropped, want)
	}
	if int64(len(events)) != all-dropped {
		c.fault("job %d at revision %d has %d events, not %d", rec.ID, rec.Revision, len(events), all-dropped)
		return
	}
	for n, e := range events {
		want := job.Revision(n)
		if n >= job.HistoryFirst {
			want += job.Revision(dropped)
		}
		if e.Job != rec.ID || e.Revision != want {
			c.fault("event %d of job %d is of job %d, revision %d", n, rec.ID, e.Job, e.Revision)
		}
		if c.lacks(bucketWatch, watchKey(e), nil) {
			c.fault("event %d of job %d is not in the watch index", e.Revision, rec.ID)
		}
	}
	// The refresh state of an UNKNOWN job's event is that of its late refresh.
	newest := events[len(events)-1]
	if newest.To != rec.State || (newest.ToRefresh != rec.Refresh.State && newest.ToRefresh != rec.LateRefresh.State) {
		c.fault("job %d is %s/%s, its newest event says %s/%s",
			rec.ID, rec.State, rec.Refresh.State, newest.To, newest.ToRefresh)
	}
}

// states holds the counts of jobs by state to the records.
func (c *checkup) states() {
	counts, err := c.r.StateCounts()
	if err != nil {
		c.fault("%w", err)
	}
	left := len(c.byState)
	for _, n := range counts {
		want := c.byState[[2]byte{byte(n.State), byte(n.Refresh)}]
		if n.Jobs != want {
			c.fault("%d jobs are counted as %s/%s, the records say %d", n.Jobs, n.State, n.Refresh, want)
		}
		if want > 0 {
			left--
		}
	}
	if left != 0 {
		c.fault("the counts by state lack %d pairs of states that jobs are in", left)
	}
}

// counted are the buckets whose number of entries is known.
var counted = append([]int{bucketHistory, bucketDropped, bucketSettingsHistory, bucketRulesHistory}, indexes...)

// count tallies what the buckets hold.
func (c *checkup) count() {
	for _, bucket := range counted {
		for k, v := range c.r.bucket(bucket).all() {
			c.have[bucket].add(k, v)
		}
	}
}

// counts finds entries that no record accounts for.
func (c *checkup) counts() {
	settings, err := counter(c.r.bucket(bucketMeta).get(metaSettingCount))
	rules, other := counter(c.r.bucket(bucketMeta).get(metaRuleCount))
	if err := errors.Join(err, other); err != nil {
		c.fault("%w", err)
	}
	c.want[bucketSettingsHistory].entries, c.want[bucketRulesHistory].entries = int(settings), int(rules)
	for _, bucket := range counted {
		switch have, want := c.have[bucket], c.want[bucket]; {
		case have.entries != want.entries:
			c.fault("bucket %s has %d entries, the records account for %d", bucketNames[bucket], have.entries, want.entries)
		case have.sum != want.sum && slices.Contains(indexes, bucket):
			c.fault("bucket %s has other entries than the records account for", bucketNames[bucket])
		}
	}
}

// others decodes what is not a job.
func (c *checkup) others() {
	if _, err := c.r.Applied(); err != nil {
		c.fault("%w", err)
	}
	catalogs, err := c.r.Catalogs()
	if err != nil {
		c.fault("catalogs: %w", err)
	}
	for _, v := range catalogs {
		if c.r.bucket(bucketCatalogs).get([]byte(v.Name)) == nil {
			c.fault("catalog %q is not stored under its name", v.Name)
		}
	}
	backends, err := c.r.Backends()
	if err != nil {
		c.fault("backends: %w", err)
	}
	for _, v := range backends {
		if c.r.bucket(bucketBackends).get(backendKey(v.ID)) == nil {
			c.fault("backend %d is not stored under its id", v.ID)
		}
	}
	c.registry()
	settings, err := c.r.Settings()
	if err != nil {
		c.fault("settings: %w", err)
	}
	for _, v := range settings {
		if newest, err := c.r.SettingsHistory(v.Name, 1); err != nil || (len(newest) == 1 && newest[0].Change != v) {
			c.fault("setting %s is not what its history ends with (%v)", v.Name, err)
		}
	}
	if _, err := c.r.SettingsHistory("", MaxHistory+1); err != nil {
		c.fault("%w", err)
	}
}

// registry decodes the members, the access tokens, and what belongs to upkeep.
func (c *checkup) registry() {
	if _, err := c.r.Observed(); err != nil {
		c.fault("observations: %w", err)
	}
	rules, err := c.r.Rules()
	if err != nil {
		c.fault("rules: %w", err)
	}
	for _, v := range rules {
		if newest, err := c.r.RulesHistory(v.Tables, 1); err != nil || len(newest) == 1 && !rule.Same(newest[0].Change.New, v) {
			c.fault("the rule for %s is not what its history ends with (%v)", v.Tables, err)
		}
	}
	members, err := c.r.Members()
	if err != nil {
		c.fault("members: %w", err)
	}
	for _, v := range members {
		if c.r.bucket(bucketMembers).get([]byte(v.NodeID)) == nil {
			c.fault("member %q is not stored under its node id", v.NodeID)
		}
	}
	tokens, err := c.r.Tokens()
	if err != nil {
		c.fault("tokens: %w", err)
	}
	for _, v := range tokens {
		if c.r.bucket(bucketTokens).get([]byte(v.Name)) == nil {
			c.fault("token %q is not stored under its name", v.Name)
		}
	}
}
