//go:build faults

package faults

import (
	"errors"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
)

// replay applies what a killed node had not flushed, up to an index. It needs nothing but the node's own disk.
func (n *node) replay(upTo uint64) error {
	m, err := fsm.Open(fsm.Config{Path: n.state()})
	if err != nil {
		return err
	}
	err = raftnode.ReadDisk(filepath.Join(n.dir, datadir.RaftDir), func(log raft.LogStore, snapshots raft.SnapshotStore) error {
		list, err := snapshots.List()
		if err != nil {
			return err
		}
		flushed := m.Applied().Index
		if len(list) > 0 { // it may end with read barriers, which the state never sees and the log has lost
			flushed = max(flushed, list[0].Index)
		}
		for index := flushed + 1; index <= upTo; index++ {
			var entry raft.Log
			if err := log.GetLog(index, &entry); err != nil {
				return err
			}
			m.Apply(&entry)
		}
		return m.Err()
	})
	return errors.Join(err, m.Close())
}
