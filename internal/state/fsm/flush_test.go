package fsm

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/state/store"
)

// Wherever flushes fall, a reader sees the whole state of one position, as a master with other blocks does.
func TestReadersBesideFlushes(t *testing.T) {
	a, reference, m := newPackedAuthor(23), openTemp(t), openTemp(t)
	entries := make([]written, 1500)
	for i := range entries {
		entries[i] = a.next()
	}
	batches := slices.Collect(slices.Chunk(entries, 15))
	want := map[job.Position]job.Hash{{}: hash(t, reference)}
	for _, batch := range batches {
		apply(reference, batch...)
		want[reference.Applied()] = hash(t, reference)
	}
	compare := func(r *store.Reader) error {
		at, err := r.Applied()
		if sum, _ := r.Hash(); sum != want[at] {
			t.Errorf("a reader sees another state at %+v", at)
		}
		return err
	}

	applying, stop := context.WithCancel(t.Context())
	var beside sync.WaitGroup
	for _, step := range []func() error{func() error { return m.BeginFlush()() }, func() error { return m.read(compare) }} {
		beside.Go(func() {
			for applying.Err() == nil && !t.Failed() {
				if err := step(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for _, batch := range batches {
		apply(m, batch...)
	}
	stop()
	beside.Wait()
	check(t, m)
	wantModel(t, m, a)
}
