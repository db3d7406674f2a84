package fsm

import "github.com/lancemaster/lancemaster/internal/state/store"

// BeginFlush waits for a batch or a restore that is under way. The caller must call finish once, which makes the state
// file hold all that was applied before. Applying goes on meanwhile. Nothing is lost without flushes, but then a batch has
// to wait for one now and then. A failure ends in Fatal.
func (m *Machine) BeginFlush() (finish func() error) {
	m.applying.Lock()
	defer m.applying.Unlock()
	h, err := m.acquire()
	if err != nil {
		return func() error { return err }
	}
	write := h.store.BeginFlush()
	return func() error {
		defer h.drop()
		err := write()
		if err != nil && m.stop(err) {
			m.tell(err)
		}
		return err
	}
}

// FlushDue has a value when so much was applied that a flush should begin now.
func (m *Machine) FlushDue() <-chan struct{} { return m.flushDue }

func (m *Machine) askForFlush() {
	select {
	case m.flushDue <- struct{}{}:
	default:
	}
}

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
