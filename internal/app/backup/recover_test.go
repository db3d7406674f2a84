package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/state/store"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

const lostTail = 3 // entries in the log of lostMember that its state does not have

// lostMember makes the directory of m1, one of three members: a state, its snapshot, and a log. The last entries of the
// log were never applied, since nobody knows whether they are committed. want is the state with them.
func lostMember(t *testing.T) (dir string, id datadir.Identity, sum, want job.Hash, end job.Position) {
	t.Helper()
	dir = t.TempDir()
	id, err := datadir.Open(dir, "m1")
	if err != nil {
		t.Fatal(err)
	}
	id.Standing = members.Standing{ClusterID: testCluster, Incarnation: 1, Instances: map[string]string{"m1": id.InstanceID, "m2": "i2", "m3": "i3"}}
	if err := datadir.Write(dir, id); err != nil {
		t.Fatal(err)
	}
	a := newState(t, stateIn(dir), testCluster, 5)
	at := a.machine.Applied()
	if sum, err = a.machine.Hash(); err != nil {
		t.Fatal(err)
	}
	a.close()
	plant(t, dir, at)
	entries := a.entries(a.admissions(lostTail)...)
	end = job.Position{Index: at.Index + lostTail + 1, Term: testTerm + 1}
	// The last is one of Raft's own, which no state shows.
	appendLog(t, dir, append(entries, &raft.Log{Index: end.Index, Term: end.Term, Type: raft.LogNoop})...)
	ahead := openState(t, copyState(t, dir))
	ahead.machine.ApplyBatch(entries)
	if want, err = ahead.machine.Hash(); err != nil {
		t.Fatal(err)
	}
	ahead.close()
	return dir, id, sum, want, end
}

