package backup

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/store"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// saveFile writes a snapshot file of a state with jobs and returns its name and the state's hash.
func saveFile(t *testing.T, cluster int32, jobs int) (path string, sum job.Hash, at job.Position) {
	t.Helper()
	a := newState(t, filepath.Join(t.TempDir(), datadir.StateFile), cluster, jobs)
	defer a.close()
	return saveState(t, a)
}

func saveState(t *testing.T, a *author) (path string, sum job.Hash, at job.Position) {
	t.Helper()
	e, err := a.machine.Export()
	if err != nil {
		t.Fatal(err)
	}
	defer e.Release()
	path = filepath.Join(t.TempDir(), "backup.lms")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(write(f, testDescription(), e), f.Close()); err != nil {
		t.Fatal(err)
	}
	if sum, err = a.machine.Hash(); err != nil {
		t.Fatal(err)
	}
	return path, sum, e.Header.Applied
}

func options(dir string) Options {
	return Options{
		DataDir: dir, NodeID: "m1", Address: "10.0.0.1:9010",
		Confirm: func(Plan) error { return nil }, Logger: slog.New(slog.DiscardHandler),
	}
}

var errNo = errors.New("the operator says no")

func no(Plan) error { return errNo }

func restored(t *testing.T, o Options, file string, replace bool) Plan {
	t.Helper()
	p, err := Restore(t.Context(), o, file, replace)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// oldDir is the data directory of m1 in a cluster: an identity, a state, and a log that nothing here reads.
func oldDir(t *testing.T, cluster int32, jobs int) (dir string, id datadir.Identity, sum job.Hash) {
	t.Helper()
	dir = t.TempDir()
	id, err := datadir.Open(dir, "m1")
	if err != nil {
		t.Fatal(err)
	}
	id.ClusterID, id.Incarnation = cluster, 1
	if err := datadir.Write(dir, id); err != nil {
		t.Fatal(err)
	}
	a := newState(t, stateIn(dir), cluster, jobs)
	if sum, err = a.machine.Hash(); err != nil {
		t.Fatal(err)
	}
	a.close()
	if err := os.Mkdir(filepath.Join(dir, datadir.RaftDir), 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, datadir.RaftDir, "log"), "old")
	return dir, id, sum
}

func stateHash(t *testing.T, dir string) (sum job.Hash) {
	t.Helper()
	err := readState(dir, func(r *store.Reader) (err error) { sum, err = r.Hash(); return err })
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// wantOwed holds a directory to the incarnation that it owes and the address that its log has.
func wantOwed(t *testing.T, dir string, incarnation int64, address string) datadir.Identity {
	t.Helper()
	id, err := datadir.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	if id.ClusterID != testCluster || id.Incarnation != incarnation || len(id.InstanceID) != 32 || len(id.Instances) != 1 || id.Instances["m1"] != id.InstanceID {
		t.Errorf("the identity is %+v", id)
	}
	if id.Pending == nil || id.Pending.Incarnation != incarnation {
		t.Fatalf("owed is %+v, want incarnation %d", id.Pending, incarnation)
	}
	if there, err := options(dir).describe(dir); err != nil || there.Address != address {
		t.Errorf("its address is %q, %v; want %q", there.Address, err, address)
	}
	return id
}

// A restored node leads alone, in a later term, behind the snapshot, and can journal the Quarantine
// that it owes.
func TestARestoredNodeGoesOn(t *testing.T) {
	file, sum, at := saveFile(t, testCluster, 20)
	o := options(filepath.Join(t.TempDir(), "new", "data"))
	var asked []Plan
	o.ClusterID, o.Confirm = testCluster, func(p Plan) error { asked = append(asked, p); return nil }
	p := restored(t, o, file, false)
	if len(asked) != 1 || asked[0].InstanceID != p.InstanceID {
		t.Errorf("asked was %+v", asked)
	}
	if p.Already || p.KeptIn != "" || p.OpenJobs != 20 || p.Unsettled != 20 || strings.Join(p.Members, " ") != "m1 m2 m3" ||
		p.ClusterID != testCluster || p.RaftIndex != at.Index || p.RaftTerm != at.Term || p.OldIncarnation != 1 || p.Incarnation != 2 {
		t.Errorf("the plan is %+v", p)
	}
	wantFiles(t, o.DataDir, datadir.LockFile, datadir.IdentityFile, datadir.RaftDir, datadir.StateFile)
	if stateHash(t, o.DataDir) != sum {
		t.Error("the restored state is another")
	}
	id := wantOwed(t, o.DataDir, 2, o.Address)
	if !strings.HasPrefix(id.Pending.Cause, `restored from the snapshot that node "m1" made at 2026-03-01T12:00:00`) {
		t.Errorf("owed is %+v", id.Pending)
	}
	leadAlone(t, o.DataDir, at, id)
}

// alone is the network of a cluster of one.
type alone struct{ net.Listener }

func (alone) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, errors.New("there is nobody")
}

