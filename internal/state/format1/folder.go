package format1

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Files are the paths of a master's state file and Raft directory.
type Files struct{ State, Raft string }

func (f Files) log() string { return filepath.Join(f.Raft, "raft.db") }

// snapshots returns the files of Raft's snapshots.
func (f Files) snapshots() (paths []string) {
	dirs, _ := os.ReadDir(filepath.Join(f.Raft, "snapshots"))
	for _, dir := range dirs {
		if filepath.Ext(dir.Name()) != ".tmp" {
			paths = append(paths, filepath.Join(f.Raft, "snapshots", dir.Name(), "state.bin"))
		}
	}
	return paths
}

// Detect reports whether a master's data must be converted. Its error names a format that this build does not know.
// It writes nothing. Files that are missing, damaged, or locked for longer than wait are left to whoever opens them.
func Detect(f Files, wait time.Duration) (bool, error) {
	var p probe
	_ = viewBolt(f.State, wait, p.state)
	_ = viewBolt(f.log(), wait, p.log)
	for _, path := range f.snapshots() {
		p.snapshot(path)
	}
	return p.old && p.unknown == nil, p.unknown
}

type probe struct {
	old     bool
	formed  bool   // the state has a cluster
	applied uint64 // by the state
	unknown error
}

func (p *probe) refuse(err error) {
	if p.unknown == nil {
		p.unknown = err
	}
}

func (p *probe) state(tx *bbolt.Tx) error {
	p.refuse(store.CheckFormat(tx))
	if applied := storedValue(tx, "meta", []byte("applied")); len(applied) >= 8 {
		p.applied = binary.BigEndian.Uint64(applied)
	}
	cluster := storedCluster(tx)
	if p.formed, p.old = cluster != nil, isRecord(cluster); p.formed && !p.old {
		if _, err := journal.DecodeRecord[job.Cluster](cluster); errors.As(err, new(*journal.UnsupportedError)) {
			p.refuse(fmt.Errorf("the state file %s: %w", tx.DB().Path(), err))
		}
	}
	return nil
}

// log looks at the entries that the state has not applied.
func (p *probe) log(tx *bbolt.Tx) error {
	logs := tx.Bucket([]byte("logs"))
	if logs == nil {
		return nil
	}
	c := logs.Cursor()
	for key, value := c.Seek(binary.BigEndian.AppendUint64(nil, p.applied+1)); key != nil; key, value = c.Next() {
		var entry raft.Log
		if err := codec.NewDecoderBytes(value, &codec.MsgpackHandle{}).Decode(&entry); err != nil {
			return err
		}
		if entry.Type == raft.LogCommand {
			p.old = p.old || isCommand(entry.Data)
			p.refuse(journal.CheckFormat(fmt.Sprintf("entry %d of the Raft log %s", entry.Index, tx.DB().Path()), entry.Data))
		}
	}
	return nil
}

func (p *probe) snapshot(path string) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close() // it was only read
	if err := store.CheckSnapshotFormat(file); err != nil {
		p.refuse(fmt.Errorf("%s: %w", path, err))
	}
	// Without a state, and with no command behind it, only the snapshot's content tells its format.
	if !p.old && !p.formed {
		p.old = containsCluster(file)
	}
}

// containsCluster searches the pages of a snapshot, which bbolt could open only as a file of their own. In a page a
// value follows its key, and no name or text has the zero bytes of a record's head after an invalid UTF-8 sequence.
func containsCluster(pages io.Reader) bool {
	mark := []byte("cluster\xD1\x00\x01\x00\x05")
	window := make([]byte, 1<<20)
	for kept := 0; ; kept = copy(window, window[len(window)-len(mark):]) {
		n, err := io.ReadFull(pages, window[kept:])
		if found := bytes.Contains(window[:kept+n], mark); found || err != nil {
			return found
		}
	}
}

// RoomToConvert estimates the bytes that ConvertFolder writes. A snapshot is unpacked, converted and packed again.
func RoomToConvert(f Files) uint64 {
	size := func(path string) uint64 {
		info, err := os.Stat(path)
		if err != nil {
			return 0
		}
		return uint64(info.Size())
	}
	var snapshot uint64
	for _, path := range f.snapshots() {
		snapshot = max(snapshot, size(path))
	}
	return max(size(f.State), snapshot) + size(f.log())*3/2 + snapshot
}

