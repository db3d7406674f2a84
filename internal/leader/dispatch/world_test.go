package dispatch

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/test/logtest"
)

// world is what the masters of a test share: replicated state, a journal that can lose answers, backends that can
// misbehave, and one log. Time is the bubble's.
type world struct {
	t       *testing.T
	started time.Time

	mu      sync.Mutex
	state   *jobtest.State
	term    uint64
	leader  string // empty: none
	nodes   map[string]*node
	members int
	agree   bool
	suspend time.Duration

	registerer prometheus.Registerer // of the nodes made from now on

	lines      []line
	logs       *logtest.Buffer
	answers    map[string][]string // by command name: what becomes of the next proposals
	late       []job.Command       // in the log, not applied yet
	backends   map[job.BackendID]*fakeBackend
	secrets    map[string]string
	refresher  string    // what the refreshers do
	store      string    // how reading a table ends
	leaseFiles hold.List // in every table
	leaseReads int
	gates      map[string]chan struct{}

	writes   map[job.ID]int
	maybe    map[job.ID]bool     // written, and not refused: a worker may run
	takenBy  map[job.ID]int64    // the process that was there when it was written
	running  map[job.ID]job.Hash // journaled RUNNING, by secret hash
	markedAt []time.Duration
	sent     []string // secrets that were written
}

type line struct {
	at   time.Duration
	job  job.ID
	text string
}

// fakeBackend is how a backend behaves, and what its heartbeats have shown.
type fakeBackend struct {
	dial, answer string
	addr         string // what a dial reaches; empty: 10.0.0.1:9060
	status       backends.Status
	process      int64 // the one that is really there
	lists        bool  // its heartbeats list the jobs that hold its slots
}

// node is one master process: its dispatcher and its table of sends.
type node struct {
	w     *world
	name  string
	dead  bool
	sends *Sends
	d     *Dispatcher
}

func newWorld(t *testing.T) *world {
	w := &world{
		t: t, started: time.Now(), state: jobtest.Formed(), nodes: map[string]*node{},
		members: 1, agree: true, logs: &logtest.Buffer{},
		answers: map[string][]string{}, backends: map[job.BackendID]*fakeBackend{},
		secrets: map[string]string{}, gates: map[string]chan struct{}{},
		writes: map[job.ID]int{}, maybe: map[job.ID]bool{}, takenBy: map[job.ID]int64{}, running: map[job.ID]job.Hash{},
	}
	w.must(job.ChangeSettings{Header: w.header(), Values: []settings.Value{{Name: "admission.enabled", Value: "true"}}})
	w.must(job.PutCatalog{Header: w.header(), Catalog: catalog.Catalog{
		Name: "lake", Options: []catalog.Option{{Key: "endpoint", Value: "http://store:9000"}},
		Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
	}})
	return w
}

func (w *world) header() job.Header {
	return job.Header{At: times.Millis(time.Now().UnixMilli()), Actor: "operator"}
}

// must applies a command that sets a test up.
func (w *world) must(c job.Command) job.Answer {
	w.mu.Lock()
	change, refusal := w.state.Apply(c)
	w.mu.Unlock()
	if refusal != nil {
		w.t.Fatalf("%s: %v", c.Name(), refusal)
	}
	return change.Answer
}

// say logs what happened. w.mu is held.
func (w *world) say(id job.ID, format string, args ...any) {
	if id == 0 && len(w.lines) > 0 {
		id = w.lines[len(w.lines)-1].job // no job's own: it stays where it was said
	}
	w.lines = append(w.lines, line{time.Since(w.started), id, fmt.Sprintf(format, args...)})
}

func (w *world) tell(id job.ID, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.say(id, format, args...)
}

// drain returns what happened since the last call, sorted by time and then by job. Jobs do not wait for each other, so
// their order at one time is chance.
func (w *world) drain() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	slices.SortStableFunc(w.lines, func(a, b line) int {
		if a.at != b.at {
			return int(a.at - b.at)
		}
		return int(a.job - b.job)
	})
	var b strings.Builder
	for _, l := range w.lines {
		fmt.Fprintf(&b, "%-5s %s\n", l.at.Round(time.Millisecond), l.text)
	}
	w.lines = nil
	return b.String()
}

