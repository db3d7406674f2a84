package fsm

import (
	"io"

	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Export is the state at one position, to be written outside of Raft. It holds a read transaction, and the state file
// grows as long as that is open. So write it to a disk and release it; do not send it to a slow reader.
type Export struct {
	Header store.Header
	// Jobs on record, open or not.
	Jobs     int64
	snapshot *snapshot
}

// Export holds the state as it is now. It is quick; Write does the work. The caller
// must Release it.
func (m *Machine) Export() (*Export, error) {
	s, err := m.capture()
	if err != nil {
		return nil, err
	}
	e := &Export{snapshot: s}
	if err := e.describe(); err != nil {
		e.Release()
		return nil, err
	}
	return e, nil
}

func (e *Export) describe() (err error) {
	if e.Header, err = e.snapshot.reader.Header(); err != nil {
		return err
	}
	counts, err := e.snapshot.reader.StateCounts()
	for _, n := range counts {
		e.Jobs += n.Jobs
	}
	return err
}

// Write streams the snapshot, Header.SnapshotSize bytes.
func (e *Export) Write(w io.Writer) error { return e.snapshot.reader.WriteSnapshot(w) }

// Release lets the state go on without it. It may be called again.
func (e *Export) Release() { e.snapshot.Release() }
