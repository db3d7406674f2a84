package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

func testDescription() Description {
	return Description{CreatedAt: 1_772_366_400_000, NodeID: "m1", Version: "1.2.3"}
}

func snapshotsOf(t *testing.T, dir string, export func() (*fsm.Export, error)) *Snapshots {
	t.Helper()
	s, err := NewSnapshots(dir, export, testDescription)
	if err != nil {
		t.Fatal(err)
	}
	s.free = func(string) (uint64, bool) { return 0, false }
	return s
}

// made makes a snapshot, which the test's end closes.
func made(t *testing.T, s *Snapshots) (snapshot io.ReadCloser, size int64) {
	t.Helper()
	snapshot, size, err := s.Make(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = snapshot.Close() })
	return snapshot, size
}

func readAll(t *testing.T, r io.Reader) []byte {
	t.Helper()
	all, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// wantFiles holds a directory to the names in it.
func wantFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var have []string
	for _, e := range entries {
		have = append(have, e.Name())
	}
	if strings.Join(have, " ") != strings.Join(names, " ") {
		t.Errorf("%s holds %q, not %q", dir, have, names)
	}
}

// A snapshot is of the moment it was made. Jobs are admitted while it is read as slowly as may be, and its file has no name.
func TestAdmissionGoesOnWhileASnapshotIsRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := newState(t, stateIn(dir), testCluster, 200)
	s := snapshotsOf(t, dir, a.machine.Export)
	snapshot, announced := made(t, s)
	first := readAll(t, io.LimitReader(snapshot, 4096))
	wantFiles(t, dir, datadir.StateFile)
	before, size := a.machine.Applied(), fileSize(t, stateIn(dir))
	for range 100 {
		a.admit(1)
		a.apply(job.Cancel{Header: job.Header{At: 9000, Actor: "ann"}, Job: job.ID(a.jobs)})
	}
	if got := a.machine.Applied().Index - before.Index; got != 200 {
		t.Errorf("%d commands were applied, not 200", got)
	}
	// No read transaction may be left open. Then freed pages are used again, and the file grows only by the new jobs.
	if grown := fileSize(t, stateIn(dir)) - size; grown > 4<<20 {
		t.Errorf("the state file has grown by %d bytes", grown)
	}
	path := filepath.Join(t.TempDir(), "backup.lms")
	if err := os.WriteFile(path, append(first, readAll(t, snapshot)...), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Inspect(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if c.Size != announced || c.RaftIndex != before.Index || c.OpenJobs != 200 || c.CreatedBy != "m1" {
		t.Errorf("announced were %d bytes up to entry %d; it is %+v", announced, before.Index, c)
	}
}

// Each that is read takes disk; one that is closed, even twice, makes room for one more.
func TestOpenSnapshotsAreBounded(t *testing.T) {
	dir := t.TempDir()
	a := newState(t, stateIn(dir), testCluster, 1)
	s := snapshotsOf(t, dir, a.machine.Export)
	first, _ := made(t, s)
	made(t, s)
	refused := func() {
		t.Helper()
		if _, _, err := s.Make(t.Context()); !refuse.Is(err, refuse.CodeInUse) {
			t.Errorf("a third one: %v", err)
		}
	}
	refused()
	_, _ = first.Close(), first.Close()
	made(t, s)
	refused()
}

func TestALittleDiskIsNotUsedUp(t *testing.T) {
	dir := t.TempDir()
	a := newState(t, stateIn(dir), testCluster, 1)
	e, err := a.machine.Export()
	if err != nil {
		t.Fatal(err)
	}
	need := uint64(e.Header.SnapshotSize()) + snapshotReserve
	e.Release()
	s := snapshotsOf(t, dir, a.machine.Export)
	s.free = func(string) (uint64, bool) { return need - 1, true }
	if _, _, err := s.Make(t.Context()); !refuse.Is(err, refuse.CodeInternal) || !strings.Contains(err.Error(), "must stay free for the journal") {
		t.Errorf("one byte less than needed: %v", err)
	}
	s.free = func(string) (uint64, bool) { return need, true }
	made(t, s)
	if free, known := freeBytes(dir); known && free == 0 {
		t.Error("the disk of the tests has no free space")
	}
}

// Two snapshots must not count on the same free space. So the second checks the disk when the first has been written.
func TestSnapshotsAreMadeOneByOne(t *testing.T) {
	dir := t.TempDir()
	a := newState(t, stateIn(dir), testCluster, 1)
	s := snapshotsOf(t, dir, a.machine.Export)
	var making atomic.Int32
	s.free = func(string) (uint64, bool) {
		if making.Add(1) > 1 {
			t.Error("two are made at once")
		}
		return 0, false
	}
	s.describe = func() Description { // a moment later
		for range 1000 {
			runtime.Gosched()
		}
		making.Add(-1)
		return testDescription()
	}
	var all sync.WaitGroup
	for range maxReaders {
		all.Go(func() {
			for range 20 {
				if snapshot, _, err := s.Make(t.Context()); err != nil || snapshot.Close() != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

// A snapshot fails when its caller goes away or the state cannot be read. It leaves nothing behind, and the next one
// has room.
func TestASnapshotThatFailsLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	a := newState(t, stateIn(dir), testCluster, 1)
	failing := errors.New("cannot read the state")
	fail := true
	s := snapshotsOf(t, dir, func() (*fsm.Export, error) {
		if fail {
			return nil, failing
		}
		return a.machine.Export()
	})
	for range maxReaders + 1 {
		if _, _, err := s.Make(t.Context()); !errors.Is(err, failing) {
			t.Errorf("got %v", err)
		}
	}
	fail = false
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range maxReaders + 1 {
		if _, _, err := s.Make(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	}
	s.dir = filepath.Join(dir, "absent")
	if _, _, err := s.Make(t.Context()); err == nil {
		t.Error("a snapshot was made nowhere")
	}
	s.dir = dir
	wantFiles(t, dir, datadir.StateFile)
	for range maxReaders {
		made(t, s)
	}
}

// fullDisk takes so many bytes.
type fullDisk struct{ left int }

func (d *fullDisk) Write(p []byte) (int, error) {
	n := min(len(p), d.left)
	if d.left -= n; n < len(p) {
		return n, &os.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}
	}
	return n, nil
}

func TestAFullDiskIsToldClearly(t *testing.T) {
	dir := t.TempDir()
	a := newState(t, stateIn(dir), testCluster, 1)
	e, err := a.machine.Export()
	if err != nil {
		t.Fatal(err)
	}
	defer e.Release()
	for _, room := range []int{0, 50, 5000} {
		out := &steadyWriter{ctx: t.Context(), file: &fullDisk{left: room}}
		if err := write(out, testDescription(), e); err == nil {
			t.Error("it was written to a full disk")
		}
		if err := diskError(out.err); !refuse.Is(err, refuse.CodeInternal) || !strings.Contains(err.Error(), "the disk of the data directory is full") {
			t.Errorf("with room for %d bytes: %v", room, err)
		}
	}
	other := errors.New("other")
	if err := diskError(other); !errors.Is(err, other) {
		t.Errorf("got %v", err)
	}
}

// What a killed process left is removed when the next one starts; nothing else is.
func TestLeftoverSnapshotsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{savingPrefix + "123", "something-else", datadir.StateFile} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	snapshotsOf(t, dir, nil)
	wantFiles(t, dir, "something-else", datadir.StateFile)
}

// A snapshot reaches the disk in small portions, so that the journal's writes beside it do not wait
// for all of it.
func TestASnapshotIsWrittenSteadily(t *testing.T) {
	f := &countedFile{}
	w := &steadyWriter{ctx: t.Context(), file: f}
	data := bytes.Repeat([]byte("x"), 3*unsynced/2)
	for range 4 {
		if n, err := w.Write(data); n != len(data) || err != nil {
			t.Fatal(n, err)
		}
	}
	if f.largest > unsynced || f.syncs < 3 || f.backlog > 2*unsynced || w.size != int64(4*len(data)) {
		t.Errorf("got %+v", f)
	}
}

type countedFile struct{ largest, syncs, unsynced, backlog int }

func (f *countedFile) Write(p []byte) (int, error) {
	f.largest = max(f.largest, len(p))
	f.unsynced += len(p)
	f.backlog = max(f.backlog, f.unsynced)
	return len(p), nil
}
func (f *countedFile) Sync() error { f.syncs, f.unsynced = f.syncs+1, 0; return nil }

func fileSize(t *testing.T, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// unpacked takes a snapshot file apart, and returns what it says of itself.
func unpacked(t *testing.T, data []byte) (Description, error) {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := open(path)
	if err != nil {
		return Description{}, err
	}
	defer f.Close()
	return f.Description, f.unpack(t.Context(), dir)
}

// Whatever is done to a file, it is refused in words, and never believed.
func TestADamagedSnapshotFileIsRefused(t *testing.T) {
	dir := t.TempDir()
	a := newState(t, stateIn(dir), testCluster, 3)
	s := snapshotsOf(t, dir, a.machine.Export)
	snapshot, _ := made(t, s)
	good := readAll(t, snapshot)
	try := func(data []byte) error {
		_, err := unpacked(t, data)
		return err
	}
	if err := try(good); err != nil {
		t.Fatal(err)
	}
	flip := func(n int) []byte {
		b := bytes.Clone(good)
		b[n] ^= 0x40
		return b
	}
	for name, tc := range map[string]struct {
		data []byte
		says string
	}{
		"empty":                  {nil, "it is cut off, or is not a file"},
		"another file":           {bytes.Repeat([]byte("no"), 100), "not a file that lancemaster snapshot save has written"},
		"another format":         {flip(len(savedMagic)), "it has format 65"},
		"an endless description": {flip(8), "would have"},
		"cut in the description": {good[:20], "it is cut off"},
		"another description":    {flip(savedFixed + 3), "its description does not match its checksum"},
		"cut in the header":      {good[:savedFixed+120], "its header"},
		"cut in the pages":       {good[:len(good)/2], "it is cut off: "},
		"cut in the sum":         {good[:len(good)-1], "it is cut off: its checksum cannot be read"},
		"other pages":            {flip(len(good) / 2), "its content does not match its checksum"},
		"another sum":            {flip(len(good) - 1), "its content does not match its checksum"},
		"longer":                 {append(bytes.Clone(good), 0), "something follows its checksum"},
	} {
		if err := try(tc.data); err == nil || !strings.Contains(err.Error(), tc.says) {
			t.Errorf("%s: %v; want %q", name, err, tc.says)
		}
	}
	// Every byte counts.
	for n := range 300 {
		if try(flip(n)) == nil {
			t.Errorf("with byte %d flipped it is taken", n)
		}
	}
	if _, err := (Description{NodeID: strings.Repeat("n", maxDescription)}).encode(); err == nil {
		t.Error("a description too long was written")
	}
	if err := write(io.Discard, Description{NodeID: strings.Repeat("n", maxDescription)}, nil); err == nil {
		t.Error("a file with a description too long was written")
	}
}

// A state that belongs to nobody yet is no backup.
func TestAStateBeforeFormationIsNoBackup(t *testing.T) {
	dir := t.TempDir()
	a := openState(t, stateIn(dir))
	s := snapshotsOf(t, dir, a.machine.Export)
	if _, _, err := s.Make(t.Context()); !refuse.Is(err, refuse.CodeNotFormed) {
		t.Errorf("got %v", err)
	}
	path, _, _ := saveState(t, a)
	if _, err := Inspect(t.Context(), path); err == nil || !strings.Contains(err.Error(), "before any cluster was formed") {
		t.Errorf("a file of it: %v", err)
	}
}

// What a file holds is shown as it is, and without what is nobody's business.
func TestInspect(t *testing.T) {
	a := newState(t, filepath.Join(t.TempDir(), datadir.StateFile), testCluster, 3)
	a.apply(job.Cancel{Header: job.Header{At: 9000, Actor: "ann"}, Job: 2})
	path, _, end := saveState(t, a)
	t.Setenv("TMPDIR", t.TempDir())
	c, err := Inspect(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	wantFiles(t, os.Getenv("TMPDIR"))
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("%x", sha256.Sum256(data)); c.FileSHA256 != want {
		t.Errorf("the file's sum is %s, want %s, which sha256sum prints", c.FileSHA256, want)
	}
	if len(c.SHA256) != 64 || c.Size != int64(len(data)) || c.CreatedAt != testDescription().CreatedAt || c.CreatedBy != "m1" || c.Version != "1.2.3" {
		t.Errorf("the file is %+v", c)
	}
	if c.ClusterID != testCluster || c.FormedAt != 1000 || c.Incarnation != testBefore || c.Level != 1 || c.RaftIndex != end.Index || c.RaftTerm != testTerm || c.Quarantined {
		t.Errorf("the cluster is %+v", c)
	}
	if want := []store.StateCount{{State: job.StatePending, Refresh: job.RefreshNotRequired, Jobs: 2}, {State: job.StateNotCommitted, Refresh: job.RefreshNotRequired, Jobs: 1}}; !slices.Equal(c.Jobs, want) || c.OpenJobs != 2 {
		t.Errorf("the jobs are %+v, open are %d", c.Jobs, c.OpenJobs)
	}
	if len(c.Catalogs) != 1 || c.Catalogs[0].Name != "lake" || len(c.Backends) != 1 || c.Backends[0].Address.Host != "10.0.0.7" || c.Tokens != 0 {
		t.Errorf("the catalogs are %+v, the backends %+v, the tokens %d", c.Catalogs, c.Backends, c.Tokens)
	}
	var settings []string
	for _, s := range c.Settings {
		settings = append(settings, s.Name+"="+s.New)
	}
	if want := []string{
		"admission.enabled=true", "admission.max_unresolved_global=50000", "admission.max_unresolved_per_catalog=50000", "admission.max_unresolved_per_table=50000",
	}; !slices.Equal(settings, want) {
		t.Errorf("the settings are %v", settings)
	}
	if len(c.Members) != 3 || c.Members[0].NodeID != "m1" || c.Members[0].Address == "" {
		t.Errorf("the members are %+v", c.Members)
	}
}