func (w *world) node(name string) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[name]
	if n == nil {
		n = &node{w: w, name: name, sends: NewSends()}
		d, err := New(Config{
			Proposer: n, Reader: n, Sender: n, Liveness: n, Term: n, Barrier: n, Membership: n,
			ClockAgreement: n, Resolver: n, Clock: n, Sends: n.sends,
			Spare:      n.spare,
			Access:     n.access,
			HoldFiles:  n.holdFiles,
			Referenced: func(context.Context, *job.Record) []int64 { return nil },
			Refreshers: refresh.NewRegistry(map[string]refresh.Refresher{"http": n}),
			Random:     rand.NewChaCha8(sha256.Sum256([]byte(name))),
			Registerer: w.registerer,
			Logger:     slog.New(slog.NewTextHandler(w.logs, &slog.HandlerOptions{Level: slog.LevelDebug})),
		})
		if err != nil {
			w.t.Fatal(err)
		}
		n.d = d
		w.nodes[name] = n
	}
	return n
}

// take returns what is to become of the next of these, empty when nothing was
// asked for. w.mu is held.
func (w *world) take(what string) string {
	script := w.answers[what]
	if len(script) == 0 {
		return ""
	}
	w.answers[what] = script[1:]
	return script[0]
}

// pass waits as a behaviour says: takes:DURATION (and what then, after a comma), or waits until a gate opens.
func (w *world) pass(ctx context.Context, behaviour, gate string) error {
	var open <-chan struct{}
	var timer <-chan time.Time
	switch {
	case behaviour == "waits":
		w.mu.Lock()
		if w.gates[gate] == nil {
			w.gates[gate] = make(chan struct{})
		}
		open = w.gates[gate]
		w.mu.Unlock()
	case behaviour == "hangs":
	case strings.HasPrefix(behaviour, "takes:"):
		duration, _, _ := strings.Cut(strings.TrimPrefix(behaviour, "takes:"), ",")
		d, err := time.ParseDuration(duration)
		if err != nil {
			w.t.Error(err)
		}
		timer = time.After(d)
	default:
		return nil
	}
	select {
	case <-open:
	case <-timer:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

var errLostAnswer = errors.New("leadership lost while committing log")

// Propose is the journal.
func (n *node) Propose(ctx context.Context, c job.Command) (job.Answer, error) {
	w := n.w
	w.mu.Lock()
	how := w.take(c.Name())
	w.mu.Unlock()
	if err := w.pass(ctx, how, "journal"); err != nil {
		return job.Answer{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if n.dead {
		return job.Answer{}, errors.New("the process is gone")
	}
	id := jobOf(c)
	if w.leader != n.name || how == "not-appended" {
		w.say(id, "journal %s of %s: not appended", c.Name(), n.name)
		return job.Answer{}, fmt.Errorf("%w: %s does not lead", job.ErrNotAppended, n.name)
	}
	switch how {
	case "lost":
		w.say(id, "journal %s: the answer is lost", c.Name())
		return job.Answer{}, errLostAnswer
	case "late":
		w.say(id, "journal %s: the answer is lost", c.Name())
		w.late = append(w.late, c)
		return job.Answer{}, errLostAnswer
	}
	change, refusal := w.apply(c)
	if how == "applied-lost" {
		w.say(id, "journal: the answer is lost")
		return job.Answer{}, errLostAnswer
	}
	if refusal != nil {
		return job.Answer{}, refusal
	}
	return change.Answer, nil
}

// apply applies a command and says what it did. w.mu is held.
func (w *world) apply(c job.Command) (job.Change, *refuse.Refusal) {
	change, refusal := w.state.Apply(c)
	if refusal != nil {
		w.say(jobOf(c), "journal %s refused: %s", c.Name(), refusal.Message)
		return change, refusal
	}
	if m, ok := c.(job.MarkRunning); ok {
		w.running[m.Job] = m.SecretHash
		w.markedAt = append(w.markedAt, time.Since(w.started))
	}
	for _, j := range change.Jobs {
		if j.New != nil {
			w.checkProof(j)
			w.say(j.New.ID, "journal %s job %d: %s", c.Name(), j.New.ID, difference(j))
		}
	}
	for _, n := range w.nodes {
		n.d.Wake()
	}
	return change, nil
}

// checkProof holds the proofs that the dispatcher finds against what really
// happened. w.mu is held.
func (w *world) checkProof(c job.JobChange) {
	proofs := []job.Proof{c.New.Dispatch.Proof}
	for _, e := range c.New.Dispatch.Evidence {
		proofs = append(proofs, e.Proof)
	}
	id := c.New.ID
	if slices.Contains(proofs, job.ProofNotEnqueued) && w.maybe[id] {
		w.t.Errorf("job %d is proven not enqueued, and a worker may run", id)
	}
	if slices.Contains(proofs, job.ProofProcessEpochGone) && w.maybe[id] &&
		w.takenBy[id] == w.backends[c.New.Dispatch.BackendID].process {
		w.t.Errorf("the process of job %d is proven gone, and is there", id)
	}
}

func difference(c job.JobChange) string {
	r := c.New
	var parts []string
	old := &job.Record{}
	if c.Old != nil {
		old = c.Old
	}
	if old.State != r.State {
		parts = append(parts, r.State.String())
	}
	if c.Old != nil && old.Refresh.State != r.Refresh.State {
		parts = append(parts, "refresh "+r.Refresh.State.String())
	}
	if c.Old != nil && old.LateRefresh.State != r.LateRefresh.State {
		parts = append(parts, "late refresh "+r.LateRefresh.State.String())
	}
	if n := len(r.Attempts); n > len(old.Attempts) || n > 0 && r.Attempts[n-1] != old.Attempts[n-1] {
		parts = append(parts, fmt.Sprintf("attempt ended: %s (%s)", r.Attempts[n-1].Code, r.Attempts[n-1].Message))
	}
	if r.Settling != "" && old.Settling == "" {
		parts = append(parts, "settling")
	}
	if old.HoldsSlot() != r.HoldsSlot() {
		if r.HoldsSlot() {
			parts = append(parts, fmt.Sprintf("slot held on backend %d", r.Dispatch.BackendID))
		} else {
			parts = append(parts, "slot free ("+r.Dispatch.Proof.String()+")")
		}
	}
	if len(r.Dispatch.Evidence) > len(old.Dispatch.Evidence) {
		parts = append(parts, "evidence "+r.Dispatch.Evidence[len(r.Dispatch.Evidence)-1].Proof.String())
	}
	text := strings.Join(parts, ", ")
	if old.State != r.State && r.Result != nil {
		text += fmt.Sprintf("\n%5s   %s: %s", "", r.Result.Code, r.Result.Message)
		if r.Result.Code == 0 {
			text = strings.Join(parts, ", ") + fmt.Sprintf("\n%5s   %s: %s", "", r.Result.Reason, r.Result.Message)
		}
	}
	return text
}

func jobOf(c job.Command) job.ID {
	switch c := c.(type) {
	case job.MarkRunning:
		return c.Job
	case job.Complete:
		return c.Job
	case job.RecordTermination:
		return c.Job
	case job.RecordLateResult:
		return c.Job
	case job.RefreshStart:
		return c.Job
	case job.RefreshFinish:
		return c.Job
	case job.RejectBeforeDispatch:
		return c.Job
	case job.Cancel:
		return c.Job
	default:
		return 0
	}
}

// Barrier applies what is in the log.
func (n *node) Barrier(ctx context.Context) error {
	w := n.w
	w.mu.Lock()
	defer w.mu.Unlock()
	how := w.take("BARRIER")
	if how != "" || w.leader != n.name || ctx.Err() != nil {
		w.say(0, "barrier of %s: failed", n.name)
		return errors.New("no quorum")
	}
	w.say(0, "barrier")
	w.catchUp()
	return nil
}

func (w *world) catchUp() {
	late := w.late
	w.late = nil
	for _, c := range late {
		_, _ = w.apply(c) // a refusal is in the log
	}
}

func (n *node) Read(show func(*job.Live)) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	show(n.w.state.Live)
}

func (n *node) Job(id job.ID) (*job.Record, error) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	if n.w.take("READ") != "" {
		return nil, errors.New("the state file cannot be read")
	}
	return n.w.state.Job(id), nil
}

func (n *node) Term() (uint64, bool) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.w.term, n.w.leader == n.name
}

func (n *node) Members() int {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.w.members
}

func (n *node) AgreesWithMajority() bool {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return n.w.agree
}

func (n *node) SinceBoot() (time.Duration, error) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	return time.Since(n.w.started) + n.w.suspend, nil
}

