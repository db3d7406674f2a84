package holdfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTable(t *testing.T) (dir string, l *Lease) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "t.lance")
	put(t, filepath.Join(dir, "_versions", "1.manifest"), "", 0)
	return dir, &Lease{Files: new(tablefs.FS), Table: "file://" + dir, ID: "a", Content: Content{Holder: "spark", SinceMS: 1000}}
}

func put(t *testing.T, path, text string, age time.Duration) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(text), 0o644))
	check(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
}

func TestAHoldIsGrantedOnceNoCommitIsUnderWay(t *testing.T) {
	dir, l := newTable(t)
	commit := filepath.Join(dir, Folder, "w.commit")
	put(t, filepath.Join(dir, Folder, "other.hold"), "{}", -time.Hour)
	for _, c := range []struct {
		age  time.Duration
		want bool
	}{{-time.Hour, false}, {time.Hour, true}} {
		put(t, commit, "", c.age)
		check(t, l.Renew(t.Context()))
		if granted, err := l.Granted(t.Context()); granted != c.want || err != nil {
			t.Errorf("beside a commit's file of the age %s, granted is %t, %v", c.age, granted, err)
		}
	}
	check(t, l.Release(t.Context()))
	check(t, l.Release(t.Context()))
	if left, _ := os.ReadDir(filepath.Join(dir, Folder)); len(left) != 1 || left[0].Name() != "other.hold" {
		t.Errorf("%v are left", left)
	}
}

func TestARenewalRefreshesTheFileOrBringsItBack(t *testing.T) {
	dir, l := newTable(t)
	file := filepath.Join(dir, Folder, "a.hold")
	check(t, l.Renew(t.Context()))
	old := time.Now().Add(-time.Hour)
	for _, spoil := range []func() error{func() error { return os.Chtimes(file, old, old) }, func() error { return os.RemoveAll(filepath.Join(dir, "_lancemaster")) }} {
		check(t, spoil())
		check(t, l.Renew(t.Context()))
		info, err := os.Stat(file)
		check(t, err)
		if text, _ := os.ReadFile(file); string(text) != `{"holder":"spark","since_ms":1000}` || !info.ModTime().After(old.Add(time.Minute)) {
			t.Errorf("the file has %s, of %s", text, info.ModTime())
		}
	}
}

func TestTheEndOfAHoldIsNoted(t *testing.T) {
	dir, l := newTable(t)
	check(t, l.NoteEnd(t.Context(), time.Hour))
	check(t, l.NoteEnd(t.Context(), time.Second))
	if text, _ := os.ReadFile(filepath.Join(dir, lastFile)); string(text) != `{"held_ms":1000}` {
		t.Errorf("the file has %s", text)
	}
}

func TestATableThatIsMissingGetsNoFolder(t *testing.T) {
	dir, l := newTable(t)
	check(t, l.Renew(t.Context()))
	check(t, os.RemoveAll(dir))
	if err := l.Renew(t.Context()); !errors.Is(err, ErrNoTable) {
		t.Errorf("the renewal ends with %v", err)
	}
	if err := l.NoteEnd(t.Context(), time.Second); !errors.Is(err, ErrNoTable) {
		t.Errorf("the note ends with %v", err)
	}
	check(t, l.Release(t.Context()))
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the folder is back: %v", err)
	}
}

func TestTheFilesAreTheTableOwners(t *testing.T) {
	dir, l := newTable(t)
	owner := os.Geteuid()
	if owner == 0 {
		owner = 4321
		check(t, os.Chown(dir, owner, owner))
	}
	check(t, os.Chmod(dir, 0o775))
	defer syscall.Umask(syscall.Umask(0o077))
	check(t, l.Renew(t.Context()))
	for name, mode := range map[string]fs.FileMode{"_lancemaster": 0o775, Folder: 0o775, Folder + "/a.hold": 0o644} {
		info, err := os.Stat(filepath.Join(dir, name))
		check(t, err)
		if stat, _ := info.Sys().(*syscall.Stat_t); int(stat.Uid) != owner || info.Mode().Perm() != mode {
			t.Errorf("%s is of user %d, with %s", name, stat.Uid, info.Mode())
		}
	}
}

func TestNoLinkLeadsAWriteOutOfTheTable(t *testing.T) {
	dir, l := newTable(t)
	outside := t.TempDir()
	check(t, os.Symlink(outside, filepath.Join(dir, "_lancemaster")))
	err := l.Renew(t.Context())
	if written, _ := os.ReadDir(outside); err == nil || len(written) > 0 {
		t.Errorf("it has written %v, and ends with %v", written, err)
	}
}

func TestWhichFilesAReaderTakesForHolds(t *testing.T) {
	dir, _ := newTable(t)
	folder := filepath.Join(dir, Folder)
	now := time.Now()
	put(t, filepath.Join(folder, "a.hold"), `{"holder": "spark", "since_ms": 1000}`, 0)
	put(t, filepath.Join(folder, "b.hold"), `{"holder": "\u001b[2J"}`, 0)
	put(t, filepath.Join(folder, "c.hold"), "", 0)
	put(t, filepath.Join(folder, "d.commit"), "", 0)
	for _, name := range []string{"a.hold", "b.hold", "c.hold", "d.commit"} {
		check(t, os.Chtimes(filepath.Join(folder, name), now, now))
	}
	put(t, filepath.Join(folder, "expired.hold"), "{}", time.Hour)
	put(t, filepath.Join(folder, "future.hold"), "{}", -time.Hour)

	holds, err := Standing(t.Context(), tablefs.Dir(dir), hold.Scope{}, now, false)

	check(t, err)
	if len(holds) != 3 || holds[0].Holder != "spark" || holds[0].Since != 1000 || holds[1].Holder != "an unknown holder" || holds[2].ID != "c" {
		t.Errorf("the holds are %v", holds)
	}
}
