//go:build bench

package upkeep

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// These measure in virtual time, which only a test can have.

func scaled(n int) int {
	scale, _ := strconv.ParseFloat(cmp.Or(os.Getenv("LANCEMASTER_BENCH_SCALE"), "1"), 64)
	return max(int(float64(n)*scale), 1000)
}

func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails for no argument given here
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// fleet puts indexed tables that were written two days ago under the default rule, beside workers with many slots.
func (w *world) fleet(tables int, took time.Duration) {
	const workers = 1000
	w.locked(func() {
		w.more, w.short, w.took, w.shortSlots = workers, workers, took, make(chan struct{}, workers)
	})
	for n := range tables {
		w.write(fmt.Sprint("t", n), 100_000)
		w.locked(func() {
			d := w.tables[fmt.Sprintf("s3://lake/t%d.lance", n)]
			d.Indexes = []lance.Index{{Name: "vec_idx", Type: indextype.IVFPQ, Metric: lance.L2, FieldIDs: []int32{1}, Covers: roaring.BitmapOf(0)}}
			w.commit(d)
		})
	}
	w.wait(2 * day)
	w.keep(rule.Rule{Tables: "lake/**"})
	w.wait(time.Hour)
}

// An event is a write with its notice, and all that follows: poll, plan, status, admission, the job's end, and the next plan.
func TestBenchEvent(t *testing.T) {
	const events = 1000
	each := func(tables int) (cpu time.Duration) {
		play(t, func(w *world) {
			w.set("upkeep.requests_per_second", "10000")
			w.fleet(tables, 0)
			w.wait(discovery.ListEvery / 2) // a listing is part of the idle cost, and would be charged to these few seconds
			runtime.GC()
			began := cpuTime()
			for n := range events {
				name := fmt.Sprint("t", n*(tables/events))
				w.write(name, 10_000)
				w.notify("s3://lake/" + name + ".lance")
				w.wait(time.Millisecond)
			}
			w.wait(pace.SoonestPoll / 2)
			cpu = (cpuTime() - began) / events
			if jobs := len(w.jobs()); jobs < events*9/10 {
				t.Errorf("only %d of %d events led to a job", jobs, events)
			}
		})
		return cpu
	}
	few, many := each(events), each(scaled(100_000))
	fmt.Printf("figure:\tCPU for one event, %d tables\t%.2f ms, %.2fx\t%.2f ms with %d tables\twithin 2x\n",
		scaled(100_000), many.Seconds()*1000, float64(many)/float64(few), few.Seconds()*1000, events)
}

// One table in a hundred is written each minute, and one of the others each ten seconds. The leader changes twice a day.
func TestBenchDay(t *testing.T) {
	playEveryRound(t, func(w *world) {
		tables, dice := scaled(100_000), rand.New(rand.NewPCG(1, 1))
		w.fleet(tables, 5*time.Second)
		requests, usd := map[objectstore.Request]float64{}, 0.0
		count := func(sign float64) {
			for _, kind := range []objectstore.Request{objectstore.Head, objectstore.Get, objectstore.List} {
				n := sign * testutil.ToFloat64(w.service.metrics.storeRequests.WithLabelValues(string(kind)))
				requests[kind], usd = requests[kind]+n, usd+n*kind.Price()
			}
		}
		count(-1)
		var worst time.Duration
		for minute := range 24 * 60 {
			for n := range tables / 100 {
				w.write(fmt.Sprint("t", n), 10)
			}
			for range max(6*tables/100_000, 1) {
				w.write(fmt.Sprint("t", dice.IntN(tables)), 10)
			}
			if minute%720 == 360 {
				count(1)
				w.restart()
			}
			if w.wait(time.Minute); minute%5 == 0 {
				lag, _ := w.lag()
				worst = max(worst, lag)
				w.jobs()
			}
		}
		count(1)
		hourly := float64(tables) * 24 * (objectstore.List.Price() + objectstore.Get.Price())
		fmt.Printf("figure:\tpolling %d tables for a day, 1 %% busy\t%.2f USD: %.0f HEAD, %.0f GET, %.0f LIST\t%.2f USD to open each hourly\tunder 10 USD\n",
			tables, usd, requests[objectstore.Head], requests[objectstore.Get], requests[objectstore.List], hourly)
		fmt.Printf("figure:\tthe longest lag on that day, with 2 failovers\t%s\t1h by the rule\twithin the rule\n", times.FormatDuration(worst))
	})
}
