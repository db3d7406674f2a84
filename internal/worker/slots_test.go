package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
)

func TestSlotsFollowFromTheMachine(t *testing.T) {
	const gb = 1 << 30
	for name, c := range map[string]struct {
		cfg           Config
		cpus          int
		total         int64
		builds, short int
		memory        int64
	}{
		"small container": {Config{}, 1, gb / 2, 1, 1, gb / 2 * 80 / 100},
		"laptop":          {Config{MemoryShare: 50}, 8, 16 * gb, 1, 16, 8 * gb},
		"two processors":  {Config{}, 2, 20 * gb, 1, 16, 16 * gb},
		"server":          {Config{}, 64, 125 * gb, 1, 32, 100 * gb},
		"large server":    {Config{}, 64, 500 * gb, 4, 32, 100 * gb},
		"large jobs":      {Config{JobMemory: 300 * gb}, 64, 500 * gb, 1, 32, 300 * gb},
		"too large jobs":  {Config{JobMemory: 300 * gb}, 2, 20 * gb, 1, 16, 18 * gb},
		"named":           {Config{Slots: 4, ShortSlots: 1000}, 2, 20 * gb, 4, maxSlots, 4 * gb},
	} {
		if got := c.cfg.sizes(c.cpus, c.total); got.builds != c.builds || got.short != c.short || got.memory != c.memory {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestWhatAJobWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(sizes{builds: 1, short: 4, cpus: 1})
		for _, c := range []struct {
			kind shared.TLanceIndexMutationType
			uri  string
			want time.Duration
		}{
			{shared.TLanceIndexMutationType_CREATE, "/table", 0},
			{shared.TLanceIndexMutationType_OPTIMIZE, "/table", 0},
			{shared.TLanceIndexMutationType_OPTIMIZE, "s3://bucket/table", 0},
			{shared.TLanceIndexMutationType_OPTIMIZE, "file:///table", cpuTurn},
		} {
			began := time.Now()
			defer s.acquire(&task{life: t.Context(), dispatch: &backend.TLanceIndexJobDispatch{MutationType: c.kind, DatasetURI: c.uri}})()
			if waited := time.Since(began); waited != c.want {
				t.Errorf("%s of %s waited %s", c.kind, c.uri, waited)
			}
		}
	})
}
