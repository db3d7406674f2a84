package oracle

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
)

// maxFaults limits the output of one check. The first few faults show what is wrong.
const maxFaults = 50

// Check returns what breaks the promise. An empty result means that all is well.
func Check(f Facts, final Final) []string {
	c := &checker{facts: f, final: final, jobs: map[job.ID]*api.Job{}}
	for i := range final.Jobs {
		j := &final.Jobs[i]
		if c.jobs[j.ID] != nil {
			c.fault("job %d is listed twice", j.ID)
		}
		c.jobs[j.ID] = j
	}
	c.sends()
	c.submissions()
	for _, j := range final.Jobs {
		c.record(&j)
		c.history(&j)
	}
	c.fences()
	c.reports()
	c.proofs()
	c.observations()
	c.seenFences()
	c.nodes()
	return c.faults
}

type checker struct {
	facts  Facts
	final  Final
	jobs   map[job.ID]*api.Job
	faults []string
}

func (c *checker) fault(format string, args ...any) {
	switch {
	case len(c.faults) < maxFaults:
		c.faults = append(c.faults, fmt.Sprintf(format, args...))
	case len(c.faults) == maxFaults:
		c.faults = append(c.faults, "and more")
	}
}

// sends checks that each job and each invocation was sent at most once, after it was journaled.
func (c *checker) sends() {
	byJob, byInvocation := map[job.ID]Send{}, map[string]Send{}
	for _, s := range c.facts.Sends {
		if first, again := byJob[s.Job]; again {
			c.fault("job %d was sent to %s as %s and to %s as %s", s.Job, first.Backend, first.Invocation, s.Backend, s.Invocation)
		}
		byJob[s.Job] = s
		if first, again := byInvocation[s.Invocation]; again {
			c.fault("invocation %s was sent for job %d and for job %d", s.Invocation, first.Job, s.Job)
		}
		byInvocation[s.Invocation] = s
		j := c.jobs[s.Job]
		switch {
		case j == nil:
			c.fault("job %d was sent to %s and is not there", s.Job, s.Backend)
		case !j.Dispatch.Dispatched():
			c.fault("job %d was sent to %s and its record says that it was not", s.Job, s.Backend)
		case j.Dispatch.InvocationID != s.Invocation || j.Dispatch.Revision != s.Revision || j.Dispatch.ProcessEpoch != s.ProcessEpoch:
			c.fault("job %d was sent as %s, revision %d, epoch %d, and its record says %s, %d, %d", s.Job, s.Invocation, s.Revision,
				s.ProcessEpoch, j.Dispatch.InvocationID, j.Dispatch.Revision, j.Dispatch.ProcessEpoch)
		}
	}
}

// submissions checks that every acknowledged job is there.
func (c *checker) submissions() {
	byRequest := map[string]job.ID{}
	for _, j := range c.final.Jobs {
		if other, taken := byRequest[j.RequestID]; taken && j.RequestID != "" {
			c.fault("jobs %d and %d have the request id %s", other, j.ID, j.RequestID)
		}
		byRequest[j.RequestID] = j.ID
	}
	for _, s := range c.facts.Submissions {
		id, there := byRequest[s.RequestID]
		switch {
		case s.Job == nil && s.Refused != 0 && there:
			c.fault("request %s was refused with %s and became job %d", s.RequestID, s.Refused, id)
		case s.Job == nil:
		case !there:
			c.fault("request %s was acknowledged as job %d, and no job has it", s.RequestID, s.Job.ID)
		case id != s.Job.ID:
			c.fault("request %s was acknowledged as job %d and is job %d", s.RequestID, s.Job.ID, id)
		case !sameIntent(s.Job, c.jobs[id]):
			c.fault("job %d was acknowledged as %+v %+v and is %+v %+v", id, s.Job.Target, s.Job.Spec, c.jobs[id].Target, c.jobs[id].Spec)
		case FenceOf(c.jobs[id]) != s.Fence || c.jobs[id].Spec.Mutation != s.Mutation:
			c.fault("request %s asked for %s of %+v and became job %d, %s of %+v", s.RequestID, s.Mutation, s.Fence, id,
				c.jobs[id].Spec.Mutation, FenceOf(c.jobs[id]))
		}
	}
}

