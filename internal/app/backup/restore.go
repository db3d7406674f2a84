// Package backup makes snapshot files from a running master. It also restores a stopped master's data directory, from
// such a file or from its own disk. See docs/runbooks/restore.md.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/state/format1"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Options say which data directory is made anew, and how its cluster goes on.
type Options struct {
	DataDir string
	NodeID  string
	// Address is the host:port under which other members will reach the node's Raft port.
	Address string
	// ClusterID is the cluster that the data must be of; 0 for any.
	ClusterID int32
	// Incarnation is the one that begins; 0 means the next after the highest that is found.
	Incarnation int64
	// After is an incarnation that is known to have been, besides those in the data.
	After int64
	// Confirm is shown what will happen before anything is changed. Its error is the operation's.
	Confirm func(Plan) error
	Logger  *slog.Logger
}

// Plan is what will happen to a data directory, and afterwards what has.
type Plan struct {
	// Already says that an earlier run had done all of it, and nothing was changed now.
	Already bool   `json:"already_done"`
	DataDir string `json:"data_dir"`
	// KeptIn is the directory that takes the former content; empty where there is none.
	KeptIn     string `json:"former_content,omitempty"`
	NodeID     string `json:"node_id"`
	InstanceID string `json:"instance_id"`
	Address    string `json:"raft_address"`
	ClusterID  int32  `json:"cluster_id"`
	// OldIncarnation is the data's; Incarnation begins.
	OldIncarnation int64  `json:"data_incarnation"`
	Incarnation    int64  `json:"incarnation"`
	RaftIndex      uint64 `json:"raft_index"` // of the newest entry in the data
	RaftTerm       uint64 `json:"raft_term"`
	OpenJobs       int    `json:"open_jobs"`
	// Unsettled are the open jobs that are PENDING or RUNNING: they will be UNKNOWN.
	Unsettled int      `json:"unsettled_jobs"`
	Cause     string   `json:"-"` // where the data comes from
	Members   []string `json:"-"` // the node ids that the data knows
}

// Restore makes a data directory from a snapshot file. The node becomes a cluster of one that goes on where the
// snapshot ends. It has a new instance id and owes a Quarantine. If replace is set, it may replace content of the same
// node and cluster, which is kept in a directory inside.
//
// Whenever it ends, the directory's former content counts or the new one. Run again it changes nothing.
func Restore(ctx context.Context, o Options, path string, replace bool) (Plan, error) {
	f, err := open(path)
	if err != nil {
		return Plan{}, err
	}
	defer f.Close() // it was only read
	if _, err := os.Stat(o.DataDir); errors.Is(err, fs.ErrNotExist) {
		if err := datadir.Make(o.DataDir); err != nil {
			return Plan{}, err
		}
	}
	return o.renew(f.cause(), replace, func(dir string) error { return f.unpack(ctx, dir) })
}

// Stage is Restore for a running node that holds the directory's lock and belongs to no cluster. The files that the node
// has open stay where they are; its next start puts the new content in their place.
func Stage(ctx context.Context, o Options, path string) (Plan, error) {
	f, err := open(path)
	if err != nil {
		return Plan{}, err
	}
	defer f.Close() // it was only read
	p, err := o.make(datadir.Identity{}, f.cause(), func(dir string) error { return f.unpack(ctx, dir) })
	if err == nil {
		return p, nil
	}
	// A commit that failed halfway goes too: it would replace whatever cluster the node has at its next start.
	left, _ := fs.Glob(os.DirFS(o.DataDir), newPrefix+"*") // the pattern is valid
	for _, name := range append(left, unfinishedDir) {
		err = errors.Join(err, os.RemoveAll(filepath.Join(o.DataDir, name)))
	}
	return p, err
}

func (f *file) cause() string {
	return fmt.Sprintf("restored from the snapshot that node %.100q made at %s, sha256 %x", f.NodeID, f.CreatedAt, f.sum[:8])
}

