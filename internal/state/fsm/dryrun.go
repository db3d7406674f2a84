package fsm

import (
	"cmp"
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// DryRun returns the *refuse.Refusal that a command would meet if it were applied next, or nil. It changes nothing. Any other
// error says that the state could not be read.
func (m *Machine) DryRun(ctx context.Context, c job.Command) error {
	for {
		changed, ran := m.AppliedChanged(), false
		var refusal *refuse.Refusal
		err := m.read(func(r *store.Reader) error {
			at, err := r.Applied()
			m.mu.RLock()
			defer m.mu.RUnlock()
			if err != nil || at != m.applied { // a batch is being committed: file and memory show two states
				return err
			}
			at.Index++
			_, refusal = transition.Apply(view{Live: m.live, file: r, fail: func(e error) { err = cmp.Or(err, e) }}, at, c)
			ran = true
			return err
		})
		switch {
		case err != nil:
			return err
		case refusal != nil:
			return refusal
		case ran:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