func sameIntent(a, b *api.Job) bool {
	return a.Target == b.Target && reflect.DeepEqual(a.Spec, b.Spec) && a.Snapshot == b.Snapshot && a.Creator == b.Creator && a.CreatedAt == b.CreatedAt
}

// record checks what must be true of every job at the end.
func (c *checker) record(j *api.Job) {
	fault := func(wrong bool, what string) {
		if wrong {
			c.fault("job %d (%s, refresh %s, revision %d): %s", j.ID, j.State, j.Refresh.State, j.Revision, what)
		}
	}
	// Other rules apply after a release by an operator or a restore.
	undisturbed := j.ForceRelease == nil && j.SlotRelease == nil && j.QuarantinedAt == 0
	fault(j.State == job.StateCommitted && j.Refresh.State == job.RefreshNotRequired, "COMMITTED, and no refresh was owed")
	fault(j.State == job.StateUnknown && !j.FenceHeld && j.ForceRelease == nil, "its fence is free, and nobody released it")
	fault(j.State != job.StateUnknown && j.FenceHeld == released(j.State, j.Refresh.State), "the fence is held against the rule")
	fault(j.IsOpen != (j.FenceHeld || j.SlotHeld), "open is not fence or slot")
	fault(!j.State.Terminal() && !j.FenceHeld, "it has not ended, and its fence is free")
	fault(undisturbed && j.Dispatch.Dispatched() && j.SlotHeld == j.Dispatch.Proof.Proves(), "the slot is held against its proof")
	fault(j.State == job.StateRunning, "it is still RUNNING")
	fault(j.State == job.StatePending && len(c.final.Reasons[j.ID]) == 0, "it is PENDING, and nothing says why")
}

// released tells whether this outcome frees the fence.
func released(state job.State, refresh job.RefreshState) bool {
	known := state == job.StateCommitted || state == job.StateNotCommitted
	return known && (refresh == job.RefreshNotRequired || refresh == job.RefreshDone)
}

// history checks that a job's events lead to its record, step by step.
func (c *checker) history(j *api.Job) {
	h := c.final.Histories[j.ID]
	if len(h.Events) == 0 {
		c.fault("job %d has no history", j.ID)
		return
	}
	running := 0
	for i, e := range h.Events {
		if e.To == job.StateRunning && e.From != job.StateRunning {
			running++
		}
		if i == 0 {
			if e.Revision != 0 || e.To != job.StatePending {
				c.fault("the history of job %d begins with %+v", j.ID, e)
			}
			continue
		}
		before := h.Events[i-1]
		gap := h.Dropped > 0 && e.Revision == before.Revision+1+job.Revision(h.Dropped)
		if !gap && (e.Revision != before.Revision+1 || e.From != before.To) || e.Index <= before.Index || e.Term < before.Term {
			c.fault("event %d of job %d, %+v, does not follow %+v", i, j.ID, e, before)
		}
		if !edge(e) {
			c.fault("job %d went from %s to %s by %s", j.ID, e.From, e.To, e.Kind)
		}
	}
	if running > 1 {
		c.fault("job %d entered RUNNING %d times", j.ID, running)
	}
	if last := h.Events[len(h.Events)-1]; last.To != j.State || last.Revision != j.Revision {
		c.fault("job %d is %s at revision %d, and its history ends with %+v", j.ID, j.State, j.Revision, last)
	}
}

// edge tells whether a job may change in this way.
func edge(e job.Event) bool {
	if e.From == e.To {
		return true
	}
	if e.From == job.StatePending {
		return e.To == job.StateRunning || e.To == job.StateNotCommitted || e.To == job.StateUnknown && e.Kind == job.EventQuarantined
	}
	return e.From == job.StateRunning && e.To.Terminal()
}

// held is the time in which a job had its fence, in positions of the Raft log.
type held struct {
	job      job.ID
	from, to uint64 // to is 0 while it holds it
}

