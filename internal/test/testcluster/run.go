package testcluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/test/oracle"
)

// Plan describes one run.
type Plan struct {
	Dir      string
	Seed     uint64
	Over     time.Duration // of faults and load
	Clients  int
	Names    int    // of indexes; fewer mean more quarrels
	Notify   string // URL of a catalog's refresher; may be empty
	Logger   *slog.Logger
	Schedule Schedule // default: by the seed
}

// Run is a cluster under load and faults.
type Run struct {
	Cluster  *Cluster
	Backends []*Backend
	Recorder *oracle.Recorder
	Schedule Schedule
	Final    oracle.Final // what there was when all had settled

	plan     Plan
	load     *Load
	operator *client.Client
	clients  int
	side     sync.WaitGroup

	mu     sync.Mutex
	faults []error
}

// Perform runs a whole plan inside a bubble, and returns what broke the promise.
func Perform(plan Plan) (run *Run, faults []string) {
	random := rand.New(rand.NewPCG(plan.Seed, 0)) //nolint:gosec // repeatable on purpose
	r := &Run{plan: plan, clients: plan.Clients, Schedule: plan.Schedule}
	if r.Schedule == nil {
		r.Schedule = NewSchedule(random, plan.Over)
	}
	own := map[string]map[string]string{}
	if n := random.IntN(2 * masters); n < masters { // in every other run, one by chance
		own[masterName(n)] = Believer()
	}
	began := time.Now()
	r.Recorder = oracle.NewRecorder(func() oracle.Moment { return oracle.Moment(time.Since(began)) })
	r.Cluster = New(Config{Dir: plan.Dir, Masters: masters, Seed: plan.Seed, Logger: plan.Logger, Own: own, Overrides: map[string]string{
		"raft.snapshot_threshold": "60", "raft.trailing_logs": "20", "raft.snapshot_interval": "3s",
	}})
	err := r.prepare(random)
	if err == nil {
		r.suffer()
		r.Final, err = r.settle()
	}
	ending := r.end()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range append(r.faults, err, ending) {
		if e != nil {
			faults = append(faults, e.Error())
		}
	}
	if err == nil {
		faults = append(faults, oracle.Check(r.Recorder.Facts(), r.Final)...)
	}
	return r, faults
}

// check records the error of a call that must not fail.
func (r *Run) check(err error) {
	if err == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults = append(r.faults, err)
}

// aside runs f beside the schedule.
func (r *Run) aside(f func()) { r.side.Go(f) }

// operate makes a call as an operator. It may fail under faults.
func (r *Run) operate(f func(context.Context, *client.Client) error) {
	r.aside(func() {
		ctx, cancel := context.WithTimeout(context.Background(), asideTime)
		defer cancel()
		_ = f(ctx, r.operator)
	})
}

// set changes settings.
func set(ctx context.Context, c *client.Client, values map[string]string) error {
	change := map[string]*string{}
	for name, value := range values {
		change[name] = &value
	}
	_, err := c.ChangeSettings(ctx, change)
	return err
}

func (r *Run) startAll() {
	for _, m := range r.Cluster.Masters {
		if m.Down() {
			r.check(m.Start(context.Background()))
		}
	}
}

const (
	formingTime  = time.Minute
	settlingTime = 10 * time.Minute
)

// prepare forms the cluster, and adds the catalogs, backends and settings for the load.
func (r *Run) prepare(random *rand.Rand) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), formingTime)
	defer cancel()
	if err := r.Cluster.Start(ctx); err != nil {
		return err
	}
	if r.operator, err = r.Cluster.NewClient(r.clients, random); err != nil {
		return err
	}
	if _, err := r.Cluster.WaitLeader(formingTime); err != nil {
		return err
	}
	if err := set(ctx, r.operator, map[string]string{
		"admission.enabled": "true", "dispatch.interval": "1s", "dispatch.max_inflight_per_backend": "4", "backend.heartbeat_interval": "1s",
		"backend.rpc_timeout": "4s", "dispatch.send_window": "2s", "refresh.retry_interval": "2s",
	}); err != nil {
		return err
	}
	catalogs := map[string]catalog.Refresher{noop: {Kind: catalog.RefresherNone}}
	names := []string{noop}
	if r.plan.Notify != "" {
		catalogs[notifies] = catalog.Refresher{Kind: refresh.KindHTTP, URL: r.plan.Notify}
		names = append(names, notifies)
	}
	for name, refresher := range catalogs {
		if _, err := r.operator.PutCatalog(ctx, catalog.Catalog{Name: name, Store: storeName, Refresher: refresher}); err != nil {
			return err
		}
	}
	for n := range backends {
		b, err := StartBackend(r.Cluster, n, r.Recorder, rand.New(rand.NewPCG(r.plan.Seed, uint64(10+n)))) //nolint:gosec // repeatable on purpose
		if err != nil {
			return err
		}
		r.Backends = append(r.Backends, b)
		if _, err := r.operator.AddBackend(ctx, b.Registration()); err != nil {
			return err
		}
	}
	r.load, err = StartLoad(r.Cluster, r.Recorder, r.plan.Seed, r.clients, names, r.plan.Names)
	return err
}

