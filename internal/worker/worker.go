package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
)

// Config says how a worker works. All of it has a default.
type Config struct {
	Endpoint   endpoint.Config // addresses, TLS and logger; the worker sets its behaviour
	Python     string          // default: python3 beside this program, else in PATH
	Folder     string          // for temporary files, which can get as large as an index; default: os.TempDir()
	Cache      string          // a private folder that keeps the engine's bytecode for the next worker; default: none
	Slots      int             // builds that run at once; default: by the machine
	ShortSlots int             // other jobs that run beside them; default: by the machine
	JobMemory  int64           // bytes that a job may use; default: MemoryShare, divided by the slots
	JobCPUs    float64         // processors that a job may use; default: all
	Grace      time.Duration   // that jobs have to finish once the worker is told to stop
	Ray        bool            // spread large builds over the Ray cluster at RAY_ADDRESS
	ReadOnly   bool            // take only jobs that change no table, and so start without building test indexes
	// OnlyCleanup is the same for cleanups, which need no room on the table's disk.
	OnlyCleanup bool
	// Brief is for the only worker of a short session. It offers all index types untried, since no other worker could take one.
	Brief bool
	// LocalFiles says that a path names the same file here as on the masters.
	LocalFiles bool
	// MemoryShare is the percentage of this machine's or container's memory that is for jobs; default 80.
	MemoryShare int64
}

// Worker is a running worker.
type Worker struct {
	cfg           Config
	log           *slog.Logger
	endpoint      *endpoint.Endpoint
	python        string
	folder        *folder
	limits        *limits // nil: no cgroups
	sizes         sizes
	found         event         // by the self-test
	bytecode      bytecode      // from the self-test
	calls         chan struct{} // from masters
	probes        probes
	interruptions interruptions
	slots         slots
	pool          pool
	files         tablefs.FS

	unready atomic.Pointer[string] // why the worker is not ready; nil: it is

	stopping context.Context // done once Stop is called
	announce context.CancelFunc

	mu    sync.Mutex
	tasks map[string]*task // by invocation
}

// New makes a worker. It does nothing until Start.
func New(cfg Config) (*Worker, error) {
	w := &Worker{cfg: cfg, log: cfg.Endpoint.Logger, calls: make(chan struct{}, 1), tasks: map[string]*task{}}
	w.files.Cache = new(tablefs.Cache)
	w.unready.Store(new("no master has accepted it yet"))
	w.resize(cfg.sizes(1, 0)) // until Start has looked at the machine
	w.stopping, w.announce = context.WithCancel(context.Background())
	if w.log == nil {
		w.log = slog.New(slog.DiscardHandler)
	}
	own := cfg.Endpoint
	own.Name, own.Behaviour, own.Heard = "worker", w, w.heard
	var err error
	w.endpoint, err = endpoint.New(own)
	return w, err
}

func (w *Worker) resize(s sizes) { w.sizes, w.slots, w.pool.size = s, newSlots(s), s.short }

// Start tests pylance, and then takes jobs. Its error says what is missing and how to install it.
func (w *Worker) Start(ctx context.Context) (err error) {
	if w.python, err = findPython(w.cfg.Python); err != nil {
		return err
	}
	if err := w.setLimits(); err != nil {
		return err
	}
	if w.folder, err = newFolder(w.cfg.Folder); err != nil {
		return err
	}
	if w.found, err = w.selftest(ctx); err == nil {
		w.found.Does = withPins(w.found.Does)
		err = w.endpoint.Start(ctx)
	}
	if err != nil {
		w.pool.drain()
		return errors.Join(err, w.folder.remove())
	}
	if other := checkVersion(w.python, w.found.Pylance); other != nil {
		w.log.Warn("this worker only checks indexes, and takes no job that changes a table", "reason", other.Error(),
			"next", separateEnvironment.Next)
	}
	about := w.Status()
	w.log.Info("the worker takes jobs", "python", w.python, "engine", about.GetEngine(), "slots", about.GetSlots(),
		"short_slots", about.GetShortSlots(), "job_memory", w.sizes.memory)
	return nil
}