func (n *node) Resolve(ctx context.Context, reference string) (string, error) {
	w := n.w
	w.mu.Lock()
	value, ok := w.secrets[reference]
	w.mu.Unlock()
	if err := w.pass(ctx, value, reference); err != nil {
		return "", fmt.Errorf("%s could not be read in time", reference)
	}
	if !ok {
		return "", fmt.Errorf("%s is missing", reference)
	}
	return value, nil
}

// access is that of a catalog that vends a key with a long token, unless the store is said to fail.
func (n *node) access(context.Context, job.Target, source.Need) (storage.Options, error) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	switch n.w.store {
	case "down":
		return nil, &lance.Error{Code: lance.Unreadable, Reason: "no answer from the catalog", Down: true}
	case "denied":
		return nil, &lance.Error{Code: lance.Unreadable, Reason: "the catalog denies access", Denied: true, Step: remedy.Do("check the key")}
	}
	return storage.Options{storage.Vended: "lake", storage.S3Token: strings.Repeat("t", maxOptionValue+1)}, nil
}

func (n *node) spare(ctx context.Context, _ *job.Record, _ bool) (job.Spared, error) {
	n.w.mu.Lock()
	how := n.w.store
	n.w.mu.Unlock()
	switch how {
	case "down":
		return job.Spared{}, &lance.Error{Code: lance.Unreadable, Reason: "no answer from the store", Down: true}
	case "damaged":
		return job.Spared{}, &lance.Error{Code: lance.ManifestDamaged, Reason: "the manifest is cut off"}
	}
	return job.Spared{}, n.w.pass(ctx, how, "store")
}

