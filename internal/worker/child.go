package worker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/worker/keyring"
	"github.com/lancemaster/lancemaster/internal/worker/plans"
)

// noPylance is the exit code of an engine without pylance.
const noPylance = 3

// maxEvent bounds a child's line, in bytes. A result may have the measurements of many indexes.
const maxEvent = 512 << 10

// maxQuestion bounds the line of a "plan" instead, which may list all files of a table.
const maxQuestion = 512 << 20

// event is a line that a child writes; see engine/protocol.py.
type event struct {
	Event string

	Stage string // of "progress"
	Done  int64
	Total int64
	Unit  string

	Need int64 // of "memory": bytes, about; 0 is not known

	URI      string // of "object_version" and "create_object"
	Skip     int
	To       string
	Source   string
	BeforeMs int64 `json:"before_ms"` // of "noncurrent"

	Question job.Retired // of "clones"

	Plan plans.Question // of "plan"

	Drafts []string // of "drafts"

	Figures map[string]int64 // of "figures" and "result"

	Measurements []job.Measurement // of "result"
	Losses       json.RawMessage   // of "result"
	Integrity    json.RawMessage   // of "result"; read later, so that a bad one does not cost the result

	Outcome     job.WorkerOutcome // of "result"
	Reason      reason.Code
	Skipped     []job.SkippedIndex
	Message     string       // the whole line
	Parts       reason.Parts // of Message
	Notices     reason.Remarks
	Retry       bool
	Starved     bool // the job would not fit its memory
	Back        bool // the worker stopped
	Version     int64
	Transaction string
	Probed      bool // the store has just passed the probe

	Pylance string // of the self-test's "result"
	Types   []string
	Does    []string // mutations
}

// child is a process that has loaded pylance, and runs one job at a time.
type child struct {
	pid    int
	events chan event    // closed when it writes no more
	gone   chan struct{} // closed when it, its descendants and its folder are gone
	in     io.WriteCloser
	group  *group // nil: no cgroup
	limit  int64  // of memory
	need   int64  // of memory, as the engine says
	temp   string // its TMPDIR
	jobs   int    // that it was given

	// How it ended; read after gone.
	state   *os.ProcessState
	stderr  tail
	starved atomic.Bool // of memory

	mu     sync.Mutex
	reaped bool // or about to be: then its id may become another's
}

// launch says how a child is started.
type launch struct {
	ray     bool
	compile bool     // it leaves the engine's bytecode in its folder, unless that has it
	hidden  []string // variables that it must not see
	vended  bool     // its jobs ask a keyring
	retries int      // how often its job has run out of memory
}

// start starts a child, with a folder and a group of its own.
func (w *Worker) start(how launch) (*child, error) {
	dir, err := os.MkdirTemp(w.folder.path, "job-")
	if err != nil {
		return nil, err
	}
	c := &child{events: make(chan event), gone: make(chan struct{}), limit: w.sizes.memory, temp: filepath.Join(dir, "tmp")}
	if err := c.start(w, dir, how); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot start %s: %w", w.python, err), c.group.remove(), os.RemoveAll(dir))
	}
	return c, nil
}

