//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/oracle"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

const (
	submitters = 3
	readers    = 2
	// Pauses between submissions. They keep the load small, so that elections succeed on a small machine.
	shortestPause, longestPause = 5 * time.Millisecond, 60 * time.Millisecond
	// quietDeadline is the execute deadline of a job whose backend never reports.
	quietDeadline = 6 * time.Second
	// wanted is the number of index names that clients compete for.
	wanted = 6
)

// load is clients that submit, read and release, and backends that answer in many ways.
type load struct {
	c       *cluster
	ctx     context.Context // ends new work
	end     context.CancelFunc
	running sync.WaitGroup
	numbers atomic.Int64
	acked   atomic.Int64
	reports atomic.Int64 // that backends have yet to make
	gentle  atomic.Bool  // backends do nothing that makes an outcome UNKNOWN

	mu       sync.Mutex
	open     []*submission // not answered when the load ended
	jobs     []job.ID      // admitted ones, for readers
	failures []error       // of calls that are safe to repeat
}

type submission struct {
	intake.Submission
	fence oracle.Fence
	from  oracle.Moment
}

// newLoad sets the scripts of the backends; start begins the clients.
func newLoad(c *cluster) *load {
	l := &load{c: c}
	for i, b := range c.backends {
		r := dice(c.t, fmt.Sprintf("reports of backend %d", i))
		var mu sync.Mutex
		anyMaster := func() string { // one report in three goes to whichever master
			mu.Lock()
			defer mu.Unlock()
			if n := r.IntN(3 * len(c.nodes)); n < len(c.nodes) {
				return c.nodes[n].report()
			}
			return ""
		}
		b.OnSubmit(func(d *backend.TLanceIndexJobDispatch) scripted.Answer { return l.behave(b, d, anyMaster) })
	}
	return l
}

func (l *load) start() {
	l.ctx, l.end = context.WithCancel(context.Background())
	l.c.t.Cleanup(func() { l.stop() })
	for i := range submitters {
		r, cl := dice(l.c.t, fmt.Sprintf("submitter %d", i)), l.c.newClient()
		l.running.Go(func() { l.submit(r, cl) })
	}
	for i := range readers {
		r, cl := dice(l.c.t, fmt.Sprintf("reader %d", i)), l.c.newClient()
		l.running.Go(func() { l.read(r, cl) })
	}
	cl := l.c.newClient()
	l.running.Go(func() { l.operate(cl) })
}

// stop ends the clients.
func (l *load) stop() {
	if l.end != nil {
		l.end()
	}
	l.running.Wait()
}

// behave decides by the index name, so a seed gives each job the same fate in every run.
func (l *load) behave(b *scripted.Backend, d *backend.TLanceIndexJobDispatch, to func() string) scripted.Answer {
	h := fnv.New32a()
	fmt.Fprint(h, d.IndexName, d.JobID)
	reports := func(code shared.TLanceIndexResultCode) func(context.Context) {
		delay := time.Duration(h.Sum32()>>8%400) * time.Millisecond
		l.reports.Add(1)
		return func(ctx context.Context) {
			defer l.reports.Add(-1)
			select {
			case <-time.After(delay):
				b.ReportUntilTaken(ctx, to, scripted.ResultOf(d, code))
			case <-ctx.Done():
			}
		}
	}
	lot := h.Sum32() % 20
	if l.gentle.Load() {
		lot = 19
	}
	switch lot {
	case 0, 1:
		return scripted.Answer{Status: shared.TStatusCode_CANCELLED, Text: "not today"}
	case 2:
		return scripted.Answer{Cut: true}
	case 3: // accepted and never heard of again
		return scripted.Answer{}
	case 4:
		return scripted.Answer{Then: reports(shared.TLanceIndexResultCode_NATIVE_IO)}
	case 5, 6:
		return scripted.Answer{Then: reports(shared.TLanceIndexResultCode_NATIVE_COMMIT_CONFLICT)}
	case 7: // the answer is lost, the report comes
		return scripted.Answer{Cut: true, Then: reports(shared.TLanceIndexResultCode_NATIVE_OK)}
	default:
		return scripted.Answer{Then: reports(shared.TLanceIndexResultCode_NATIVE_OK)}
	}
}

// next makes a submission. Half of them compete for the same few names.
func (l *load) next(r *rand.Rand) *submission {
	n := l.numbers.Add(1)
	index := fmt.Sprintf("own_%d", n)
	if r.IntN(2) == 0 {
		index = fmt.Sprintf("wanted_%d", r.IntN(wanted))
	}
	s := submissionOf(fmt.Sprintf("t%d", r.IntN(2)), index)
	s.RequestID, s.Name = fmt.Sprintf("request-%d", n), fmt.Sprintf("t%d", r.IntN(3))
	s.Mutation, s.ExecuteDeadline = [...]mutation.Kind{mutation.Create, mutation.Replace}[r.IntN(2)], times.Duration(quietDeadline)
	return &submission{Submission: s, fence: oracle.Fence{Store: storeName, Locator: s.Table, Index: index}}
}

// submissionOf asks for an index on a table that no master can read.
func submissionOf(table, index string) intake.Submission {
	return intake.Submission{
		RequestID: "request-" + index, Catalog: catalogName, Database: "db", Table: "s3://bucket/" + table, Column: "id", IndexName: index,
		Mutation: mutation.Create, IndexType: "btree", DatasetVersion: 7, SchemaContract: idContract,
	}
}