// Recover restores a node from its own disk when its cluster has lost its quorum for good. Everything in this node's
// log counts, even if it was never committed. What only other members had is lost.
func Recover(ctx context.Context, o Options) (Plan, error) {
	if _, err := os.Stat(o.DataDir); errors.Is(err, fs.ErrNotExist) {
		return Plan{}, fmt.Errorf("there is no data directory %s; name a member's own, or restore a snapshot", o.DataDir)
	}
	return o.renew("", true, func(dir string) error {
		if err := o.ownState(ctx, dir); err != nil {
			return fmt.Errorf("cannot recover %s: %w; recover another member's directory, or restore a snapshot", o.DataDir, err)
		}
		return nil
	})
}

// renew replaces a data directory's content. build puts the new state into a directory; cause says where
// that comes from, and is empty for the directory's own.
func (o Options) renew(cause string, allowed bool, build func(dir string) error) (p Plan, err error) {
	lock, err := datadir.Lock(o.DataDir)
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := Settle(o.DataDir); err != nil {
		return p, err
	}
	old, err := o.look(cause == "")
	if err != nil {
		return p, err
	}
	if cause == "" {
		cause = fmt.Sprintf("recovered from the disk of node %s alone, after the quorum was lost", o.NodeID)
		if old.Pending != nil {
			cause = old.Pending.Cause // where the data came from has not changed
		}
	}
	if p, done := o.done(old, cause); done {
		return p, nil
	}
	if old.NodeID != "" && !allowed {
		return p, fmt.Errorf("the data directory %s belongs to node %q; with --replace its content is kept in a directory inside it and the snapshot takes its place",
			o.DataDir, o.NodeID)
	}
	p, err = o.make(old, cause, build)
	// Before the commit this takes the room back; after it, it does the move.
	return p, errors.Join(err, Settle(o.DataDir))
}

// make makes the new content, has it confirmed, and commits it.
func (o Options) make(old datadir.Identity, cause string, build func(dir string) error) (p Plan, err error) {
	dir := filepath.Join(o.DataDir, unfinishedDir)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return p, err
	}
	step("directory made")
	if err := build(dir); err != nil {
		return p, err
	}
	step("state built")
	if err := o.plant(dir, old.ClusterID); err != nil {
		return p, err
	}
	step("log begun")
	if p, err = o.describe(dir); err != nil {
		return p, err
	}
	if p.Incarnation, err = o.next(max(old.Incarnation, p.OldIncarnation, o.After)); err != nil {
		return p, err
	}
	p.InstanceID, p.Cause = datadir.NewInstanceID(), cause
	moment := stamp(o.DataDir)
	if old.NodeID != "" {
		p.KeptIn = filepath.Join(o.DataDir, replacedPrefix+moment)
	}
	if err := o.Confirm(p); err != nil {
		return p, err
	}
	err = datadir.Write(dir, datadir.Identity{
		NodeID: o.NodeID, InstanceID: p.InstanceID, Pending: &datadir.Quarantine{Incarnation: p.Incarnation, Cause: cause},
		Standing: members.Standing{ClusterID: p.ClusterID, Incarnation: p.Incarnation, Instances: map[string]string{o.NodeID: p.InstanceID}},
	})
	if err != nil {
		return p, err
	}
	return p, commit(o.DataDir, moment)
}

// look returns whose content a directory has, with its cluster and the highest incarnation found. It returns zero for
// an empty directory. It refuses another node's content, and a damaged state if the state is needed.
func (o Options) look(needed bool) (datadir.Identity, error) {
	id, err := datadir.Read(o.DataDir)
	if errors.Is(err, fs.ErrNotExist) {
		return id, o.mustBeEmpty()
	}
	if err == nil {
		err = id.CheckOwner(o.DataDir, o.NodeID)
	}
	if err != nil {
		return id, err
	}
	h, err := readHeader(o.DataDir)
	switch {
	case errors.Is(err, bolterrors.ErrTimeout): // somebody uses it without the directory's lock
		return id, err
	case errors.Is(err, fs.ErrNotExist):
	case err != nil && (needed || id.ClusterID == 0):
		return id, fmt.Errorf("nothing was changed: %w", err)
	case err != nil:
		// A damaged state is what backups are for; the identity knows of which cluster it is.
		o.Logger.Warn("the state in the data directory cannot be read", "error", err)
	case h.ClusterID != 0:
		id.ClusterID, id.Incarnation = h.ClusterID, max(id.Incarnation, h.Incarnation)
	}
	return id, nil
}

