package app

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Between two collections the heap grows by smallHeap, within Go's default of 100 % and leastGrowth.
const smallHeap, leastGrowth = 64 << 20, 40

// LimitHeapGrowth has the process collect garbage sooner while its heap is large, unless GOGC is set. A large heap is
// mostly tables, which stay, so Go's default would double a leader's memory to save little CPU.
var LimitHeapGrowth = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		paceCollector(struct{}{})
	}
})

// paceCollector runs again after each collection, which finds its object unreachable.
func paceCollector(none struct{}) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(growthPercent(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), paceCollector, none)
}

func growthPercent(live uint64) int {
	return max(int(100*smallHeap/max(live, smallHeap)), leastGrowth)
}