// leadAlone starts Raft and the state machine on a directory, as the node does, and journals what the
// identity owes.
func leadAlone(t *testing.T, dir string, at job.Position, id datadir.Identity) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	disk := raftnode.NewDiskWatch(time.Minute, func(err error) { t.Error(err) })
	defer disk.Close()
	a := openState(t, stateIn(dir))
	n, err := raftnode.New(raftnode.Config{
		ID: "m1", Dir: filepath.Join(dir, datadir.RaftDir), Stream: alone{listener}, Disk: disk, FSM: a.machine,
		Prepare: func(l raft.LogStore, s raft.SnapshotStore) error { return a.machine.Prepare(l, s) },
		// Short, so that the test is.
		HeartbeatTimeout: 200 * time.Millisecond, ElectionTimeout: 200 * time.Millisecond, LeaderLease: 200 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	}()
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	for {
		term, leads, changed := n.Leadership()
		if leads {
			if term <= at.Term {
				t.Errorf("it leads in term %d", term)
			}
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatal("it does not lead")
		}
	}
	if s := n.Servers(); len(s) != 1 || s[0] != (raftnode.Server{ID: "m1", Address: "10.0.0.1:9010", Voter: true}) {
		t.Errorf("the members are %+v", s)
	}
	members := jobtest.Members("m1")
	members[0].InstanceID = id.InstanceID
	// One for each incarnation in between, as a node journals them.
	for incarnation := int64(testBefore + 1); incarnation <= id.Pending.Incarnation; incarnation++ {
		data := a.entries(job.Quarantine{
			Header: job.Header{At: 5000, Actor: job.ActorSystem}, Incarnation: incarnation, Cause: id.Pending.Cause, Members: members,
		})[0].Data
		response, index, err := n.Propose(ctx, data)
		r, ok := response.(*fsm.Result)
		if err != nil || !ok || r.Refusal != nil || r.Err != nil || index <= at.Index {
			t.Fatalf("the Quarantine is answered by %+v at %d, %v", response, index, err)
		}
	}
}

// Nothing of a refused restore shows in the directory.
func TestRestoreRefuses(t *testing.T) {
	file, _, _ := saveFile(t, testCluster, 5)
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	raw[len(raw)/2] ^= 1
	damaged := filepath.Join(t.TempDir(), "damaged")
	writeFile(t, damaged, string(raw))
	for name, tc := range map[string]struct {
		prepare func(t *testing.T) string // makes the directory; nil: an empty one
		change  func(*Options)
		file    string
		refuse  bool // replacing
		says    string
	}{
		"no file":                      {file: file + "x", says: "cannot read the snapshot file"},
		"damaged":                      {file: damaged, says: "its content does not match its checksum"},
		"of an unexpected cluster":     {change: func(o *Options) { o.ClusterID = 8 }, says: "is of cluster 7, expected is cluster 8"},
		"not confirmed":                {change: func(o *Options) { o.Confirm = no }, says: errNo.Error()},
		"an incarnation that was":      {change: func(o *Options) { o.Incarnation = 1 }, says: "incarnation 1 has been"},
		"an incarnation too far":       {change: func(o *Options) { o.Incarnation = 5000 }, says: "too far from 1"},
		"a file for a directory":       {change: func(o *Options) { o.DataDir = file }, says: "not a directory"},
		"in use":                       {prepare: usedDir, refuse: true, says: "with --replace its content is kept"},
		"confirmed, in use":            {prepare: usedDir, change: func(o *Options) { o.Confirm = no }, says: errNo.Error()},
		"of another node":              {prepare: usedDir, change: func(o *Options) { o.NodeID = "m2" }, says: `belongs to node "m1", not to "m2"`},
		"of another cluster":           {prepare: foreignDir, says: "belongs to cluster 8, the snapshot to cluster 7"},
		"with something else":          {prepare: otherDir, says: "has notes.txt but no node.json"},
		"without an identity":          {prepare: namelessDir, says: "so that nobody can tell whose it is"},
		"with a damaged identity":      {prepare: brokenDir, says: "is damaged"},
		"of a cluster nobody can tell": {prepare: unknownDir, says: "state.db is damaged"},
	} {
		t.Run(name, func(t *testing.T) {
			o := options(t.TempDir())
			if tc.prepare != nil {
				o.DataDir = tc.prepare(t)
			}
			if tc.change != nil {
				tc.change(&o)
			}
			if tc.file == "" {
				tc.file = file
			}
			before := fingerprint(t, o.DataDir)
			if _, err := Restore(t.Context(), o, tc.file, !tc.refuse); err == nil || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("got %v, want %q", err, tc.says)
			}
			if after := fingerprint(t, o.DataDir); after != before {
				t.Errorf("the directory has changed:\n%s\nto\n%s", before, after)
			}
		})
	}
}

