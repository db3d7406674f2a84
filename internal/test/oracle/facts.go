package oracle

import (
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
)

// Moment is a time in nanoseconds of the recorder's clock.
type Moment int64

// Span is the time of a call. It took effect at one moment in between, if at all. To is Never if no answer came.
type Span struct{ From, To Moment }

// Never is later than every other moment.
const Never = Moment(1<<63 - 1)

// Submission is one request with its request id and its outcome. It includes repetitions: From is the first attempt, To
// the final answer.
type Submission struct {
	Span
	RequestID string
	Fence     Fence // of the name asked for
	Mutation  mutation.Kind
	// Job is the admitted job, or nil.
	Job *api.Job
	// Refused is the code of a refusal, or 0. Without Job and Refused, the outcome is unknown.
	Refused refuse.Code
	// Holder is the job that a FENCE_HELD refusal named.
	Holder job.ID
}

// Fence is the key of a fence.
type Fence struct{ Store, Locator, Index string }

// FenceOf is the fence that a job takes.
func FenceOf(j *api.Job) Fence {
	return Fence{Store: j.Target.Store, Locator: j.Target.Locator, Index: j.Target.IndexKey}
}

// Send is one dispatch as a backend received it.
type Send struct {
	At           Moment
	Backend      string // the backend's name in the test
	Job          job.ID
	Revision     job.Revision
	Invocation   string
	ProcessEpoch int64
}

// Report is a truthful result report by a backend. The backend repeats it until it is answered.
type Report struct {
	Span
	Job  job.ID
	Code job.ResultCode
	OK   bool // it was answered OK
	// Dropped is the master's reason for not using the report, or "".
	Dropped string
}

// Observation is a job as a client saw it.
type Observation struct {
	Span
	Job       job.ID
	Revision  job.Revision
	State     job.State
	FenceHeld bool
	Fence     Fence
}

// Facts are what was recorded while the cluster ran.
type Facts struct {
	Submissions  []Submission
	Sends        []Send
	Reports      []Report
	Observations []Observation
	// These are for checking what masters conclude about backend processes.
	Taken  []Taken
	Gone   []Gone
	Proofs []Proof
}

// Final is the result of the run.
type Final struct {
	Began, At Moment // when reading it began and ended
	Jobs      []api.Job
	Histories map[job.ID]api.History
	// Reasons explain each job that has not ended.
	Reasons map[job.ID][]explain.Reason
	Nodes   []Node
}

// Node is the state of one node.
type Node struct {
	Name    string
	Applied uint64
	Hash    string
	Fault   string // what is wrong with its state, or ""
}

// Recorder collects facts from many goroutines.
type Recorder struct {
	now func() Moment

	mu    sync.Mutex
	facts Facts
	seen  map[job.ID]Observation // the newest of each job that is kept

	proved map[job.ID]job.Proof // the proof of each job that was seen
}

// NewRecorder makes a recorder. A nil clock is the monotonic one.
func NewRecorder(now func() Moment) *Recorder {
	if now == nil {
		began := time.Now()
		now = func() Moment { return Moment(time.Since(began)) }
	}
	return &Recorder{now: now, seen: map[job.ID]Observation{}, proved: map[job.ID]job.Proof{}}
}

// Now is the time by the recorder's clock.
func (r *Recorder) Now() Moment { return r.now() }

// Submission records the outcome of a request. A job in the answer also counts as an observation.
func (r *Recorder) Submission(s Submission) {
	if s.Job != nil {
		r.Observed(s.Job, s.Span)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.facts.Submissions = append(r.facts.Submissions, s)
}

// Refused records a refusal, which was asked for at began. If an earlier attempt was lost, nobody knows what becomes of the
// request: then the refusal is a fact of its own.
func (r *Recorder) Refused(s Submission, began Moment, p *api.Problem) {
	if p.Lost {
		open := s
		open.To = Never
		r.Submission(open)
		s.RequestID += " as it was refused"
		s.From = began
	}
	s.Refused, s.Holder = p.Code, p.Holder
	r.Submission(s)
}

// Observed records a job from an answer or a linearizable read, and the time of that call. It drops repeated
// observations of a job without its fence.
func (r *Recorder) Observed(j *api.Job, s Span) {
	o := Observation{Span: s, Job: j.ID, Revision: j.Revision, State: j.State, FenceHeld: j.FenceHeld, Fence: FenceOf(j)}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.provedLocked(j, s.To)
	if before, known := r.seen[j.ID]; known && before.Revision == o.Revision && before.State == o.State && before.FenceHeld == o.FenceHeld && !o.FenceHeld {
		return
	}
	r.seen[j.ID] = o
	r.facts.Observations = append(r.facts.Observations, o)
}

// Sent records a dispatch at the present time.
func (r *Recorder) Sent(s Send) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.At = r.now()
	r.facts.Sends = append(r.facts.Sends, s)
}

// Reported records how a report was answered.
func (r *Recorder) Reported(p Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.facts.Reports = append(r.facts.Reports, p)
}

// Facts returns all facts so far.
func (r *Recorder) Facts() Facts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Facts{
		Submissions: slices.Clone(r.facts.Submissions), Sends: slices.Clone(r.facts.Sends),
		Reports: slices.Clone(r.facts.Reports), Observations: slices.Clone(r.facts.Observations),
		Taken: slices.Clone(r.facts.Taken), Gone: slices.Clone(r.facts.Gone), Proofs: slices.Clone(r.facts.Proofs),
	}
}

// Forget drops all facts. A restore needs this, since it loses jobs that were acknowledged after the snapshot.
func (r *Recorder) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.facts, r.seen, r.proved = Facts{}, map[job.ID]Observation{}, map[job.ID]job.Proof{}
}

// SentJobs returns how often each job was sent so far.
func (r *Recorder) SentJobs() map[job.ID]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[job.ID]int{}
	for _, s := range r.facts.Sends {
		out[s.Job]++
	}
	return out
}