// ConvertFolder writes a master's data of format 1 to new files, and leaves the old ones as they are. Every entry keeps
// its index and term, committed or not, so that the masters of a cluster still agree. done is told of each step.
func ConvertFolder(ctx context.Context, from, to Files, done func(step string)) error {
	if err := os.Mkdir(to.Raft, 0o700); err != nil {
		return err
	}
	if _, err := os.Stat(from.log()); err != nil {
		return fmt.Errorf("there is no Raft log: %w", err)
	}
	if err := convertSnapshot(ctx, from, to); err != nil {
		return fmt.Errorf("the newest snapshot in %s: %w", from.Raft, err)
	}
	done("snapshot converted")
	if err := convertLog(ctx, from.log(), to.log()); err != nil {
		return fmt.Errorf("the Raft log %s: %w", from.log(), err)
	}
	done("log converted")
	if info, err := os.Stat(from.State); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		from.State = ""
	}
	err := convertState(ctx, from.State, to.State)
	if errors.As(err, new(*journal.CorruptError)) {
		return fmt.Errorf("%w; move %s away and start again: the node rebuilds it from its Raft log and snapshots", err, from.State)
	}
	if err == nil {
		done("state converted")
	}
	return err
}

// convertLog rewrites the commands in a copy of the log, which also has the node's term and vote.
func convertLog(ctx context.Context, from, to string) (err error) {
	if err := viewBolt(from, time.Second, func(tx *bbolt.Tx) error { return tx.CopyFile(to, 0o600) }); err != nil {
		return err
	}
	log, err := raftboltdb.New(raftboltdb.Options{Path: to, NoSync: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Sync(), log.Close()) }()
	first, err := log.FirstIndex()
	last, other := log.LastIndex()
	if err := errors.Join(err, other); err != nil {
		return err
	}
	var batch []*raft.Log
	for index := first; index <= last; index++ {
		entry := new(raft.Log)
		err := log.GetLog(index, entry)
		if errors.Is(err, raft.ErrLogNotFound) { // a snapshot from the leader leaves a gap
			continue
		}
		if err == nil && entry.Type == raft.LogCommand && isCommand(entry.Data) {
			entry.Data, err = convertCommand(entry.Data)
			batch = append(batch, entry)
		}
		if err == nil && len(batch) == 1000 {
			batch, err = nil, errors.Join(context.Cause(ctx), log.StoreLogs(batch))
		}
		if err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
	}
	return log.StoreLogs(batch)
}

// convertSnapshot converts the newest snapshot; a master uses no other.
func convertSnapshot(ctx context.Context, from, to Files) error {
	if len(from.snapshots()) == 0 {
		return nil
	}
	old, err := raft.NewFileSnapshotStoreWithLogger(from.Raft, 1, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	list, err := old.List()
	if err != nil || len(list) == 0 {
		return err
	}
	meta, source, err := old.Open(list[0].ID)
	if err != nil { // A damaged one stays so. The master replaces it if its state is whole, and else says what to do.
		dir := filepath.Join("snapshots", list[0].ID)
		return os.CopyFS(filepath.Join(to.Raft, dir), os.DirFS(filepath.Join(from.Raft, dir)))
	}
	defer source.Close() // it was only read
	received, err := store.ReceiveWith(to.State, source, func(path string) error { return ConvertState(ctx, path) })
	if err != nil {
		return err
	}
	return errors.Join(writeRaftSnapshot(to.Raft, meta, received.Store), received.Discard())
}

func writeRaftSnapshot(dir string, meta *raft.SnapshotMeta, state *store.Store) error {
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 1, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	_, unused := raft.NewInmemTransport("") // it spells addresses for a field that nobody reads
	sink, err := snapshots.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, unused)
	if err != nil {
		return err
	}
	if err := state.Read(func(r *store.Reader) error { return r.WriteSnapshot(sink) }); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