// Stop takes no more jobs, gives those at work their grace time, and hands back the rest. It waits for commits within ctx,
// and a few seconds for reports that no master takes. When it returns nil, nothing of the worker is running.
func (w *Worker) Stop(ctx context.Context) error {
	w.mu.Lock()
	w.announce()
	w.mu.Unlock()
	w.handBack(func(t *task) bool { return t.pid == 0 })
	grace := time.NewTimer(w.cfg.Grace)
	defer grace.Stop()
	select {
	case <-w.endpoint.Idle():
	case <-grace.C:
	case <-ctx.Done():
	}
	w.handBack(func(*task) bool { return true })
	select {
	case <-w.endpoint.Idle():
	case <-ctx.Done():
	}
	err := w.endpoint.Stop(ctx)
	if w.folder == nil {
		return err // it never started
	}
	done := make(chan struct{})
	go func() { <-w.endpoint.Idle(); w.pool.drain(); close(done) }()
	select {
	case <-done:
		return errors.Join(err, w.folder.remove())
	case <-ctx.Done():
		return errors.Join(err, fmt.Errorf("a process of the worker did not end: %w", ctx.Err()))
	}
}

// handBack stops jobs, so that other workers get them.
func (w *Worker) handBack(which func(*task) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.tasks {
		t.mu.Lock()
		stop := which(t)
		t.mu.Unlock()
		if stop {
			t.cancel(errStopped)
		}
	}
}

// Addr returns where dispatches are taken.
func (w *Worker) Addr() net.Addr { return w.endpoint.Addr() }

// HeartbeatAddr returns where heartbeats are answered.
func (w *Worker) HeartbeatAddr() net.Addr { return w.endpoint.HeartbeatAddr() }

// ProcessEpoch returns the start time that heartbeats tell.
func (w *Worker) ProcessEpoch() int64 { return w.endpoint.ProcessEpoch() }

// Status returns what heartbeats say of this worker: what it can do, and its jobs.
func (w *Worker) Status() *backend.TBackendInfo {
	info := &backend.TBackendInfo{}
	w.describe(info)
	return info
}

func (w *Worker) describe(info *backend.TBackendInfo) {
	info.Mutations, info.Protocol = w.found.Does, new(int32(job.WorkerProtocol))
	info.IndexTypes, info.Engine = w.found.Types, new("pylance "+w.found.Pylance)
	if w.cfg.Ray {
		*info.Engine += ", ray"
	}
	info.Slots, info.ShortSlots = new(int32(w.sizes.builds)), new(int32(w.slots.cpus.offer(w.sizes.short))) //nolint:gosec // at most maxSlots
	info.JobMemoryBytes, info.LocalFiles = w.jobMemory(), &w.cfg.LocalFiles
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopping.Err() != nil {
		info.Slots, info.ShortSlots = new(int32(0)), new(int32(0)) // send no more
	}
	for _, t := range w.tasks {
		info.Jobs = append(info.Jobs, t.progress())
	}
}

// jobMemory is what a job may use. With Ray no limit is announced: the cluster may grow, even from no nodes at all.
func (w *Worker) jobMemory() *int64 {
	if w.cfg.Ray {
		return nil
	}
	return new(w.sizes.memory)
}

// heard takes in a heartbeat, and adds to the answer.
func (w *Worker) heard(m *backend.TMasterInfo, answer *backend.TBackendInfo) {
	w.mu.Lock()
	for _, id := range m.CancelledInvocations {
		why := errCancelled
		if slices.Contains(m.AbandonedInvocations, id) {
			why = errAbandoned
		}
		if t := w.tasks[id]; t != nil {
			t.cancel(why)
		}
	}
	w.mu.Unlock()
	select {
	case w.calls <- struct{}{}:
	default: // one that was not looked at yet is enough
	}
	w.describe(answer)
}

// Dispatched accepts a job, to run it when a slot is free.
func (w *Worker) Dispatched(_ context.Context, d *backend.TLanceIndexJobDispatch) (*shared.TStatus, endpoint.Work, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.stopping.Err() != nil:
		return &shared.TStatus{StatusCode: shared.TStatusCode_CANCELLED, ErrorMsgs: []string{"this worker stops"}}, nil, nil
	case len(w.tasks) >= w.sizes.capacity():
		text := fmt.Sprintf("%d jobs wait here already", len(w.tasks))
		return &shared.TStatus{StatusCode: shared.TStatusCode_TOO_MANY_TASKS, ErrorMsgs: []string{text}}, nil, nil
	}
	return &shared.TStatus{StatusCode: shared.TStatusCode_OK}, func(ctx context.Context, to *endpoint.Endpoint) { w.run(ctx, d, to) }, nil
}
