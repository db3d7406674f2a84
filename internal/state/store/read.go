package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// Reader reads one consistent state. It is not safe for concurrent use.
type Reader struct {
	tx          *bbolt.Tx
	mem, frozen memtable
	buckets     [bucketCount]*bucket
	err         error // the first fault; what was read since is not to be relied on
}

// BeginRead begins a read transaction; the caller must Close it.
func (s *Store) BeginRead() (*Reader, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	tx, err := s.db.Begin(false)
	if err != nil {
		return nil, fmt.Errorf("cannot read the state file: %w", err)
	}
	return &Reader{tx: tx, mem: s.mem, frozen: s.frozen}, nil
}

// Read runs f in a read transaction.
func (s *Store) Read(f func(*Reader) error) error {
	r, err := s.BeginRead()
	if err != nil {
		return err
	}
	err = f(r)
	return errors.Join(err, r.Close())
}

// Close ends the read transaction. It fails if a damaged block was met.
func (r *Reader) Close() error { return errors.Join(r.err, r.tx.Rollback()) }

func (r *Reader) bucket(n int) *bucket {
	if r.buckets[n] == nil {
		r.buckets[n] = &bucket{r: r, n: n}
	}
	return r.buckets[n]
}

// Mapped returns where the file is mapped into memory. The map stays there while the reader is open.
func (r *Reader) Mapped() (address uintptr, size int64) { return r.tx.DB().Info().Data, r.tx.Size() }

// Applied returns the position of the newest applied entry.
func (r *Reader) Applied() (job.Position, error) {
	v := r.bucket(bucketMeta).get(metaApplied)
	switch len(v) {
	case 0:
		return job.Position{}, nil
	case 16:
		return job.Position{Index: binary.BigEndian.Uint64(v), Term: binary.BigEndian.Uint64(v[8:])}, nil
	}
	return job.Position{}, fmt.Errorf("the applied position in the state file is %d bytes long, not 16", len(v))
}

// Cluster returns the cluster's record; it is zero before formation.
func (r *Reader) Cluster() (job.Cluster, error) {
	v := r.bucket(bucketMeta).get(metaCluster)
	if v == nil {
		return job.Cluster{}, nil
	}
	return journal.DecodeRecord[job.Cluster](v)
}

// Job returns a job's record, or nil.
func (r *Reader) Job(id job.ID) (*job.Record, error) {
	v := r.bucket(bucketJobs).get(jobKey(id))
	if v == nil {
		return nil, nil
	}
	rec, err := journal.DecodeRecord[*job.Record](v)
	if err != nil {
		return nil, fmt.Errorf("job %d: %w", id, err)
	}
	if rec.ID != id {
		return nil, fmt.Errorf("job %d is stored as job %d", rec.ID, id)
	}
	return rec, nil
}

// Request returns the job that a creator admitted under a request id.
func (r *Reader) Request(creator, requestID string) (job.ID, bool, error) {
	v := r.bucket(bucketRequests).get(requestKey(creator, requestID))
	switch len(v) {
	case 0:
		return 0, false, nil
	case 8:
		return readID(v), true, nil
	}
	return 0, false, fmt.Errorf("the request index holds %d bytes, not 8", len(v))
}

// Closed lists up to limit jobs that were closed before a time, oldest first.
func (r *Reader) Closed(before times.Millis, limit int) ([]job.ID, error) {
	var ids []job.ID
	for k := range r.bucket(bucketClosed).all() {
		if len(k) != 16 {
			return nil, fmt.Errorf("the index of closed jobs holds a key of %d bytes, not 16", len(k))
		}
		if len(ids) >= limit || times.Millis(readInt64(k)) >= before {
			break
		}
		ids = append(ids, readID(k[8:]))
	}
	return ids, nil
}

// LiveJobs returns the jobs that memory holds, ascending: those that are open or
// owe a late refresh.
func (r *Reader) LiveJobs() ([]*job.Record, error) {
	var ids []job.ID
	prefix := posting{postLive, ""}.prefix()
	for k := range r.bucket(bucketPostings).prefixed(prefix) {
		ids = append(ids, readID(k[len(k)-8:]))
	}
	slices.Sort(ids)
	records := make([]*job.Record, 0, len(ids))
	for _, id := range ids {
		rec, err := r.Job(id)
		if err != nil {
			return nil, err
		}
		if rec == nil {
			return nil, fmt.Errorf("job %d is indexed but not stored", id)
		}
		records = append(records, rec)
	}
	return records, nil
}

