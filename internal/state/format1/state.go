package format1

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Buckets and keys are the same in both formats. These hold records; the others are copied.
var recordBuckets = []string{"jobs", "history", "catalogs", "backends", "members", "tokens", "settings", "settings_history"}

const (
	format1Batch    = 8 << 20 // bytes in one transaction of a conversion
	format1Settings = 22      // of a formation
)

// viewBolt reads a file of bbolt without changing it. wait bounds the wait for its lock.
func viewBolt(path string, wait time.Duration, read func(*bbolt.Tx) error) (err error) {
	// On a damaged file bbolt panics, or reads beyond the end.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if fault := recover(); fault != nil {
			err = &journal.CorruptError{What: path, Err: fmt.Errorf("%v", fault)}
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: wait})
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) {
		return &journal.CorruptError{What: path, Err: err}
	}
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", path, err)
	}
	defer db.Close() // it was only read
	return db.View(read)
}

func storedValue(tx *bbolt.Tx, bucket string, key []byte) []byte {
	if b := tx.Bucket([]byte(bucket)); b != nil {
		return b.Get(key)
	}
	return nil
}

func storedCluster(tx *bbolt.Tx) []byte { return storedValue(tx, "meta", []byte("cluster")) }

func decodeRecord[T any](data []byte) (record T, err error) {
	var decoded any
	if isRecord(data) {
		decoded, err = decode("a record", data, recordKinds)
	}
	record, ok := decoded.(T)
	if !ok && err == nil {
		err = &journal.CorruptError{What: "a record", Err: errors.New("it is missing, or of another kind")}
	}
	return record, err
}

// Cluster returns the cluster of a state file, if that has format 1.
func Cluster(path string) (c job.Cluster, ok bool) {
	err := viewBolt(path, time.Second, func(tx *bbolt.Tx) (err error) {
		c, err = decodeRecord[job.Cluster](storedCluster(tx))
		return err
	})
	return c, err == nil
}

// TodaysDescription respells the description in a snapshot file, whose time format 1 wrote as a number.
func TodaysDescription(text []byte) []byte {
	var fields map[string]json.RawMessage
	var at int64
	if json.Unmarshal(text, &fields) != nil || json.Unmarshal(fields["created_at_ms"], &at) != nil {
		return text
	}
	fields["created_at_ms"], _ = json.Marshal(times.Millis(at))
	text, _ = json.Marshal(fields) // a time that has no text becomes null
	return text
}

// ConvertState converts a temporary copy of a state file in its place, if it has format 1.
func ConvertState(ctx context.Context, path string) error {
	if _, old := Cluster(path); !old {
		return nil
	}
	converted := path + ".converted"
	defer func() { _ = os.Remove(converted) }() // it is there only after a failure
	if err := convertState(ctx, path, converted); err != nil {
		return err
	}
	return os.Rename(converted, path)
}

// convertState writes a new state file that release 0.1.0 refuses. If from is empty, so is the state.
func convertState(ctx context.Context, from, to string) (err error) {
	empty, err := store.Open(to)
	if err != nil {
		return err
	}
	if err := empty.Close(); err != nil {
		return err
	}
	db, err := bbolt.Open(to, 0o600, &bbolt.Options{NoSync: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	w := &writer{db: db}
	defer func() { err = errors.Join(err, w.commit(), db.Sync(), db.Close()) }()
	if err := w.put(store.BarrierBucket, []byte("from format"), []byte{1}); err != nil || from == "" {
		return err
	}
	return viewBolt(from, time.Second, func(tx *bbolt.Tx) error {
		err := tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(key, value []byte) error {
				value, err := convertValue(tx, string(name), key, value)
				if err != nil {
					return fmt.Errorf("key %x of bucket %s: %w", key, name, err)
				}
				return errors.Join(context.Cause(ctx), w.put(string(name), key, value))
			})
		})
		if err != nil || !isRecord(storedCluster(tx)) {
			return err
		}
		return w.addSettings(tx)
	})
}

func convertValue(tx *bbolt.Tx, bucket string, key, value []byte) ([]byte, error) {
	inRecords := slices.Contains(recordBuckets, bucket) || bucket == "meta" && string(key) == "cluster"
	if !inRecords || !isRecord(storedCluster(tx)) {
		return value, nil
	}
	record, err := decodeRecord[any](value)
	if r, ok := record.(job.Record); ok {
		record, err = todaysJob(r, func() (job.Event, error) {
			return decodeRecord[job.Event](storedValue(tx, "history", binary.BigEndian.AppendUint64(bytes.Clone(key), 1)))
		})
	}
	if err != nil {
		return nil, err
	}
	return journal.EncodeRecord(record)
}

// writer fills a state file in transactions of bounded size.
type writer struct {
	db   *bbolt.DB
	tx   *bbolt.Tx
	size int
}

func (w *writer) put(bucket string, key, value []byte) (err error) {
	if w.tx == nil {
		if w.tx, err = w.db.Begin(true); err != nil {
			return err
		}
	}
	b, err := w.tx.CreateBucketIfNotExists([]byte(bucket))
	if err != nil {
		return err
	}
	b.FillPercent = 0.9 // keys come in order
	if err := b.Put(key, append([]byte{}, value...)); err != nil {
		return err
	}
	if w.size += len(key) + len(value); w.size < format1Batch {
		return nil
	}
	return w.commit()
}

func (w *writer) commit() error {
	tx := w.tx
	if w.tx, w.size = nil, 0; tx == nil {
		return nil
	}
	return tx.Commit()
}

// addSettings makes the settings and their history those of a formation that had addedSettings too.
func (w *writer) addSettings(old *bbolt.Tx) error {
	cluster, err := decodeRecord[job.Cluster](storedCluster(old))
	if err := errors.Join(err, w.commit()); err != nil {
		return err
	}
	return w.db.Update(func(tx *bbolt.Tx) error {
		added := map[string][]byte{}
		for _, v := range addedSettings {
			value, err := journal.EncodeRecord(job.SettingChange{Name: v.Name, New: v.Value, At: cluster.FormedAt, Actor: job.ActorSystem})
			if err := errors.Join(err, tx.Bucket([]byte("settings")).Put([]byte(v.Name), value)); err != nil {
				return err
			}
			added[v.Name] = value
		}
		return addToFormation(tx, added)
	})
}

// addToFormation puts changes among the formation's, with which the history begins. They are sorted by name and keyed by
// Raft index and position. The history is bounded, so it may have lost the first of them, or all.
func addToFormation(tx *bbolt.Tx, formation map[string][]byte) error {
	history := tx.Bucket([]byte("settings_history"))
	var keys [][]byte
	later := 0
	err := history.ForEach(func(key, value []byte) error {
		change, err := journal.DecodeRecord[job.SettingChange](value)
		if change.Old != "" { // no setting of format 1 can be empty
			later++
		} else {
			keys, formation[change.Name] = append(keys, bytes.Clone(key)), bytes.Clone(value)
		}
		return err
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	for _, key := range keys {
		err = errors.Join(err, history.Delete(key))
	}
	names := slices.Sorted(maps.Keys(formation))
	names = names[len(names)-min(len(names), store.MaxHistory-later):]
	for i, name := range names {
		position := format1Settings + len(addedSettings) - len(names) + i
		err = errors.Join(err, history.Put(binary.BigEndian.AppendUint64(bytes.Clone(keys[0][:8]), uint64(position)), formation[name]))
	}
	count := binary.BigEndian.AppendUint64(nil, uint64(later+len(names)))
	return errors.Join(err, tx.Bucket([]byte("meta")).Put([]byte("settings_history_count"), count))
}
