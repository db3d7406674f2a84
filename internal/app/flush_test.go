package app

import (
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// A large snapshot takes longer to restore than one write may. The clock is real: a bubble's stands still at a mutex.
func TestAFlushThatWaitsForARestoreBlamesNoDisk(t *testing.T) {
	long.Test(t)
	t.Parallel()
	const limit = time.Second
	machine, err := fsm.Open(fsm.Config{Path: filepath.Join(t.TempDir(), "state.db")})
	if err != nil {
		t.Fatal(err)
	}
	defer machine.Close()
	fatal := make(chan error, 1)
	a := &App{machine: machine, disk: raftnode.NewDiskWatch(limit, func(err error) { fatal <- err })}
	defer a.disk.Close()
	a.startFlushes()
	defer func() { _ = a.cleanups[0].undo(t.Context()) }()

	machine.Apply(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration})
	snapshot, sender := io.Pipe()
	defer sender.Close()
	go func() { _ = machine.Restore(snapshot) }()
	select {
	case err := <-fatal:
		t.Error(err)
	case <-time.After(flushDelay + 2*limit):
	}
}
