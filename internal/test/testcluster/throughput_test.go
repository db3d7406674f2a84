package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

// The submitters stay within the default quotas of 64 jobs in a catalog and 256 in all.
const submitters, benchCatalogs = 192, 4

// BenchmarkJobsPerSecond takes jobs from submission over HTTP to their end, with three masters on loopback that sync to
// disk, and backends that report at once. The baseline is the same cluster with backends that are no workers.
func BenchmarkJobsPerSecond(b *testing.B) {
	scale, err := strconv.ParseFloat(cmp.Or(os.Getenv("LANCEMASTER_BENCH_SCALE"), "1"), 64)
	check(b, err)
	f := newFleet(b)

	// The caps allow a burst at the start of each interval, so the baseline is what the second one adds.
	remove := f.add(16, simworker.Config{})
	burst := f.run(16)
	capped := 16 / f.run(16).Seconds()
	b.Logf("the first 16 jobs of plain backends took %s", burst)
	remove()

	f.add(100, simworker.Config{Slots: 2, ShortSlots: 2})
	jobs, before := max(int(20_000*scale), submitters), cpuTime(b)
	rate := float64(jobs) / f.run(jobs).Seconds()
	cpu := (cpuTime(b) - before) / time.Duration(jobs)
	fmt.Printf("figure:\tjobs a second in a cluster\t%.0f a second, %.0fx (%.1f ms of CPU a job in masters, workers and clients together)\t"+
		"%.1f a second with other backends\tat least 500\n", rate, rate/capped, cpu.Seconds()*1000, capped)
}

func cpuTime(tb testing.TB) time.Duration {
	var usage syscall.Rusage
	check(tb, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// fleet is a cluster on loopback, in real time.
type fleet struct {
	b       *testing.B
	clients []*client.Client
	tables  atomic.Int64
	waiting sync.Map // by table: a channel that is closed when a backend has done its job
}

func newFleet(b *testing.B) *fleet {
	var members, addresses []string
	peers := programs.FreeAddresses(b, masters)
	for n, peer := range peers {
		members = append(members, masterName(n)+"="+peer)
	}
	for n := range masters {
		cfg, err := config.Load("", nil, map[string]string{
			"node_id": masterName(n), "data_dir": b.TempDir(), "cluster.members": strings.Join(members, ","),
			"raft.listen": peers[n], "report.listen": "127.0.0.1:0", "http.listen": "127.0.0.1:0",
		})
		check(b, err)
		a, err := app.New(cfg, app.Options{Logger: slog.New(slog.NewJSONHandler(io.Discard, nil))}) //nolint:sloglint // logging is part of the cost
		check(b, err)
		b.Cleanup(func() { check(b, a.Stop(context.Background())) })
		check(b, a.Start(b.Context()))
		addresses = append(addresses, a.Addrs().HTTP)
	}
	f := &fleet{b: b}
	for range submitters {
		c, err := client.New(client.Config{Addresses: addresses, Timeout: time.Minute})
		check(b, err)
		b.Cleanup(c.Close)
		f.clients = append(f.clients, c)
	}
	check(b, set(b.Context(), f.clients[0], map[string]string{"admission.enabled": "true"}))
	for n := range benchCatalogs {
		_, err := f.clients[0].PutCatalog(b.Context(), catalog.Catalog{Name: fmt.Sprint("c", n), Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
		check(b, err)
	}
	return f
}

// add registers backends, and returns a function that removes them.
func (f *fleet) add(n int, cfg simworker.Config) (remove func()) {
	ctx, c := f.b.Context(), f.clients[0]
	cfg.Work = func(d *simworker.Dispatch) (time.Duration, *simworker.Report) {
		if done, ok := f.waiting.LoadAndDelete(d.DatasetURI); ok {
			close(done.(chan struct{})) //nolint:errcheck // nothing else is stored
		}
		return 0, simworker.Result(d, job.OutcomeDone, map[string]int64{job.FigureRows: 1000, job.FigureBytesWritten: 1 << 20})
	}
	var ids []job.BackendID
	for range n {
		w, err := simworker.Start(cfg)
		check(f.b, err)
		f.b.Cleanup(func() { check(f.b, w.Stop(context.Background())) })
		var added api.Backend
		if cfg.Slots > 0 {
			added, err = c.RegisterWorker(ctx, w.Address())
		} else {
			added, err = c.AddBackend(ctx, api.NewBackend{Address: w.Address()})
		}
		check(f.b, err)
		ids = append(ids, added.ID)
	}
	return func() {
		for _, id := range ids {
			_, err := c.RemoveBackend(ctx, id)
			check(f.b, err)
		}
	}
}

// run returns how long some jobs take until all are committed and have released their locks.
func (f *fleet) run(jobs int) time.Duration {
	ctx, cancel := context.WithTimeout(f.b.Context(), 10*time.Minute)
	defer cancel()
	began, last := time.Now(), f.tables.Load()+int64(jobs)
	var all sync.WaitGroup
	for i, c := range f.clients {
		all.Go(func() {
			for n := f.tables.Add(1); n <= last && ctx.Err() == nil; n = f.tables.Add(1) {
				if err := f.submit(ctx, c, fmt.Sprint("c", i%benchCatalogs), fmt.Sprint("s3://bucket/t", n)); err != nil {
					f.b.Error(err)
					cancel()
				}
			}
		})
	}
	all.Wait()
	none := func(query url.Values) bool {
		list, err := f.clients[0].Jobs(ctx, query)
		check(f.b, err)
		return len(list.Jobs) == 0
	}
	if !Until(time.Minute, func() bool { return none(url.Values{"open": {"true"}}) }) {
		f.b.Fatal("jobs stay open")
	}
	took := time.Since(began)
	if !none(url.Values{"state": {"NOT_COMMITTED"}}) || !none(url.Values{"state": {"UNKNOWN"}}) {
		f.b.Fatal("not all jobs have committed")
	}
	return took
}

// submit submits a job, and waits until a backend has it.
func (f *fleet) submit(ctx context.Context, c *client.Client, catalog, table string) error {
	done := make(chan struct{})
	f.waiting.Store(table, done)
	for {
		_, err := c.Submit(ctx, jobtest.Submission(mutation.Create, catalog, table, "i"))
		if err == nil {
			break
		}
		if !overQuota(err) { // the reports of earlier jobs are on their way
			return err
		}
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func overQuota(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && (p.Code == refuse.CodeQuotaCatalog || p.Code == refuse.CodeQuotaGlobal)
}
