package fsm

// Flush makes the state file hold all that was applied. Nothing is lost without it, but a start after a crash has less
// to replay. A failure ends in Fatal.
func (m *Machine) Flush() error { return m.flushed(func() error { return nil }) }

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