func (c *child) start(w *Worker, dir string, how launch) (err error) {
	if err := errors.Join(unpack(dir, w.bytecode), os.Mkdir(c.temp, 0o700)); err != nil {
		return err
	}
	if c.group, err = w.limits.group(); err != nil {
		return err
	}
	args := []string{"-E", "-B", "-m", "engine"}
	if how.ray {
		args = append(args, "--ray")
	}
	if how.compile {
		args = append(args, "--compile")
	}
	cmd := exec.CommandContext(context.Background(), w.python, args...) //nolint:gosec // the operator names it, and end kills it
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.SysProcAttr = dir, environment(c.temp, how.hidden), &c.stderr, attributes()
	cmd.Env = append(cmd.Env, w.budget(how.retries))
	if how.vended {
		direct := strings.TrimPrefix(cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy"))+","+keyring.Host, ",")
		cmd.Env = append(cmd.Env, "NO_PROXY="+direct, "no_proxy="+direct)
	}
	cmd.WaitDelay = time.Second
	if c.in, err = cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	started := make(chan error)
	go c.live(cmd, out, started)
	return <-started
}

// live starts the process and stays with it to its end. Linux kills a child when the thread that started it ends, so it
// keeps its thread.
func (c *child) live(cmd *exec.Cmd, out io.Reader, started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer keepCapabilities()() // or whatever this thread starts later would inherit it
	if err := cmd.Start(); err != nil {
		started <- err
		return
	}
	c.pid = cmd.Process.Pid
	if err := c.group.add(c.pid); err != nil {
		_ = cmd.Process.Kill() // it would run without limits
		_ = cmd.Wait()
		started <- err
		return
	}
	preferAsVictim(c.pid)
	started <- nil
	go c.killOrphans()
	var reading sync.WaitGroup
	reading.Go(func() { c.read(out) }) // on this thread, each line would cost two switches
	reading.Wait()
	awaitEnd(c.pid)
	c.mu.Lock()
	c.reaped = true
	c.mu.Unlock()
	_ = cmd.Wait() // the state says it all
	c.state = cmd.ProcessState
	if c.group.outOfMemory() {
		c.starved.Store(true)
	}
	_ = c.group.remove() // what is left goes with the worker's own group
	_ = os.RemoveAll(cmd.Dir)
	close(c.gone)
}

// read passes the process's events on, until it writes no more.
func (c *child) read(out io.Reader) {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, maxQuestion)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		taken, line, err := bufio.ScanLines(data, atEOF)
		if cmp.Or(taken, len(data)) > maxEvent && !isQuestion(data) {
			return 0, nil, bufio.ErrTooLong
		}
		return taken, line, err
	})
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			c.events <- e
		} else if isQuestion(lines.Bytes()) { // the child waits for an answer, which says that this is no question
			c.events <- event{Event: "plan"}
		}
	}
	if lines.Err() != nil { // no engine of ours writes such lines
		c.kill()
	}
	close(c.events)
}

func isQuestion(line []byte) bool { return bytes.HasPrefix(line, []byte(`{"event": "plan"`)) }

// killOrphans kills what the process leaves behind, which would keep its output open.
func (c *child) killOrphans() {
	if awaitEnd(c.pid) {
		c.kill()
	}
}

// starvedError says that a job has exceeded its memory limit.
type starvedError struct{ error }

// crashError says that a job's process has ended by a fault of its own, as when Lance aborts.
type crashError struct{ error }

// hasCrashed reports whether that has happened. A lack of memory ends in SIGKILL.
func (c *child) hasCrashed() bool {
	status, _ := c.state.Sys().(syscall.WaitStatus)
	return slices.Contains([]syscall.Signal{syscall.SIGABRT, syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGILL}, status.Signal())
}

// death says how the child ended.
func (c *child) death() error {
	need := ""
	if c.need > c.limit {
		need = fmt.Sprintf("; it needs about %d MiB", c.need>>20)
	}
	switch {
	case c.starved.Load():
		return starvedError{fmt.Errorf("the job needed more memory than its limit of %d MiB%s", c.limit>>20, need)}
	case c.hasCrashed():
		return crashError{fmt.Errorf("the job's process has crashed (%s)", c.state)}
	case !c.state.Exited():
		return fmt.Errorf("the job's process was killed (%s); most often the machine has too little memory then%s", c.state, need)
	}
	return fmt.Errorf("the job's process ended with %s: %s", c.state, &c.stderr)
}

// kill kills the process and its descendants.
func (c *child) kill() { c.signal(syscall.SIGKILL) }

func (c *child) signal(s syscall.Signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.reaped {
		_ = syscall.Kill(-c.pid, s) // the process group that it leads
	}
}

func (c *child) alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.reaped
}