// plant begins the log of a directory with a snapshot of its state.
func plant(t *testing.T, dir string, at job.Position) {
	t.Helper()
	err := readState(dir, func(r *store.Reader) error {
		self := raftnode.Server{ID: "m1", Address: "h1:9010", Voter: true}
		return raftnode.Plant(filepath.Join(dir, datadir.RaftDir), self, at.Index, at.Term, r.WriteSnapshot)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func appendLog(t *testing.T, dir string, entries ...*raft.Log) {
	t.Helper()
	log := openLog(t, dir)
	if err := errors.Join(log.StoreLogs(entries), log.Close()); err != nil {
		t.Fatal(err)
	}
}

func openLog(t *testing.T, dir string) *raftboltdb.BoltStore {
	t.Helper()
	log, err := raftboltdb.NewBoltStore(filepath.Join(dir, datadir.RaftDir, "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	return log
}

func copyState(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), datadir.StateFile)
	if err := copyFile(t.Context(), stateIn(dir), path); err != nil {
		t.Fatal(err)
	}
	return path
}

func recovered(t *testing.T, o Options) Plan {
	t.Helper()
	p, err := Recover(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// All that the disk has counts, the node leads alone, and what was there before is kept.
func TestARecoveredNodeGoesOn(t *testing.T) {
	dir, old, _, want, end := lostMember(t)
	kept := fingerprint(t, dir)
	var asked []Plan
	o := options(dir)
	o.ClusterID, o.Confirm = testCluster, func(p Plan) error { asked = append(asked, p); return nil }
	p := recovered(t, o)
	if len(asked) != 1 || asked[0].InstanceID != p.InstanceID {
		t.Errorf("asked was %+v", asked)
	}
	if p.OpenJobs != 5+lostTail || p.ClusterID != testCluster || p.RaftIndex != end.Index || p.RaftTerm != end.Term || p.Incarnation != 2 ||
		p.InstanceID == old.InstanceID || p.Already || strings.Join(p.Members, " ") != "m1 m2 m3" {
		t.Errorf("the result is %+v", p)
	}
	if got := fingerprint(t, p.KeptIn); got != kept {
		t.Errorf("kept is\n%s\nof\n%s", got, kept)
	}
	wantFiles(t, dir, datadir.LockFile, datadir.IdentityFile, datadir.RaftDir, filepath.Base(p.KeptIn), datadir.StateFile)
	if stateHash(t, dir) != want {
		t.Error("the recovered state is another")
	}
	id := wantOwed(t, dir, 2, o.Address)
	if !strings.HasPrefix(id.Pending.Cause, "recovered from the disk of node m1 alone") {
		t.Errorf("owed is %+v", id.Pending)
	}
	// The old member list must be gone from the log and the snapshots. Nodes that join and still see it could win an
	// election by it.
	err := raftnode.ReadDisk(filepath.Join(dir, datadir.RaftDir), func(log raft.LogStore, snapshots raft.SnapshotStore) error {
		last, err := log.LastIndex()
		list, listErr := snapshots.List()
		if last != 0 || len(list) != 1 || len(list[0].Configuration.Servers) != 1 {
			t.Errorf("the log ends at %d, the snapshots are %+v", last, list)
		}
		return errors.Join(err, listErr)
	})
	if err != nil {
		t.Error(err)
	}
	o.ClusterID = 8
	if _, err := Recover(t.Context(), o); err == nil || !strings.Contains(err.Error(), "expected is cluster 8") {
		t.Errorf("as another cluster's: %v", err)
	}
	o.ClusterID = testCluster
	// Run again, nothing is asked and nothing is done. It tells the same end, by which disks are compared.
	o.Confirm = no
	if again := recovered(t, o); !again.Already || again.Incarnation != 2 || again.InstanceID != id.InstanceID || again.RaftIndex != end.Index || again.RaftTerm != end.Term {
		t.Errorf("run again: %+v", again)
	}
	leadAlone(t, dir, end, id)
}

// A state that is missing or old is made anew. The log is read from the end of the newest snapshot, as Raft reads it.
// There may be a gap before that point, and entries of a deposed leader at the end.
func TestARecoveryGoesByTheNewestSnapshot(t *testing.T) {
	for name, harm := range map[string]func(t *testing.T, dir string){
		"missing": remove(datadir.StateFile),
		"old":     func(t *testing.T, dir string) { remove(datadir.StateFile)(t, dir); openState(t, stateIn(dir)).close() },
	} {
		t.Run(name, func(t *testing.T) {
			dir, _, _, _, end := lostMember(t)
			remove(datadir.RaftDir)(t, dir)
			a := openState(t, copyState(t, dir))
			a.index = end.Index + 10
			plant(t, dir, job.Position{Index: a.index, Term: end.Term})
			tail := a.entries(a.admissions(lostTail)...)
			for _, entry := range tail {
				entry.Term = end.Term
			}
			a.machine.ApplyBatch(tail)
			want, err := a.machine.Hash()
			if err != nil {
				t.Fatal(err)
			}
			appendLog(t, dir, &raft.Log{Index: 1, Term: 1, Type: raft.LogNoop})
			appendLog(t, dir, append(tail, a.entries(a.admissions(1)...)...)...) // the last in an earlier term
			harm(t, dir)
			if p := recovered(t, options(dir)); p.RaftIndex != tail[lostTail-1].Index || p.RaftTerm != end.Term || stateHash(t, dir) != want {
				t.Errorf("the result is %+v, want the end %+v", p, tail[lostTail-1])
			}
		})
	}
}

func TestRecoverRefuses(t *testing.T) {
	log := filepath.Join(datadir.RaftDir, "raft.db")
	for name, tc := range map[string]struct {
		prepare func(t *testing.T, dir string)
		change  func(*Options)
		says    string
	}{
		"a file":                  {change: func(o *Options) { o.DataDir = stateIn(o.DataDir) }, says: "not a directory"},
		"another node":            {change: func(o *Options) { o.NodeID = "m2" }, says: `belongs to node "m1", not to "m2"`},
		"an unexpected cluster":   {change: func(o *Options) { o.ClusterID = 8 }, says: "is of cluster 7, expected is cluster 8"},
		"not confirmed":           {change: func(o *Options) { o.Confirm = no }, says: errNo.Error()},
		"an incarnation that was": {change: func(o *Options) { o.Incarnation = 1 }, says: "incarnation 1 has been"},
		"without an identity":     {prepare: remove(datadir.IdentityFile), says: "but no node.json"},
		"without a log":           {prepare: remove(datadir.RaftDir), says: "there is no raft log"},
		"with a damaged state":    {prepare: damage(datadir.StateFile), says: "state.db is damaged"},
		"without a state or log": {prepare: func(t *testing.T, dir string) {
			remove(datadir.StateFile)(t, dir)
			remove(datadir.RaftDir)(t, dir)
		}, says: "recover another member's directory"},
		"with a damaged Raft log": {prepare: damage(log), says: "cannot open the Raft log"},
		"before any formation":    {prepare: unformed, says: "before any cluster was formed"},
		"with a log that lacks what the state has": {prepare: func(t *testing.T, dir string) {
			remove(datadir.RaftDir)(t, dir)
			plant(t, dir, job.Position{Index: 3, Term: testTerm})
		}, says: "the files are not of one node and time"},
		"with a hole in the log": {prepare: func(t *testing.T, dir string) {
			log := openLog(t, dir)
			last, err := log.LastIndex()
			if err = errors.Join(err, log.DeleteRange(last-2, last-2), log.Close()); err != nil {
				t.Fatal(err)
			}
		}, says: "of the log cannot be read"},
		"with what only a later build knows": {prepare: func(t *testing.T, dir string) {
			appendLog(t, dir, &raft.Log{Index: 100, Term: 9, Type: raft.LogCommand, Data: []byte("later")})
		}, says: "recover another member's directory"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, _, _, _, _ := lostMember(t)
			if tc.prepare != nil {
				tc.prepare(t, dir)
			}
			o := options(dir)
			if tc.change != nil {
				tc.change(&o)
			}
			before := fingerprint(t, dir)
			if _, err := Recover(t.Context(), o); err == nil || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("got %v, want %q", err, tc.says)
			}
			if after := fingerprint(t, dir); after != before {
				t.Errorf("the directory has changed:\n%s\nto\n%s", before, after)
			}
		})
	}
	absent := filepath.Join(t.TempDir(), "absent")
	if _, err := Recover(t.Context(), options(absent)); err == nil || !strings.Contains(err.Error(), "there is no data directory") {
		t.Errorf("no directory: %v", err)
	}
	if _, err := os.Stat(absent); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a directory was made: %v", err)
	}
}

func unformed(t *testing.T, dir string) {
	t.Helper()
	remove(datadir.StateFile)(t, dir)
	remove(datadir.RaftDir)(t, dir)
	openState(t, stateIn(dir)).close()
	if err := os.MkdirAll(filepath.Join(dir, datadir.RaftDir, "snapshots"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := openLog(t, dir).Close(); err != nil {
		t.Fatal(err)
	}
}

func TestARunningNodeIsNotRecovered(t *testing.T) {
	long.Test(t)
	t.Parallel()
	dir, _, _, _, _ := lostMember(t)
	lock, err := datadir.Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Recover(t.Context(), options(dir)); err == nil || !strings.Contains(err.Error(), "another process (pid ") {
		t.Errorf("locked: %v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	// The lock of the log alone is enough as well.
	log := openLog(t, dir)
	if _, err := Recover(t.Context(), options(dir)); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("the log is open: %v", err)
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Recover(ctx, options(dir)); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	wantFiles(t, dir, datadir.LockFile, datadir.IdentityFile, datadir.RaftDir, datadir.StateFile)
}

// Asked for another incarnation or address, a recovery is done once more. A restored directory stays that of
// its file.
func TestARecoveryIsDoneOnceMore(t *testing.T) {
	file, sum, at := saveFile(t, testCluster, 3)
	o := options(filepath.Join(t.TempDir(), "data"))
	first := restored(t, o, file, false)
	o.Address = "10.0.0.7:9010"
	if p := recovered(t, o); p.Already || p.Incarnation != 3 || p.InstanceID == first.InstanceID || p.KeptIn == "" {
		t.Errorf("at another address: %+v", p)
	}
	wantOwed(t, o.DataDir, 3, o.Address)
	o.Incarnation, o.Address = 5, "10.0.0.1:9010"
	if p := recovered(t, o); p.Already || p.Incarnation != 5 {
		t.Errorf("in another incarnation: %+v", p)
	}
	id := wantOwed(t, o.DataDir, 5, o.Address)
	if !strings.HasPrefix(id.Pending.Cause, "restored from the snapshot ") || stateHash(t, o.DataDir) != sum {
		t.Errorf("owed is %+v", id.Pending)
	}
	if p := restored(t, o, file, false); !p.Already || p.InstanceID != id.InstanceID {
		t.Errorf("restored again: %+v", p)
	}
	leadAlone(t, o.DataDir, at, id)
}