// History returns the events that are kept of a job, oldest first, and how many were dropped in between.
func (r *Reader) History(id job.ID) ([]job.Event, int64, error) {
	var events []job.Event
	prefix := jobKey(id)
	for _, v := range r.bucket(bucketHistory).prefixed(prefix) {
		e, err := journal.DecodeRecord[job.Event](v)
		if err != nil {
			return nil, 0, fmt.Errorf("history of job %d: %w", id, err)
		}
		events = append(events, e)
	}
	dropped, err := counter(r.bucket(bucketDropped).get(prefix))
	return events, dropped, err
}

// EventsAfter returns events whose Raft index is above after, in the order of the log. Once it has limit events, it
// stops at the end of the current index. So the index of the last event is a cursor for the next call. Events of
// removed jobs, and those dropped from a long history, are missing.
func (r *Reader) EventsAfter(after uint64, limit int) ([]job.Event, error) {
	var events []job.Event
	history := r.bucket(bucketHistory)
	if after++; after == 0 {
		return nil, nil
	}
	for k := range r.bucket(bucketWatch).walk(search{from: appendUint64(nil, after)}) {
		if len(k) != 24 {
			return nil, fmt.Errorf("the watch index holds a key of %d bytes, not 24", len(k))
		}
		if n := len(events); n >= limit && n > 0 && events[n-1].Index != binary.BigEndian.Uint64(k) {
			break
		}
		e, err := journal.DecodeRecord[job.Event](history.get(k[8:]))
		if err != nil {
			return nil, fmt.Errorf("event of job %d: %w", readID(k[8:]), err)
		}
		events = append(events, e)
	}
	return events, nil
}

// Catalogs returns all catalogs, by name.
func (r *Reader) Catalogs() ([]*catalog.Catalog, error) {
	return readAll[*catalog.Catalog](r.bucket(bucketCatalogs))
}

// Backends returns all backends, by id.
func (r *Reader) Backends() ([]*job.Backend, error) {
	return readAll[*job.Backend](r.bucket(bucketBackends))
}

// Members returns all members, by node id.
func (r *Reader) Members() ([]*job.Member, error) {
	return readAll[*job.Member](r.bucket(bucketMembers))
}

// Tokens returns all access tokens, by name.
func (r *Reader) Tokens() ([]*job.Token, error) {
	return readAll[*job.Token](r.bucket(bucketTokens))
}

// Observed returns what was seen of the tables' applications.
func (r *Reader) Observed() (usage.Tables, error) {
	return readAll[*usage.Table](r.bucket(bucketObserved))
}

// Rules returns all rules of upkeep, by pattern.
func (r *Reader) Rules() ([]*rule.Rule, error) {
	return readAll[*rule.Rule](r.bucket(bucketRules))
}

// Settings returns for each setting, by name, the change that set it.
func (r *Reader) Settings() ([]job.SettingChange, error) {
	return readAll[job.SettingChange](r.bucket(bucketSettings))
}

func readAll[T any](b *bucket) ([]T, error) {
	var all []T
	for k, v := range b.all() {
		one, err := journal.DecodeRecord[T](v)
		if err != nil {
			return all, fmt.Errorf("%q: %w", k, err)
		}
		all = append(all, one)
	}
	return all, nil
}

// Entry is one line of a history.
type Entry[T any] struct {
	Index  uint64 // of the command in the Raft log
	Change T
}

// SettingsHistory returns up to limit changes, newest first, of one setting or, if
// name is empty, of all.
func (r *Reader) SettingsHistory(name string, limit int) ([]Entry[job.SettingChange], error) {
	return newest(r, bucketSettingsHistory, limit, func(c job.SettingChange) bool { return name == "" || name == c.Name })
}

// RulesHistory returns up to limit changes, newest first, of one rule or, if the pattern is empty, of all.
func (r *Reader) RulesHistory(tables string, limit int) ([]Entry[job.RuleChange], error) {
	return newest(r, bucketRulesHistory, limit, func(c job.RuleChange) bool { return tables == "" || tables == c.Tables })
}

func newest[T any](r *Reader, bucket, limit int, wanted func(T) bool) ([]Entry[T], error) {
	var entries []Entry[T]
	for k, v := range r.bucket(bucket).walk(search{from: appendUint64(nil, math.MaxUint64), down: true}) {
		if len(entries) >= limit {
			break
		}
		change, err := journal.DecodeRecord[T](v)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", bucketNames[bucket], err)
		}
		if wanted(change) {
			entries = append(entries, Entry[T]{Index: binary.BigEndian.Uint64(k), Change: change})
		}
	}
	return entries, nil
}

func counter(v []byte) (int64, error) {
	switch len(v) {
	case 0:
		return 0, nil
	case 8:
		return int64(binary.BigEndian.Uint64(v)), nil
	}
	return 0, fmt.Errorf("a counter in the state file is %d bytes long, not 8", len(v))
}
