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
	const (
		build, short  = shared.TLanceIndexMutationType_CREATE, shared.TLanceIndexMutationType_OPTIMIZE
		local, remote = "file:///table", "s3://bucket/table"
		long          = time.Hour
	)
	for name, c := range map[string]struct {
		kind        shared.TLanceIndexMutationType // of the job before it, on the only CPU
		uri         string
		takes, busy time.Duration // how long that job runs, and how long the CPU is busy
		want        time.Duration
	}{
		"a build":                       {build, local, long, long, 0},
		"a job that waits for a store":  {short, remote, long, 0, idleWindow},
		"a job that waits for the disk": {short, local, long, 0, localTurn + idleWindow},
		"a job that computes at first":  {short, remote, long, 5 * time.Second, 5*time.Second + idleWindow},
		"a job on a busy machine":       {short, remote, 5 * time.Second, long, 5 * time.Second},
		"a slow job":                    {short, "/table", long, long, longestTurn},
		"an unknown load, with a store": {short, remote, long, unknownLoad, 0},
		"an unknown load, on the disk":  {short, local, long, unknownLoad, localTurn},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			s := newSlots(sizes{builds: 1, short: 4, cpus: 1})
			s.cpus.read = busyFor(c.busy)
			start := func(kind shared.TLanceIndexMutationType, uri string) (release func()) {
				return s.acquire(&task{life: t.Context(), dispatch: &backend.TLanceIndexJobDispatch{MutationType: kind, DatasetURI: uri}})
			}
			defer time.AfterFunc(c.takes, start(c.kind, c.uri)).Stop()
			defer start(short, remote)()
			if waited := time.Since(began); waited != c.want {
				t.Errorf("after %s, a short job waited %s, want %s", name, waited, c.want)
			}
		})
	}
}
