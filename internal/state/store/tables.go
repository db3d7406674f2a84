package store

import (
	"context"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// indexesTables reports whether the tables with jobs have an index. Builds from before the inventory do not know its bucket.
func (r *Reader) indexesTables() (bool, error) {
	cluster, err := r.Cluster()
	return cluster.Level >= inventory.Level, err
}

// putCluster writes the cluster's record, and builds the index of the tables with jobs if the new feature level begins it.
func (t *Tx) putCluster(c *job.Cluster) {
	wasIndexed, err := t.indexesTables()
	t.Fail(err)
	if !wasIndexed && c.Level >= inventory.Level {
		var keys [][]byte
		t.Fail(t.EachTableWithJobs(context.Background(), func(stored *job.TableRecord) error {
			keys = append(keys, tableRecordKey(job.TableKey{Store: stored.Store, Locator: stored.Locator}))
			return nil
		}))
		for _, key := range keys {
			t.put(bucketTablesWithJobs, key, nil)
		}
	}
	t.putRecord(bucketMeta, metaCluster, c.ClusterID, c)
}

func (t *Tx) putTables(changes []job.TableChange) {
	if len(changes) == 0 {
		return
	}
	indexed, err := t.indexesTables()
	t.Fail(err)
	for _, c := range changes {
		key := tableRecordKey(c.Table)
		putEntry(t, bucketTables, key, c.Table.Locator, c.New)
		belongs := indexed && c.New != nil && c.New.HasJobs()
		listed := t.bucket(bucketTablesWithJobs).get(key) != nil
		switch {
		case belongs && !listed:
			t.put(bucketTablesWithJobs, key, nil)
		case listed && !belongs:
			t.delete(bucketTablesWithJobs, key)
		}
	}
}

// TableRecords returns what is known of all tables.
func (r *Reader) TableRecords() ([]*job.TableRecord, error) {
	return readAll[*job.TableRecord](r.bucket(bucketTables))
}

// TableRecordsAfter returns up to limit of them, from behind one table on. The zero key is before all.
func (r *Reader) TableRecordsAfter(after job.TableKey, limit int) (page []*job.TableRecord, _ error) {
	for k, v := range r.bucket(bucketTables).walk(search{from: tableRecordKey(after), strict: true}) {
		stored, err := journal.DecodeRecord[*job.TableRecord](v)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", k, err)
		}
		if page = append(page, stored); len(page) == limit {
			break
		}
	}
	return page, nil
}

// EachTableWithJobs calls f with each record that [job.TableRecord.HasJobs], until that fails. With the index, the cost
// does not depend on the number of other tables.
func (r *Reader) EachTableWithJobs(ctx context.Context, f func(*job.TableRecord) error) error {
	indexed, err := r.indexesTables()
	if err != nil {
		return err
	}
	candidates := bucketTables
	if indexed {
		candidates = bucketTablesWithJobs
	}
	for k := range r.bucket(candidates).all() {
		if err := ctx.Err(); err != nil {
			return err
		}
		stored, err := journal.DecodeRecord[*job.TableRecord](r.bucket(bucketTables).get(k))
		if err != nil {
			return fmt.Errorf("%q: %w", k, err)
		}
		if !stored.HasJobs() {
			continue
		}
		if err := f(stored); err != nil {
			return err
		}
	}
	return nil
}

// TableRecord returns what the journal keeps of a table, or nil.
func (r *Reader) TableRecord(t job.TableKey) (*job.TableRecord, error) {
	v := r.bucket(bucketTables).get(tableRecordKey(t))
	if v == nil {
		return nil, nil
	}
	return journal.DecodeRecord[*job.TableRecord](v)
}

// tables decodes the records of tables, and holds the index of those with jobs to them.
func (c *checkup) tables() {
	indexed, err := c.r.indexesTables()
	if err != nil {
		c.fault("%w", err)
	}
	for k, v := range c.r.bucket(bucketTables).all() {
		stored, err := journal.DecodeRecord[*job.TableRecord](v)
		if err != nil {
			c.fault("care: %q: %w", k, err)
			continue
		}
		if indexed && stored.HasJobs() && c.lacks(bucketTablesWithJobs, k, nil) {
			c.fault("the table %s has jobs, and is not indexed so", stored.Locator)
		}
	}
}