func (n *node) Status(id job.BackendID) (backends.Status, bool) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	b := n.w.backends[id]
	if b == nil {
		return backends.Status{}, false
	}
	s := b.status
	if s.Worker != nil && s.Alive {
		s.LastOK, s.OKAsked = time.Now(), time.Now() // it answers all the time
	}
	if b.lists {
		s.Worker = new(*s.Worker)
		for _, rec := range n.w.state.SlotHolders(id) {
			s.Worker.Jobs = append(s.Worker.Jobs, backendapi.Progress{InvocationID: rec.Dispatch.InvocationID})
		}
	}
	s.Observations = slices.Clone(s.Observations)
	return s, true
}

func (n *node) Refresh(ctx context.Context, _ refresh.Spec, a refresh.Attempt) (string, error) {
	n.w.mu.Lock()
	how := n.w.take(fmt.Sprintf("REFRESH %d", a.Job))
	if how == "" {
		how = n.w.refresher
	}
	n.w.say(job.ID(a.Job), "refresh job %d, attempt %d", a.Job, a.Number)
	n.w.mu.Unlock()
	if err := n.w.pass(ctx, how, "refresh"); err != nil {
		return "", fmt.Errorf("the refresh did not end in time: %w", err)
	}
	switch how {
	case "fails":
		return "", errors.New("HTTP 503")
	case "silent":
		return "", nil
	}
	return "HTTP 200", nil
}

func (n *node) Size(i *backendapi.Invocation) (int, error) {
	size := len(i.Record.Snapshot.SchemaContract) + 200
	for k, v := range i.StorageOptions {
		size += len(k) + len(v)
	}
	return size, nil
}

func (n *node) holdFiles(context.Context, *job.Record, time.Time) (hold.List, error) {
	n.w.mu.Lock()
	defer n.w.mu.Unlock()
	n.w.leaseReads++
	return n.w.leaseFiles, nil
}
