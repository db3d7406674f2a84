package testcluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
)

// A master that comes back with an old copy of its data directory is refused. The error says how it is taken in again.
// A crash is no reason to refuse it.
func TestAnOldCopyOfADiskIsRefused(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		m := c.Masters[0]
		if m == leader {
			m = c.Masters[1]
		}
		follows := func() bool { ok, _ := c.ready(t, m); return ok }
		startOn := func(dir string) {
			t.Helper()
			if err := m.Stop(); err != nil {
				t.Fatal(err)
			}
			m.dir = dir
			if err := m.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if !Until(time.Minute, follows) {
			t.Fatal("the master does not follow")
		}
		old := filepath.Join(c.cfg.Dir, "old")
		early := filepath.Join(c.cfg.Dir, "early") // from before its first entry
		synctest.Wait()                            // nobody writes now
		if err := errors.Join(
			copyDir(m.dir, old), copyDir(m.dir, early),
			os.RemoveAll(filepath.Join(early, datadir.RaftDir)), os.Remove(filepath.Join(early, datadir.StateFile)),
		); err != nil {
			t.Fatal(err)
		}
		c.journal(t, 80)

		if err := m.Crash(); err != nil {
			t.Fatal(err)
		}
		if err := m.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !Until(time.Minute, follows) {
			t.Fatal("the master does not come back after a crash")
		}

		sleepUntil(time.Now().Add(2 * time.Second)) // the others ask each second how far it is
		for _, dir := range []string{old, early} {
			startOn(dir)
			var why string
			if !Until(time.Minute, func() bool { _, why = c.ready(t, m); return strings.Contains(why, "(OLD_DISK)") }) ||
				!strings.Contains(why, "run: lancemaster cluster replace "+m.Name) {
				t.Fatalf("the master on the %s copy says: %s", filepath.Base(dir), why)
			}
		}

		startOn(filepath.Join(c.cfg.Dir, "empty"))
		if _, err := c.clientOf(t, 0, leader, "").AddMember(t.Context(), api.NewMember{NodeID: m.Name, Replace: true}); err != nil {
			t.Fatal(err)
		}
		if !Until(time.Minute, follows) {
			t.Error("the master does not come back with an empty disk")
		}
	})
}