// fences checks that each fence had one owner at a time, by the order of the journal.
func (c *checker) fences() {
	fences := map[Fence][]held{}
	for _, j := range c.final.Jobs {
		h := c.final.Histories[j.ID]
		if len(h.Events) == 0 {
			continue
		}
		span := held{job: j.ID, from: h.Events[0].Index}
		for _, e := range h.Events {
			if released(e.To, e.ToRefresh) || e.Kind == job.EventForceReleased {
				span.to = e.Index
				break
			}
		}
		if (span.to == 0) != j.FenceHeld {
			c.fault("job %d: its fence is held: %v, and by its history it was released at entry %d", j.ID, j.FenceHeld, span.to)
		}
		fences[FenceOf(&j)] = append(fences[FenceOf(&j)], span)
	}
	for fence, spans := range fences {
		slices.SortFunc(spans, func(a, b held) int { return cmp.Compare(a.from, b.from) })
		for i := 1; i < len(spans); i++ {
			if a, b := spans[i-1], spans[i]; a.to == 0 || a.to >= b.from {
				c.fault("job %d took the fence %+v at entry %d, and job %d had it from %d to %d", b.job, fence, b.from, a.job, a.from, a.to)
			}
		}
	}
}

// reports checks that every report that was answered OK has had its effect.
func (c *checker) reports() {
	for _, r := range c.facts.Reports {
		j := c.jobs[r.Job]
		if !r.OK || r.Dropped != "" || j == nil || r.To >= c.final.Began {
			continue
		}
		late := slices.ContainsFunc(j.LateResults, func(l job.LateResult) bool { return l.Code == r.Code })
		if !late && (j.Result == nil || j.Result.Code != r.Code) {
			c.fault("the report of %s for job %d was answered OK without a word, and the job is %s with %+v", r.Code, r.Job, j.State, j.Result)
		}
	}
}

// observations checks that no client saw a job go back to an older revision.
func (c *checker) observations() {
	byJob := map[job.ID][]Observation{}
	for _, o := range c.facts.Observations {
		byJob[o.Job] = append(byJob[o.Job], o)
	}
	for id, list := range byJob {
		c.forward(id, list)
		for _, o := range list {
			if j := c.jobs[id]; j == nil || j.Revision < o.Revision {
				c.fault("a client was shown job %d at revision %d, and afterwards it is %+v", id, o.Revision, j)
				break
			}
		}
	}
}

// forward finds an observation that shows an older revision than one that had already ended.
func (c *checker) forward(id job.ID, list []Observation) {
	byEnd := slices.SortedFunc(slices.Values(list), func(a, b Observation) int { return cmp.Compare(a.To, b.To) })
	byStart := slices.SortedFunc(slices.Values(list), func(a, b Observation) int { return cmp.Compare(a.From, b.From) })
	newest, ended := Observation{Revision: -1}, 0
	for _, o := range byStart {
		for ended < len(byEnd) && byEnd[ended].To < o.From {
			if byEnd[ended].Revision > newest.Revision {
				newest = byEnd[ended]
			}
			ended++
		}
		if o.Revision < newest.Revision || o.Revision == newest.Revision && (o.State != newest.State || o.FenceHeld != newest.FenceHeld) {
			c.fault("a client was shown job %d as %s at revision %d, fence held: %v, and after that as %s at revision %d, fence held: %v", id,
				newest.State, newest.Revision, newest.FenceHeld, o.State, o.Revision, o.FenceHeld)
		}
	}
}

// nodes checks that nodes with the same applied index have the same state.
func (c *checker) nodes() {
	first := map[uint64]Node{}
	for _, n := range c.final.Nodes {
		if n.Fault != "" {
			c.fault("the state of %s: %s", n.Name, n.Fault)
		}
		if other, known := first[n.Applied]; known && other.Hash != n.Hash {
			c.fault("%s and %s have both applied entry %d, and their states differ: %s, %s", other.Name, n.Name, n.Applied, other.Hash, n.Hash)
		}
		first[n.Applied] = n
	}
}