// readHeader describes the state in a directory. One of format 1 is left as it is.
func readHeader(dir string) (h store.Header, err error) {
	if c, old := format1.Cluster(datadir.Files(dir).State); old {
		return store.Header{ClusterID: c.ClusterID, Incarnation: c.Incarnation}, nil
	}
	err = readState(dir, func(r *store.Reader) (err error) { h, err = r.Header(); return err })
	return h, err
}

func (o Options) mustBeEmpty() error {
	entries, err := os.ReadDir(o.DataDir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if name := e.Name(); name != datadir.LockFile && name != "lost+found" && !strings.HasPrefix(name, replacedPrefix) {
			return fmt.Errorf("the data directory %s has %s but no %s, so that nobody can tell whose it is; name an empty directory, or move its content away",
				o.DataDir, name, datadir.IdentityFile)
		}
	}
	return nil
}

// done tells what an earlier run has made, where that is whole and all that is asked for.
func (o Options) done(id datadir.Identity, cause string) (p Plan, done bool) {
	owed := id.Pending
	if owed == nil || owed.Cause != cause || o.Incarnation != 0 && o.Incarnation != owed.Incarnation {
		return p, false
	}
	if _, old := format1.Cluster(datadir.Files(o.DataDir).State); old {
		return p, false
	}
	p, err := o.describe(o.DataDir)
	p.Already, p.InstanceID, p.Incarnation = true, id.InstanceID, owed.Incarnation
	return p, err == nil && p.Address == o.Address && (o.ClusterID == 0 || o.ClusterID == p.ClusterID)
}

