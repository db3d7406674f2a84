package store

import (
	"bytes"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// MaxHistory is how many changes are kept of the settings, and of the rules.
const MaxHistory = 1000

// Tx is a write transaction. It keeps its first error: later writes do nothing and Commit fails. So a caller need not
// check each step.
type Tx struct {
	Reader
	store *Store
	// urgent says that more than jobs and their tables changed. A node acts on members, tokens and settings from its
	// start, before it has replayed the log.
	urgent bool
}

// Begin begins a write transaction. The caller must end it with Commit or Rollback before it begins another or flushes.
func (s *Store) Begin() (*Tx, error) {
	r, err := s.BeginRead()
	if err != nil {
		return nil, err
	}
	r.mem.version++
	return &Tx{Reader: *r, store: s}, nil
}

// Fail keeps err, unless an earlier fault is kept already or err is nil.
func (t *Tx) Fail(err error) {
	if t.err == nil {
		t.err = err
	}
}

// Err returns the fault that is kept.
func (t *Tx) Err() error { return t.err }

// Rollback leaves the state as it was.
func (t *Tx) Rollback() error { return t.tx.Rollback() }

// Commit shows readers all that was written, as the state at pos. Changes of jobs become durable with a later flush, all
// others at once. After an error nothing of it is to be relied on.
func (t *Tx) Commit(pos job.Position) error {
	t.put(bucketMeta, metaApplied, appendUint64(appendUint64(nil, pos.Index), pos.Term))
	if err := t.Close(); err != nil {
		return err
	}
	t.store.update(func() { t.store.mem = t.mem })
	if t.urgent || t.mem.size >= maxMemtable {
		return t.store.Flush()
	}
	return nil
}

// Write writes what one command changes. pos is the command's position.
func (t *Tx) Write(pos job.Position, c job.Change) {
	for _, j := range c.Jobs {
		switch {
		case j.New != nil:
			t.putJob(j)
		case j.Old != nil:
			t.removeJob(j.Old)
		}
	}
	if c.Cluster != nil {
		t.putCluster(c.Cluster)
		t.urgent = t.urgent || len(c.Jobs) == 0
	}
	t.putSettings(pos, c.Settings)
	if v := c.Catalog; v != nil {
		putEntry(t, bucketCatalogs, []byte(v.Name), v.Name, v.New)
	}
	for _, v := range c.Nested {
		putEntry(t, bucketCatalogs, []byte(v.Name), v.Name, v.New)
	}
	if v := c.Backend; v != nil {
		putEntry(t, bucketBackends, backendKey(v.ID), v.ID, v.New)
	}
	for _, v := range c.Members {
		putEntry(t, bucketMembers, []byte(v.NodeID), v.NodeID, v.New)
	}
	if v := c.Token; v != nil {
		putEntry(t, bucketTokens, []byte(v.Name), v.Name, v.New)
	}
	for _, v := range c.Rules {
		putEntry(t, bucketRules, []byte(v.Tables), v.Tables, v.New)
	}
	putHistory(t, pos, bucketRulesHistory, metaRuleCount, c.Rules)
	for _, v := range c.Observed {
		putEntry(t, bucketObserved, []byte(v.Table), v.Table, v.New)
	}
	t.putTables(c.Tables)
	t.putInventory(c.Inventory)
}

// putEntry puts a table's entry, or deletes it where there is none any more.
func putEntry[V any](t *Tx, bucket int, key []byte, what any, v *V) {
	if v == nil {
		t.delete(bucket, key)
		return
	}
	t.putRecord(bucket, key, what, v)
}

func (t *Tx) put(bucket int, key, value []byte) { t.set(bucket, entry{key, present(value)}) }

func (t *Tx) delete(bucket int, key []byte) { t.set(bucket, entry{key: key}) }

// set keeps the entry's bytes. It refuses a key now that the flush would refuse later.
func (t *Tx) set(bucket int, e entry) {
	if e.value != nil && (len(e.key) == 0 || len(e.key) > bbolt.MaxKeySize) {
		t.Fail(fmt.Errorf("cannot write to bucket %s: the key has %d bytes", bucketNames[bucket], len(e.key)))
	}
	if t.err == nil {
		t.mem.set(bucket, e)
		t.urgent = t.urgent || slices.Contains(urgentBuckets, bucket)
	}
}

var urgentBuckets = []int{bucketCatalogs, bucketBackends, bucketSettings, bucketMembers, bucketTokens, bucketRules}

// putRecord puts a record; what names it in an error.
func (t *Tx) putRecord(bucket int, key []byte, what, record any) {
	if t.err != nil {
		return
	}
	value, err := journal.EncodeRecord(record)
	if err != nil {
		t.Fail(fmt.Errorf("%s %v: %w", bucketNames[bucket], what, err))
		return
	}
	t.put(bucket, key, value)
}

func (t *Tx) putJob(c job.JobChange) {
	r := c.New
	t.putRecord(bucketJobs, jobKey(r.ID), r.ID, r)
	t.putPostings(c.Old, r)
	if c.Old == nil && r.RequestID != "" {
		t.put(bucketRequests, requestKey(r.Creator, r.RequestID), jobKey(r.ID))
	}
	if c.Event != nil {
		t.putEvent(*c.Event)
	}
}

// putPostings writes the difference between two records of a job. Either may be
// nil.
func (t *Tx) putPostings(was, is *job.Record) {
	var old, now []posting
	if was != nil {
		old = postings(was)
	}
	if is != nil {
		now = postings(is)
	}
	for _, p := range missing(old, now) {
		t.delete(bucketPostings, p.key(positionOf(was)))
	}
	for _, p := range missing(now, old) {
		t.put(bucketPostings, p.key(positionOf(is)), nil)
	}
	t.putClosed(was, is)
	t.putCounts(was, is)
}

func (t *Tx) putClosed(was, is *job.Record) {
	var old, now []byte
	if was != nil && !was.Open() {
		old = closedKey(was)
	}
	if is != nil && !is.Open() {
		now = closedKey(is)
	}
	if bytes.Equal(old, now) {
		return
	}
	if old != nil {
		t.delete(bucketClosed, old)
	}
	if now != nil {
		t.put(bucketClosed, now, nil)
	}
}

// missing returns what of a list another lacks. The lists have about ten entries.
func missing(list, from []posting) []posting {
	var lacks []posting
	for _, p := range list {
		if !slices.Contains(from, p) {
			lacks = append(lacks, p)
		}
	}
	return lacks
}

// putEvent appends to a job's history, and drops the event that is now neither among the first nor among the last. Each
// transition adds one revision and one event, so that event's key is known.
func (t *Tx) putEvent(e job.Event) {
	t.putRecord(bucketHistory, historyKey(e.Job, e.Revision), e.Job, e)
	t.put(bucketWatch, watchKey(e), nil)
	middle := e.Revision - job.HistoryLast
	if middle < job.HistoryFirst || t.err != nil {
		return
	}
	key := historyKey(e.Job, middle)
	v := t.bucket(bucketHistory).get(key)
	if v == nil {
		return
	}
	dropped, err := journal.DecodeRecord[job.Event](v)
	if err != nil {
		t.Fail(fmt.Errorf("history of job %d: %w", e.Job, err))
		return
	}
	t.delete(bucketHistory, key)
	t.delete(bucketWatch, watchKey(dropped))
	n, err := counter(t.bucket(bucketDropped).get(jobKey(e.Job)))
	t.Fail(err)
	t.put(bucketDropped, jobKey(e.Job), appendUint64(nil, uint64(n)+1))
}

func (t *Tx) removeJob(r *job.Record) {
	if t.err != nil {
		return
	}
	events, _, err := t.History(r.ID)
	if err != nil {
		t.Fail(err)
		return
	}
	for _, e := range events {
		t.delete(bucketHistory, historyKey(e.Job, e.Revision))
		t.delete(bucketWatch, watchKey(e))
	}
	t.delete(bucketDropped, jobKey(r.ID))
	t.delete(bucketJobs, jobKey(r.ID))
	if r.RequestID != "" {
		t.delete(bucketRequests, requestKey(r.Creator, r.RequestID))
	}
	t.putPostings(r, nil)
}

func (t *Tx) putSettings(pos job.Position, changes []job.SettingChange) {
	for _, c := range changes {
		t.putRecord(bucketSettings, []byte(c.Name), c.Name, c)
	}
	putHistory(t, pos, bucketSettingsHistory, metaSettingCount, changes)
}

// putHistory adds changes to a history, and drops the oldest. count is the key under which its length is kept.
func putHistory[T any](t *Tx, pos job.Position, history int, count []byte, changes []T) {
	if len(changes) == 0 || t.err != nil {
		return
	}
	for n, c := range changes {
		t.putRecord(history, appendUint64(appendUint64(nil, pos.Index), uint64(n)), n, c)
	}
	kept, err := counter(t.bucket(bucketMeta).get(count))
	t.Fail(err)
	kept += int64(len(changes))
	for _, key := range t.firstKeys(history, kept-MaxHistory) {
		t.delete(history, key)
		kept--
	}
	t.put(bucketMeta, count, appendUint64(nil, uint64(kept)))
}

// firstKeys copies a bucket's first n keys, for deleting them.
func (t *Tx) firstKeys(bucket int, n int64) [][]byte {
	if n <= 0 || t.err != nil {
		return nil
	}
	var keys [][]byte
	for k := range t.bucket(bucket).all() {
		if keys = append(keys, bytes.Clone(k)); int64(len(keys)) == n {
			break
		}
	}
	return keys
}
