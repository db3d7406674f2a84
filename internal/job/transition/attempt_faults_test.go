package transition_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const faultyDeadline = 2 * time.Hour

// faulty is one build on one worker. Each step takes a minute.
type faulty struct {
	t     *testing.T
	state *jobtest.State
	now   times.Millis
}

func newFaulty(t *testing.T, level int32) *faulty {
	f := &faulty{t: t, state: jobtest.FormedAt(level)}
	f.must(job.ChangeSettings{Header: f.head(), Values: []settings.Value{{Name: "admission.enabled", Value: "true"}}})
	f.must(job.PutCatalog{Header: f.head(), Catalog: catalog.Catalog{Name: "a", Store: "s", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	f.must(job.AddBackend{Header: f.head(), Worker: true, Address: job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}})
	f.must(job.Admit{
		Header: f.head(), Snapshot: job.Snapshot{DatasetVersion: 1, Source: job.SnapshotCaller, SchemaContract: "{}"},
		Spec:   job.Spec{Mutation: mutation.Create, IndexType: indextype.BTree, Column: "c", MaxNumPartitions: 1, MaxNumSubVectors: 1, ExecuteDeadline: times.Duration(faultyDeadline)},
		Target: job.Target{Catalog: "a", Store: "s", Database: "d", Table: "t", Provider: job.Provider, Locator: "s3://b/1", IndexName: "x", IndexKey: "x"},
	})
	return f
}

func (f *faulty) head() job.Header { f.now += 60_000; return job.Header{At: f.now, Actor: "ann"} }

func (f *faulty) must(c job.Command) *job.Record {
	f.t.Helper()
	change, refusal := f.state.Apply(c)
	if refusal != nil {
		f.t.Fatalf("%s: %v", c.Name(), refusal)
	}
	return change.Answer.Job
}

// send starts an attempt, and returns the command that ends it.
func (f *faulty) send(code job.ResultCode, outcome job.WorkerOutcome) job.Complete {
	f.t.Helper()
	r := f.must(job.MarkRunning{
		Header: f.head(), Job: 1, Expected: f.state.Job(1).Revision, Backend: 1, ProcessEpoch: 5, InvocationID: fmt.Sprint(f.now),
		SecretHash: job.Hash{1}, DeadlineAt: f.now + 10,
	})
	return job.Complete{Header: f.head(), Identity: r.Identity(), Code: code, Outcome: outcome, Proof: job.ProofNone, MayRetry: true}
}

func TestOnlyRealFailuresCount(t *testing.T) {
	f := newFaulty(t, 2)
	for failures := range 5 {
		for range 2 * settings.MaxAttempts {
			if r := f.must(f.send(job.CodeResourceRejected, job.OutcomeUnreachable)); !r.Waiting() || !r.Stalled() || len(r.Attempts) != failures+1 {
				t.Fatalf("after %d failures the job is %s with the attempts %+v", failures, r.State, r.Attempts)
			}
		}
		f.must(f.send(job.CodeResourceRejected, job.OutcomeFailed))
	}
	if r := f.state.Job(1); r.State != job.StateNotCommitted || r.Stalled() {
		t.Errorf("after five failures the job is %s", r.State)
	}
}

// Masters of the last release settle for ever and journal every refresh, so level 1 must too.
func TestLevelOneEndsJobsAsReleased(t *testing.T) {
	f := newFaulty(t, 1)
	for range 100 {
		f.must(f.send(job.CodeNativeIO, ""))
	}
	if r := f.must(f.send(job.CodeNativeOK, "")); r.Refresh.State != job.RefreshRequired {
		t.Errorf("the refresh is %s", r.Refresh.State)
	}
}

func TestGivingUpKeepsTheNextStep(t *testing.T) {
	f := newFaulty(t, 2)
	for range 10 {
		c := f.send(job.CodeNativeIO, job.OutcomeUnknown)
		c.Message, c.MayRetry = strings.Repeat("x", safetext.MaxMessage), false
		if r := f.must(c); r.State == job.StateUnknown {
			if r.Open() || !strings.HasSuffix(r.Result.Message, "submit the job again if needed") {
				t.Errorf("open: %v, and it says %q", r.Open(), r.Result.Message)
			}
			return
		}
	}
	t.Error("it still settles after 20 minutes")
}

// The last attempt is lost, long after the others, and may run until its deadline.
func TestSettlingOutlastsTheLastAttempt(t *testing.T) {
	for _, most := range []int{2, settings.MaxAttempts} {
		f := newFaulty(t, 2)
		f.must(job.ChangeSettings{Header: f.head(), Values: []settings.Value{{Name: "job.max_attempts", Value: fmt.Sprint(most)}}})
		for range most - 1 {
			f.must(f.send(job.CodeResourceRejected, job.OutcomeFailed))
		}
		f.now += 3_600_000
		r := f.must(f.send(job.CodeNoTrustedResult, ""))
		lostAt := f.now
		for tries := 0; r.Open() && tries < 100; tries++ {
			r = f.must(f.send(job.CodeNativeIO, job.OutcomeUnknown))
		}
		if waited := time.Duration(f.now-lostAt) * time.Millisecond; r.State != job.StateUnknown || waited < faultyDeadline+10*time.Minute {
			t.Errorf("of %d attempts: the job is %s %s after the last was lost", most, r.State, waited)
		}
	}
}

func TestOutcomesAndFiguresAreBounded(t *testing.T) {
	f := newFaulty(t, 2)
	done := f.send(job.CodeNativeOK, job.OutcomeDone)
	var many job.Figures
	for i := range job.MaxFigures + 1 {
		many = append(many, job.Figure{Name: fmt.Sprintf("f%02d", i)})
	}
	for name, spoil := range map[string]func(*job.Complete){
		"unknown outcome": func(c *job.Complete) { c.Outcome = "fine" },
		"too many":        func(c *job.Complete) { c.Figures = many },
		"unsorted":        func(c *job.Complete) { c.Figures = job.Figures{{Name: "b"}, {Name: "a"}} },
		"twice":           func(c *job.Complete) { c.Figures = job.Figures{{Name: "a"}, {Name: "a"}} },
		"long name":       func(c *job.Complete) { c.Figures = job.Figures{{Name: strings.Repeat("a", job.MaxFigureName+1)}} },
	} {
		c := done
		spoil(&c)
		if _, refusal := f.state.Apply(c); refusal == nil || refusal.Code != refuse.CodeInvalid {
			t.Errorf("%s: got %v", name, refusal)
		}
	}
}