// spent reports whether the process must not run another job: it has run many, has grown, or has left temporary files.
func (c *child) spent() bool {
	left, err := os.ReadDir(c.temp)
	return c.jobs >= warmJobs || err != nil || len(left) > 0 || memoryOf(c.pid) > min(warmMemory, c.limit)
}

// end kills the child and waits until it is gone.
func (c *child) end() {
	c.kill()
	for range c.events {
	}
	<-c.gone
}

// send writes a line to the child. One that is gone cannot read it; its events say so.
func (c *child) send(line any) {
	if text, err := json.Marshal(line); err == nil {
		_, _ = c.in.Write(append(text, '\n'))
	}
}

// selftest has pylance build, commit and query an index of each type.
func (w *Worker) selftest(ctx context.Context) (_ event, err error) {
	cache := bytecodeCacheIn(w.cfg.Cache)
	w.bytecode = cache.load()
	c, err := w.start(launch{ray: w.cfg.Ray, compile: true})
	if err != nil {
		return event{}, err
	}
	defer func() {
		if err == nil && (w.cfg.ReadOnly || w.cfg.OnlyCleanup || w.cfg.Brief && !c.spent()) { // loading pylance takes longer than most jobs
			w.pool.add(access{}.credentials(), c)
		} else {
			c.end()
		}
	}()
	defer context.AfterFunc(ctx, c.kill)()
	c.send(map[string]bool{"selftest": true, "read_only": w.cfg.ReadOnly, "only_cleanup": w.cfg.OnlyCleanup, "brief": w.cfg.Brief})
	for e := range c.events {
		switch {
		case e.Event != "result":
		case e.Outcome == job.OutcomeDone:
			w.keepBytecode(cache, os.DirFS(filepath.Dir(c.temp)))
			return e, nil
		default:
			return event{}, errors.New(e.Message)
		}
	}
	<-c.gone
	if ctx.Err() != nil {
		return event{}, fmt.Errorf("the worker's self-test was stopped: %w", context.Cause(ctx))
	}
	return event{}, w.whyNoEngine(ctx, c)
}

// keepBytecode takes what the self-test has compiled, for later processes and later workers.
func (w *Worker) keepBytecode(cache bytecodeCache, folder fs.FS) {
	if !w.bytecode.lacksAnyOf(folder) {
		return
	}
	w.bytecode = readBytecode(folder)
	if err := cache.save(w.bytecode); err != nil {
		w.log.Debug("the engine's bytecode is not kept, so the next start is slower", "error", err)
	}
}

// whyNoEngine explains the end of a child that has not finished its self-test.
func (w *Worker) whyNoEngine(ctx context.Context, c *child) error {
	if c.state.ExitCode() == noPylance {
		return fmt.Errorf("%w: %s", ErrNoPylance, &c.stderr)
	}
	if unusable, found := errors.AsType[*PythonError](Check(ctx, w.python)); found {
		return unusable
	}
	return fmt.Errorf("cannot build indexes with %s: %w", w.python, c.death())
}

// environment is this process's own, which may hold credentials for object stores, without the settings of lancemaster
// and the hidden variables.
func environment(dir string, hidden []string) []string {
	var own []string
	for _, kv := range os.Environ() {
		name, _, _ := strings.Cut(kv, "=")
		if !strings.HasPrefix(name, "LANCEMASTER_") && !slices.Contains(hidden, strings.ToUpper(name)) {
			own = append(own, kv)
		}
	}
	// The engine spreads its matrix products over threads itself, and those of OpenBLAS would spin beside them.
	return append(own, "TMPDIR="+dir, "LANCE_LOG=error", "OPENBLAS_NUM_THREADS=1")
}

// tail keeps the end of what is written to it.
type tail struct{ text []byte }

func (t *tail) Write(p []byte) (int, error) {
	const most = 500
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-most):]
	return len(p), nil
}

func (t *tail) String() string { return strings.TrimSpace(string(t.text)) }
