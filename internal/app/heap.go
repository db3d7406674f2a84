package app

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Between two collections the heap grows by smallHeap, but at least by leastGrowth percent.
const smallHeap, leastGrowth = 64 << 20, 40

// The most by which a small heap grows, in percent. A service keeps Go's default. A session ends soon, so CPU time matters
// more than a few megabytes.
const serviceGrowth, sessionGrowth = 100, 400

var pacing sync.Once

// LimitHeapGrowth has the process collect garbage sooner while its heap is large, unless GOGC is set. A large heap is
// mostly tables, which stay, so Go's default would double a leader's memory to save little CPU.
func LimitHeapGrowth() { pace(serviceGrowth) }

// CollectRarely is LimitHeapGrowth for a command that runs its own master, and also collects later while the heap is small.
func CollectRarely() { pace(sessionGrowth) }

func pace(mostGrowth int) {
	pacing.Do(func() {
		if os.Getenv("GOGC") == "" {
			paceCollector(mostGrowth)
		}
	})
}

// paceCollector runs again after each collection, which finds its object unreachable.
func paceCollector(mostGrowth int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(growthPercent(live[0].Value.Uint64(), mostGrowth))
	runtime.AddCleanup(new(*byte), paceCollector, mostGrowth)
}

func growthPercent(live uint64, most int) int {
	return min(max(int(100*smallHeap/max(live, 1<<20)), leastGrowth), most)
}