// ownState copies the node's state to a directory, and brings the copy to the end of the node's log. A state
// that is missing is made anew from the newest snapshot and the log.
func (o Options) ownState(ctx context.Context, dir string) error {
	own, path := datadir.Files(o.DataDir), filepath.Join(dir, datadir.StateFile)
	old, err := format1.Detect(own, lockWait)
	if old {
		converted := format1.Files{State: path, Raft: filepath.Join(dir, "converted")}
		defer func() { _ = os.RemoveAll(converted.Raft) }() // else it goes with the directory
		err = format1.ConvertFolder(ctx, own, converted, step)
		own = converted
	} else if err == nil {
		if err = copyFile(ctx, own.State, path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	step("state copied")
	m, err := fsm.Open(fsm.Config{Path: path, Logger: o.Logger, Fatal: func(error) {}}) // Err says it too
	if err != nil {
		return err
	}
	err = raftnode.ReadDisk(own.Raft, func(log raft.LogStore, snapshots raft.SnapshotStore) error {
		if err := m.Prepare(log, snapshots); err != nil {
			return err
		}
		return replay(ctx, m, log, snapshots)
	})
	return errors.Join(err, m.Close())
}

// replay applies all entries that a log has behind the state, committed or not: that they were committed
// cannot be excluded.
func replay(ctx context.Context, m *fsm.Machine, log raft.LogStore, snapshots raft.SnapshotStore) error {
	at := m.Applied()
	list, err := snapshots.List()
	if err != nil {
		return err
	}
	if len(list) > 0 && list[0].Index > at.Index { // it ends with entries that are no commands
		at = job.Position{Index: list[0].Index, Term: list[0].Term}
	}
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	var batch []*raft.Log
	for index := at.Index + 1; index <= last; index++ {
		var entry raft.Log
		if err := errors.Join(context.Cause(ctx), log.GetLog(index, &entry)); err != nil {
			return fmt.Errorf("entry %d of the log cannot be read: %w", index, err)
		}
		if entry.Term < at.Term {
			break // the rest is older than the snapshot, which came from a leader: it was never committed
		}
		at.Term = entry.Term
		if batch = append(batch, &entry); len(batch) == 1000 {
			m.ApplyBatch(batch)
			batch = nil
		}
	}
	m.ApplyBatch(batch)
	return m.Err() // also of an earlier batch
}

// plant checks the state in a directory, and begins a log of this node alone behind it.
func (o Options) plant(dir string, cluster int32) error {
	return readState(dir, func(r *store.Reader) error {
		h, err := check(r)
		if err != nil {
			return err
		}
		if want := o.ClusterID; want != 0 && want != h.ClusterID {
			return fmt.Errorf("the data is of cluster %d, expected is cluster %d; nothing was changed", h.ClusterID, want)
		}
		if cluster != 0 && cluster != h.ClusterID {
			return fmt.Errorf("the data directory %s belongs to cluster %d, the snapshot to cluster %d; correct the directory or the file, or move the directory's content away",
				o.DataDir, cluster, h.ClusterID)
		}
		self := raftnode.Server{ID: o.NodeID, Address: o.Address, Voter: true}
		return raftnode.Plant(filepath.Join(dir, datadir.RaftDir), self, h.Applied.Index, h.Applied.Term, r.WriteSnapshot)
	})
}

// check holds a state to what a cluster needs to go on from it.
func check(r *store.Reader) (store.Header, error) {
	// The check makes much garbage and keeps little, so the collector would run all the time. Only offline commands get here.
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	if err := r.CheckInParts(runtime.GOMAXPROCS(0), inParallel); err != nil {
		return store.Header{}, fmt.Errorf("the state does not hold together: %w", err)
	}
	h, err := r.Header()
	if err == nil && h.ClusterID == 0 {
		err = errors.New("it is the state of a master before any cluster was formed: there is nothing to go on from")
	}
	return h, err
}

func inParallel(parts []func()) {
	var running sync.WaitGroup
	for _, part := range parts {
		running.Go(part)
	}
	running.Wait()
}

// describe tells what a directory holds.
func (o Options) describe(dir string) (Plan, error) {
	p := Plan{DataDir: o.DataDir, NodeID: o.NodeID}
	err := readState(dir, func(r *store.Reader) error {
		h, err := r.Header()
		if err != nil {
			return err
		}
		p.ClusterID, p.OldIncarnation, p.RaftIndex, p.RaftTerm = h.ClusterID, h.Incarnation, h.Applied.Index, h.Applied.Term
		registered, err := r.Members()
		if err != nil {
			return err
		}
		for _, m := range registered {
			p.Members = append(p.Members, m.NodeID)
		}
		jobs, err := r.LiveJobs()
		for _, j := range jobs {
			if j.Open() {
				p.OpenJobs++
			}
			if !j.State.Terminal() {
				p.Unsettled++
			}
		}
		return err
	})
	if err != nil {
		return p, err
	}
	err = raftnode.ReadDisk(filepath.Join(dir, datadir.RaftDir), func(_ raft.LogStore, snapshots raft.SnapshotStore) error {
		list, err := snapshots.List()
		if err == nil && len(list) == 0 {
			err = errors.New("the log has lost the snapshot that it begins with")
		}
		if err == nil {
			p.Address = string(list[0].Configuration.Servers[0].Address)
		}
		return err
	})
	return p, err
}

// maxIncarnationJump keeps a mistyped incarnation from using up the job ids.
const maxIncarnationJump = 1000

// next is the incarnation that is to begin after the highest that is known.
func (o Options) next(highest int64) (int64, error) {
	switch {
	case o.Incarnation == 0:
		return highest + 1, nil
	case o.Incarnation <= highest:
		return 0, fmt.Errorf("incarnation %d has been: the data knows of %d; leave it out or name a higher one", o.Incarnation, highest)
	case o.Incarnation > highest+maxIncarnationJump:
		return 0, fmt.Errorf("incarnation %d is too far from %d, which the data knows of; at most %d are skipped", o.Incarnation, highest, maxIncarnationJump)
	}
	return o.Incarnation, nil
}

// readState shows f the state in a directory.
func readState(dir string, f func(*store.Reader) error) error {
	path := filepath.Join(dir, datadir.StateFile)
	if _, err := os.Stat(path); err != nil {
		return err // opening would make it
	}
	s, err := store.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(s.Read(f), s.Close())
}

// copyFile copies a file to one that must not be there.
func copyFile(ctx context.Context, from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() // it was only read
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, reader{ctx, in})
	return errors.Join(err, out.Close())
}
