package app

import (
	"context"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

func TestOnlyAHoldThatRestsOnFileTimesEndsByItself(t *testing.T) {
	t.Parallel()
	for cause, stays := range map[string]bool{causeCopied: false, "restored from a snapshot": true} {
		folder := t.TempDir()
		session := func(work func(*App)) {
			s, err := StartSingle(t.Context(), SingleOptions{Tables: folder, DataDir: folder + "/.lancemaster", Listen: AnyPort})
			if err != nil {
				t.Fatal(err)
			}
			work(s.app)
			if err := s.Stop(context.WithoutCancel(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
		session(func(a *App) {
			if _, err := a.journal.Propose(t.Context(), job.PauseDeletions{Header: a.header(), Cause: cause}); err != nil {
				t.Error(err)
			}
		})

		session(func(a *App) {
			if cluster := a.formed(); cluster.DeletionPause.Active() != stays || cluster.ConfirmedAt != 0 {
				t.Errorf("after a start, the journal that was %s has %+v", cause, cluster)
			}
		})
	}
}
