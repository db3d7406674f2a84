package worker

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
)

const unknownLoad = -1

// busyFor reads a machine with one CPU, which is busy for so long from now on, and then idle.
func busyFor(busy time.Duration) func() idleTime {
	began := time.Now()
	return func() idleTime {
		if busy == unknownLoad {
			return idleTime{}
		}
		return idleTime{at: time.Now(), seconds: 1 + max(0, time.Since(began)-busy).Seconds()}
	}
}

func TestAnOverloadedWorkerLeavesItsQueueToTheLeader(t *testing.T) {
	const slots, busy = 8, time.Minute
	for name, c := range map[string]struct {
		takes, busy time.Duration // how long each job runs, and how long the CPU is busy
		want        int
	}{
		"quick jobs":      {longWait / (2 * slots), busy, slots},
		"slow jobs":       {longWait, busy, 2},
		"waiting jobs":    {longWait, 0, slots},
		"an unknown load": {longWait, unknownLoad, slots},
	} {
		synctest.Test(t, func(t *testing.T) {
			machine := &cpus{turns: make(semaphore, 1), read: busyFor(c.busy)}
			for range slots {
				go func() {
					defer machine.acquire(context.Background(), 0)()
					await.Pass(c.takes)
				}()
			}
			await.Pass(longWait + time.Second)
			if got := machine.offer(slots); got != c.want {
				t.Errorf("with %s it offers %d slots, want %d", name, got, c.want)
			}
			await.Pass(2 * busy)
			if got := machine.offer(slots); got != slots {
				t.Errorf("after %s, an idle worker offers %d slots", name, got)
			}
		})
	}
}

func TestTheKernelTellsTheIdleTime(t *testing.T) {
	if idle := readIdleTime(); idle.known() != (runtime.GOOS == "linux") {
		t.Errorf("the reading is %+v", idle)
	}
}
