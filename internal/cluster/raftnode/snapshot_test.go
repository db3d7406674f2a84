package raftnode

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
)

// A member that needs a snapshot gets a new one if the leader's newest cannot be sent.
func TestALostSnapshotIsMadeAgain(t *testing.T) {
	for name, lose := range map[string]func(t *testing.T, newest string, all []string){
		"all are gone": func(t *testing.T, _ string, all []string) {
			for _, path := range all {
				ok(t, os.RemoveAll(path))
			}
		},
		"the newest is gone": func(t *testing.T, newest string, _ []string) { ok(t, os.RemoveAll(newest)) },
		"the newest is damaged": func(t *testing.T, newest string, _ []string) {
			ok(t, os.WriteFile(filepath.Join(newest, "state.bin"), []byte("damaged"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, nil)
				lead := c.propose(t, "first")
				behind := (lead + 1) % len(c.nodes)
				c.cut(behind)
				leader := c.nodes[lead]
				settings := leader.raft.ReloadableConfig()
				settings.TrailingLogs = 1
				ok(t, leader.raft.ReloadConfig(settings))
				want := []string{"first"}
				for round := range 2 {
					for i := range 3 {
						command := fmt.Sprint(round, "-", i)
						propose(t, leader, command)
						want = append(want, command)
					}
					ok(t, leader.raft.Snapshot().Error())
				}
				all := snapshotFiles(t, leader.config.Dir)
				newest := must(leader.snapshots.List())(t)[0].ID
				lose(t, filepath.Join(leader.config.Dir, snapshotDir, newest), all)

				c.connect(behind)
				eventually(t, "the member does not catch up", func() bool { return slices.Equal(c.fsms[behind].applied(), want) })
			})
		})
	}
}
