package worker

import (
	"context"
	"time"
)

// leftovers are what a killed process has left in its table. A new process removes them, or else a later cleanup.
type leftovers struct {
	Checkpoint bool     `json:"abandon,omitempty"`
	Drafts     []string `json:"drafts,omitempty"` // lists in the table; see engine/safety/drafts.py
}

// abandon removes the checkpoint of a cancelled build.
func (w *Worker) abandon(t *task) {
	ctx, cancel := context.WithTimeout(w.stopping, time.Minute)
	defer cancel()
	w.remove(ctx, t, leftovers{Checkpoint: true})
}

// discardDrafts deletes the files of a compaction that was killed before their commit. They can be as large as the table,
// so even a worker that is stopping takes the time.
func (w *Worker) discardDrafts(t *task) {
	if len(t.drafts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.life), 15*time.Second)
	defer cancel()
	w.remove(ctx, t, leftovers{Drafts: t.drafts})
	t.drafts = nil
}

func (w *Worker) remove(ctx context.Context, t *task, what leftovers) {
	c, err := w.start(launch{hidden: t.access.hidden, vended: t.access.vended()})
	if err != nil {
		return
	}
	defer c.end()
	(&task{dispatch: t.dispatch, access: t.access, life: ctx, removes: what}).follow(c)
}
