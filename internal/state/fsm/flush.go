package fsm

import "github.com/lancemaster/lancemaster/internal/state/store"

// Flush makes the state file hold all that was applied. Nothing is lost without it, but a start after a crash has less
// to replay. A failure ends in Fatal.
func (m *Machine) Flush() error { return m.flushed(func() error { return nil }) }

// Mapped shows f where the state file is mapped into memory. The map stays there until f returns.
func (m *Machine) Mapped(f func(address uintptr, size int64)) error {
	return m.read(func(r *store.Reader) error {
		f(r.Mapped())
		return nil
	})
}

// flushed flushes, and calls f before anything more is applied.
func (m *Machine) flushed(f func() error) error {
	first, err := func() (bool, error) {
		m.applying.Lock()
		defer m.applying.Unlock()
		if err := m.Err(); err != nil {
			return false, err
		}
		if err := m.state.store.Flush(); err != nil {
			return m.stop(err), err
		}
		return false, f()
	}()
	if first {
		m.tell(err)
	}
	return err
}