// suffer carries out the schedule.
func (r *Run) suffer() {
	began := time.Now()
	for _, e := range r.Schedule {
		sleepUntil(began.Add(e.At))
		e.do(r)
	}
	sleepUntil(began.Add(r.plan.Over))
}

func sleepUntil(at time.Time) {
	t := time.NewTimer(time.Until(at))
	defer t.Stop()
	<-t.C
}

// settle ends all faults, waits until all jobs are at rest, and reads the results.
func (r *Run) settle() (oracle.Final, error) {
	r.Cluster.Net.Heal()
	for _, m := range r.Cluster.Masters {
		m.SetClock(0)
	}
	r.load.Stop()
	r.side.Wait()
	r.startAll()
	ctx, cancel := context.WithTimeout(context.Background(), settlingTime)
	defer cancel()
	if _, err := r.Cluster.WaitLeader(time.Minute); err != nil {
		return oracle.Final{}, fmt.Errorf("after all faults have ended: %w", err)
	}
	var err error
	if !Until(time.Minute, func() bool { // an election may still be due
		err = set(ctx, r.operator, map[string]string{"dispatch.paused": "false", "admission.enabled": "true", "dispatch.max_inflight_per_backend": "8"})
		return err == nil
	}) {
		return oracle.Final{}, fmt.Errorf("after all faults have ended: %w", err)
	}
	// Restart the backends, so that lost workers free their slots and waiting jobs can run.
	for _, b := range r.Backends {
		b.Restart()
	}
	if err := r.untilQuiet(ctx); err != nil {
		return oracle.Final{}, err
	}
	final, err := oracle.Read(ctx, r.operator, r.Recorder)
	if err != nil {
		return final, fmt.Errorf("after all faults have ended: %w", err)
	}
	final.Nodes, err = r.states(ctx)
	return final, err
}

// untilQuiet waits until no job is waiting or under way.
func (r *Run) untilQuiet(ctx context.Context) error {
	var busy string
	quiet := 0
	if Until(settlingTime, func() bool {
		if busy = r.busy(ctx); busy != "" {
			quiet = 0
		} else {
			quiet++
		}
		return quiet == 3 || ctx.Err() != nil
	}) && ctx.Err() == nil {
		return nil
	}
	return fmt.Errorf("%s after all faults have ended: %s", settlingTime, busy)
}

func (r *Run) busy(ctx context.Context) string {
	sleepUntil(time.Now().Add(time.Second))
	page, err := r.operator.Jobs(ctx, url.Values{"limit": {"1000"}})
	if err != nil {
		return err.Error()
	}
	for _, j := range page.Jobs {
		switch {
		case j.State == job.StateRunning:
		case j.State == job.StatePending:
		case j.State != job.StateUnknown && j.FenceHeld: // a refresh is under way
		default:
			continue
		}
		return fmt.Sprintf("job %d is %s, refresh %s %q", j.ID, j.State, j.Refresh.State, j.Refresh.LastFailure)
	}
	return ""
}

// states reads each master's state from its disk, once all have applied the same entries. A state file gets those up to a
// second later, when the memtable is flushed.
func (r *Run) states(ctx context.Context) (nodes []oracle.Node, err error) {
	var differs string
	same := Until(settlingTime, func() bool {
		applied := map[uint64]bool{}
		for _, m := range r.Cluster.Masters {
			s, err := r.operator.Node(ctx, m.Address())
			if err != nil {
				differs = err.Error()
				return false
			}
			applied[s.AppliedIndex] = true
		}
		if differs = fmt.Sprint(applied); len(applied) != 1 {
			return false
		}
		if nodes, err = r.stateFiles(); err != nil {
			return true
		}
		for _, n := range nodes {
			if !applied[n.Applied] {
				differs += fmt.Sprintf(", and the file of %s has %d", n.Name, n.Applied)
				return false
			}
		}
		return true
	})
	if !same {
		return nil, fmt.Errorf("the masters have not applied the same: %s", differs)
	}
	return nodes, err
}

// stateFiles reads copies of the masters' state files.
func (r *Run) stateFiles() (nodes []oracle.Node, err error) {
	synctest.Wait() // nobody writes now
	for _, m := range r.Cluster.Masters {
		file := filepath.Join(r.plan.Dir, "state-of-"+m.Name)
		if err := copyFile(m.StateFile(), file); err != nil {
			return nil, err
		}
		node, err := oracle.OpenState(m.Name, file)
		if err = errors.Join(err, os.Remove(file)); err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

func (r *Run) end() error {
	r.Cluster.Net.Heal()
	r.side.Wait()
	if r.load != nil {
		r.load.Stop()
	}
	err := r.Cluster.Stop()
	for _, b := range r.Backends {
		ctx, cancel := context.WithTimeout(context.Background(), endPatience)
		err = errors.Join(err, b.Stop(ctx))
		cancel()
	}
	if r.operator != nil {
		r.operator.Close()
	}
	return err
}