func usedDir(t *testing.T) string    { dir, _, _ := oldDir(t, testCluster, 1); return dir }
func foreignDir(t *testing.T) string { dir, _, _ := oldDir(t, 8, 1); return dir }

func otherDir(t *testing.T) string {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "notes.txt"), "x")
	return dir
}

func namelessDir(t *testing.T) string {
	dir := usedDir(t)
	remove(datadir.IdentityFile)(t, dir)
	return dir
}

func brokenDir(t *testing.T) string {
	dir := usedDir(t)
	writeFile(t, filepath.Join(dir, datadir.IdentityFile), "{")
	return dir
}

// unknownDir has a damaged state and an identity that knows no cluster.
func unknownDir(t *testing.T) string {
	dir := usedDir(t)
	writeFile(t, filepath.Join(dir, datadir.IdentityFile), `{"node_id":"m1","instance_id":"x"}`)
	damage(datadir.StateFile)(t, dir)
	return dir
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func remove(name string) func(t *testing.T, dir string) {
	return func(t *testing.T, dir string) {
		t.Helper()
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

func damage(name string) func(t *testing.T, dir string) {
	return func(t *testing.T, dir string) {
		t.Helper()
		writeFile(t, filepath.Join(dir, name), strings.Repeat("damaged", 5000))
	}
}

// fingerprint lists a directory and the content of its small files. It skips former content and the lock. It also skips
// the content of the state file and the log, since opening them changes their pages.
func fingerprint(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	source := os.DirFS(dir)
	err := fs.WalkDir(source, ".", func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrInvalid) || e != nil && e.Name() == datadir.LockFile {
			return nil // what does not count
		}
		if err != nil {
			return err
		}
		if strings.HasPrefix(path, replacedPrefix) {
			return fs.SkipDir
		}
		b.WriteString(path)
		if e.Type().IsRegular() && e.Name() != datadir.StateFile && e.Name() != "raft.db" {
			text, err := fs.ReadFile(source, path)
			if err != nil {
				return err
			}
			b.WriteString(" " + string(text[:min(len(text), 300)]))
		}
		b.WriteString("\n")
		return nil
	})
	if info, statErr := os.Stat(dir); err != nil && (statErr != nil || info.IsDir()) {
		t.Fatal(err)
	}
	return b.String()
}

// A node that runs holds the lock of its directory, and of its state even where somebody has removed that.
func TestARunningNodeIsNotRestored(t *testing.T) {
	long.Test(t)
	t.Parallel()
	file, _, _ := saveFile(t, testCluster, 1)
	o := options(usedDir(t))
	lock, err := datadir.Lock(o.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(t.Context(), o, file, true); err == nil || !strings.Contains(err.Error(), "another process (pid ") {
		t.Errorf("locked: %v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	a := openState(t, stateIn(o.DataDir))
	if _, err := Restore(t.Context(), o, file, true); err == nil || !strings.Contains(err.Error(), "it holds the lock of ") {
		t.Errorf("the state is open: %v", err)
	}
	a.close()
	restored(t, o, file, true)
}

// What is replaced is kept whole, and incarnations that the old directory knows of are not used again.
func TestARestoreKeepsWhatItReplaces(t *testing.T) {
	file, sum, _ := saveFile(t, testCluster, 4)
	second, _, _ := saveFile(t, testCluster, 5)
	for name, tc := range map[string]struct {
		known   int64 // to the identity
		damaged bool  // is the state
		asked   int64
		want    int64
	}{
		"the snapshot's is the highest":     {known: 1, want: 2},
		"the identity knows a higher one":   {known: 5, want: 6},
		"the state is damaged":              {known: 3, damaged: true, want: 4},
		"the operator knows a higher one":   {known: 1, asked: 9, want: 9},
		"the cluster was never seen formed": {want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			dir, id, _ := oldDir(t, testCluster, 9)
			id.Incarnation = tc.known
			if err := datadir.Write(dir, id); err != nil {
				t.Fatal(err)
			}
			if tc.damaged {
				damage(datadir.StateFile)(t, dir)
			}
			old := fingerprint(t, dir)
			o := options(dir)
			o.Incarnation = tc.asked
			first := restored(t, o, file, true)
			if !strings.HasPrefix(first.KeptIn, filepath.Join(dir, "replaced-20")) || first.Incarnation != tc.want {
				t.Errorf("the result is %+v", first)
			}
			wantFiles(t, dir, datadir.LockFile, datadir.IdentityFile, datadir.RaftDir, filepath.Base(first.KeptIn), datadir.StateFile)
			if got := fingerprint(t, first.KeptIn); got != old {
				t.Errorf("kept is\n%s\nof\n%s", got, old)
			}
			if now := wantOwed(t, dir, tc.want, o.Address); now.InstanceID == id.InstanceID || stateHash(t, dir) != sum {
				t.Error("the identity or the state is another")
			}
			// Replaced once more, within the same second.
			o.Incarnation = 0
			if again := restored(t, o, second, true); again.KeptIn <= first.KeptIn || again.Incarnation != tc.want+1 {
				t.Errorf("the second result is %+v", again)
			}
		})
	}
}

// Run again, a restore changes nothing and says so. What is asked for besides is not passed over.
func TestARestoreIsDoneOnce(t *testing.T) {
	file, sum, at := saveFile(t, testCluster, 3)
	other, _, _ := saveFile(t, testCluster, 4)
	o := options(filepath.Join(t.TempDir(), "data"))
	first := restored(t, o, file, false)
	before := fingerprint(t, o.DataDir)
	o.Confirm = no
	for _, incarnation := range []int64{0, 2} {
		o.Incarnation = incarnation
		if p := restored(t, o, file, incarnation == 0); !p.Already || p.InstanceID != first.InstanceID || p.Incarnation != 2 || p.RaftIndex != at.Index {
			t.Errorf("run again: %+v", p)
		}
	}
	for name, tc := range map[string]struct {
		file    string
		change  func(*Options)
		replace bool
		says    string
	}{
		"another snapshot":       {other, func(*Options) {}, false, "--replace"},
		"another incarnation":    {file, func(o *Options) { o.Incarnation = 9 }, false, "--replace"},
		"another address":        {file, func(o *Options) { o.Address = "10.9.9.9:1" }, false, "--replace"},
		"what has been":          {file, func(o *Options) { o.Incarnation = 1 }, true, "incarnation 1 has been"},
		"asked about, and no is": {file, func(o *Options) { o.Incarnation = 9 }, true, errNo.Error()},
	} {
		o := options(o.DataDir)
		o.Confirm = no
		tc.change(&o)
		if _, err := Restore(t.Context(), o, tc.file, tc.replace); err == nil || !strings.Contains(err.Error(), tc.says) {
			t.Errorf("%s: got %v, want %q", name, err, tc.says)
		}
	}
	if after := fingerprint(t, o.DataDir); after != before {
		t.Errorf("it changed\n%s\nto\n%s", before, after)
	}
	o = options(o.DataDir)
	o.Incarnation = 9
	if p := restored(t, o, file, true); p.Already || p.Incarnation != 9 || p.KeptIn == "" || p.InstanceID == first.InstanceID {
		t.Errorf("replaced: %+v", p)
	}
	o.Incarnation, o.Address = 0, "10.0.0.7:9010"
	if p := restored(t, o, file, true); p.Already || p.Incarnation != 10 {
		t.Errorf("replaced at another address: %+v", p)
	}
	if wantOwed(t, o.DataDir, 10, o.Address); stateHash(t, o.DataDir) != sum {
		t.Error("the restored state is another")
	}
}

// A directory that is not whole is not what was restored, whatever its identity says.
func TestARestoreThatLostItsLogIsNotDone(t *testing.T) {
	file, _, _ := saveFile(t, testCluster, 1)
	log := filepath.Join(datadir.RaftDir, "raft.db")
	for name, harm := range map[string]func(t *testing.T, dir string){
		"lost": remove(datadir.RaftDir), "emptied": remove(log), "damaged": damage(log), "stateless": damage(datadir.StateFile),
	} {
		t.Run(name, func(t *testing.T) {
			o := options(filepath.Join(t.TempDir(), "data"))
			restored(t, o, file, false)
			harm(t, o.DataDir)
			if _, err := Restore(t.Context(), o, file, false); err == nil || !strings.Contains(err.Error(), "with --replace ") {
				t.Errorf("got %v", err)
			}
			if p := restored(t, o, file, true); p.Already || p.Incarnation != 3 {
				t.Errorf("replaced: %+v", p)
			}
			wantOwed(t, o.DataDir, 3, o.Address)
		})
	}
}

func TestARestoreEndsWithItsContext(t *testing.T) {
	file, _, _ := saveFile(t, testCluster, 3)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	dir := filepath.Join(t.TempDir(), "data")
	if _, err := Restore(ctx, options(dir), file, false); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	wantFiles(t, dir, datadir.LockFile)
}