// idContract is the schema contract of a column id of type int64.
const idContract = `{"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}`

func (l *load) submit(r *rand.Rand, cl *client.Client) {
	for l.pause(between(r, shortestPause, longestPause)) {
		s := l.next(r)
		s.from = l.c.recorder.Now()
		if !l.send(l.ctx, cl, s) {
			l.mu.Lock()
			l.open = append(l.open, s)
			l.mu.Unlock()
		}
	}
}

// pause waits, and returns false if the load has ended.
func (l *load) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-l.ctx.Done():
		return false
	}
}

// send repeats a submission until it is answered, and records the answer.
func (l *load) send(ctx context.Context, cl *client.Client, s *submission) bool {
	fact := oracle.Submission{RequestID: s.RequestID, Fence: s.fence, Mutation: s.Mutation}
	for ctx.Err() == nil {
		began := l.c.recorder.Now()
		attempt, cancel := context.WithTimeout(ctx, patience)
		answer, err := cl.Submit(attempt, s.Submission)
		cancel()
		fact.Span = oracle.Span{From: s.from, To: l.c.recorder.Now()}
		refused, _ := errors.AsType[*api.Problem](err)
		switch {
		case err == nil:
			fact.Job = answer.Job
			l.c.recorder.Submission(fact)
			l.acked.Add(1)
			l.mu.Lock()
			l.jobs = append(l.jobs, answer.Job.ID)
			l.mu.Unlock()
			return true
		case refused != nil && refused.Code == refuse.CodeFenceHeld:
			l.c.recorder.Refused(fact, began, refused)
			return true
		case ctx.Err() == nil:
			l.failed(fmt.Errorf("submitting %s: %w", s.RequestID, err))
		}
	}
	return false
}

// failed records that a call failed although it was safe to repeat.
func (l *load) failed(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = append(l.failures, err)
}

// read reads jobs, both new ones and older ones.
func (l *load) read(r *rand.Rand, cl *client.Client) {
	for l.pause(between(r, shortestPause, longestPause)) {
		l.mu.Lock()
		var id job.ID
		if n := len(l.jobs); n > 0 {
			id = l.jobs[max(0, n-1-r.IntN(20))]
		}
		l.mu.Unlock()
		if id != 0 {
			l.look(cl, id)
		}
	}
}

func (l *load) look(cl *client.Client, id job.ID) {
	attempt, cancel := context.WithTimeout(l.ctx, patience)
	defer cancel()
	from := l.c.recorder.Now()
	j, err := cl.Job(attempt, id)
	switch {
	case err == nil:
		l.c.recorder.Observed(&j, oracle.Span{From: from, To: l.c.recorder.Now()})
	case l.ctx.Err() == nil:
		l.failed(fmt.Errorf("reading job %d: %w", id, err))
	}
}

// operate releases UNKNOWN jobs, as an operator would.
func (l *load) operate(cl *client.Client) {
	for l.pause(time.Second) {
		l.release(l.ctx, cl)
	}
}

// release releases the UNKNOWN jobs that may be released by now. It returns how many are left.
func (l *load) release(ctx context.Context, cl *client.Client) (left int) {
	page, err := cl.Jobs(ctx, url.Values{"state": {"UNKNOWN"}, "unresolved": {"true"}, "limit": {"1000"}})
	if err != nil {
		return -1
	}
	for _, j := range page.Jobs {
		from := l.c.recorder.Now()
		done, err := cl.ForceRelease(ctx, j.ID, api.Verb{Note: "the worker is known to be gone"})
		if err != nil {
			left++
			continue
		}
		l.c.recorder.Observed(&done, oracle.Span{From: from, To: l.c.recorder.Now()})
	}
	return left
}

// settle ends the load. Every submission gets its answer, and every job ends.
func (l *load) settle() {
	t := l.c.t
	t.Helper()
	l.stop()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	for _, s := range l.open {
		if !l.send(ctx, l.c.api, s) {
			t.Fatalf("request %s gets no answer", s.RequestID)
		}
	}
	programs.Eventually(t, 2*patience, func() string {
		if n := l.reports.Load(); n > 0 {
			return fmt.Sprintf("%d reports were not answered", n)
		}
		for _, q := range []url.Values{{"state": {"PENDING,RUNNING"}}, {"refresh_state": {"REQUIRED,RUNNING,FAILED"}}} {
			page, err := l.c.api.Jobs(ctx, q)
			if err != nil {
				return "listing jobs: " + err.Error()
			}
			if len(page.Jobs) > 0 {
				j := page.Jobs[0]
				return fmt.Sprintf("%d jobs have not ended: job %d is %s, refresh %s", len(page.Jobs), j.ID, j.State, j.Refresh.State)
			}
		}
		return ""
	})
}

// until waits for this many more acknowledged submissions. They show that the cluster works.
func (l *load) until(more int64) {
	l.c.t.Helper()
	begun := l.acked.Load()
	programs.Eventually(l.c.t, patience, func() string {
		if now := l.acked.Load(); now < begun+more {
			return fmt.Sprintf("%d of %d submissions were acknowledged", now-begun, more)
		}
		return ""
	})
}

// forget drops all earlier jobs and unanswered submissions.
func (l *load) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open, l.jobs, l.failures = nil, nil, nil
}

// noFailures fails the test if a call that is safe to repeat has failed.
func (l *load) noFailures() {
	l.c.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, err := range l.failures {
		if i == 5 {
			break
		}
		l.c.t.Errorf("a call that is safe to repeat failed: %v", err)
	}
}
