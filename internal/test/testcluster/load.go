package testcluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/oracle"
)

const (
	// executeDeadline applies to every job.
	executeDeadline = 20 * time.Second
	// Pauses of a client between two calls.
	shortestPause, longestPause = 20 * time.Millisecond, 900 * time.Millisecond
	// callPatience bounds one call of a client.
	callPatience = 15 * time.Second

	storeName = "objects"
	noop      = "noop"   // the catalog whose refresher is none
	notifies  = "notify" // the catalog that notifies over HTTP
)

// Load is clients that submit, read, cancel and release.
type Load struct {
	cluster  *Cluster
	recorder *oracle.Recorder
	catalogs []string
	names    int // that clients quarrel over

	ctx     context.Context
	end     context.CancelFunc
	running sync.WaitGroup
	numbers atomic.Int64

	mu   sync.Mutex
	jobs []job.ID // that were admitted
	open []request
}

// request is a submission with its request id, and what is known about its outcome.
type request struct {
	intake.Submission
	from oracle.Moment
	lost bool // an attempt may have been carried out
}

// ClientAddr is the address of the nth client.
func ClientAddr(n int) netip.Addr { return nth("127.0.2.", n) }

// NewClient makes a client at the nth address. It tries the masters in a random order.
func (c *Cluster) NewClient(n int, random *rand.Rand) (*client.Client, error) {
	var addresses []string
	for _, i := range random.Perm(len(c.Masters)) {
		addresses = append(addresses, c.Masters[i].Address())
	}
	return client.New(client.Config{Addresses: addresses, Dial: c.Net.Host(ClientAddr(n)).Dial, Timeout: 5 * time.Second})
}

// StartLoad starts clients. Each has its own random numbers from the seed.
func StartLoad(c *Cluster, recorder *oracle.Recorder, seed uint64, clients int, catalogs []string, names int) (*Load, error) {
	l := &Load{cluster: c, recorder: recorder, catalogs: catalogs, names: names}
	l.ctx, l.end = context.WithCancel(context.Background())
	for n := range clients {
		random := rand.New(rand.NewPCG(seed, uint64(100+n))) //nolint:gosec // repeatable on purpose
		api, err := c.NewClient(n, random)
		if err != nil {
			return nil, err
		}
		l.running.Go(func() {
			defer api.Close()
			l.drive(api, random)
		})
	}
	return l, nil
}

// Stop ends the clients, and records the requests that never got an answer.
func (l *Load) Stop() {
	l.end()
	l.running.Wait()
	for _, r := range l.open {
		l.recorder.Submission(l.fact(r, oracle.Never))
	}
	l.open = nil
}

func (l *Load) drive(c *client.Client, random *rand.Rand) {
	for l.pause(shortestPause + time.Duration(random.Int64N(int64(longestPause-shortestPause)))) {
		switch n := random.IntN(100); {
		case n < 40:
			l.submit(c, l.next(random))
		case n < 70:
			l.look(c, l.pick(random))
		case n < 82:
			l.list(c)
		case n < 90:
			l.act(l.pick(random), func(ctx context.Context, id job.ID) (api.Job, error) {
				return c.Cancel(ctx, id, api.Verb{Note: "not wanted any more"})
			})
		case n < 97:
			l.act(l.pick(random), func(ctx context.Context, id job.ID) (api.Job, error) {
				return c.ForceRelease(ctx, id, api.Verb{Note: "looked at by hand"})
			})
		default:
			l.act(l.pick(random), func(ctx context.Context, id job.ID) (api.Job, error) {
				return c.ReleaseSlot(ctx, id, api.Verb{Note: "its backend was looked at"})
			})
		}
	}
}

// pause waits, and returns false if the load has ended.
func (l *Load) pause(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-l.ctx.Done():
		return false
	}
}

// next makes a request for one of a few names, so that clients compete.
func (l *Load) next(random *rand.Rand) request {
	s := jobtest.Submission([]mutation.Kind{mutation.Create, mutation.Replace, mutation.Drop}[random.IntN(3)], l.catalogs[random.IntN(len(l.catalogs))],
		fmt.Sprintf("s3://bucket/t%d", random.IntN(2)), fmt.Sprintf("name_%d", random.IntN(l.names)))
	s.RequestID, s.ExecuteDeadline = fmt.Sprintf("request-%d", l.numbers.Add(1)), times.Duration(executeDeadline)
	return request{Submission: s, from: l.recorder.Now()}
}

func (l *Load) fact(r request, to oracle.Moment) oracle.Submission {
	return oracle.Submission{
		Span: oracle.Span{From: r.from, To: to}, RequestID: r.RequestID, Mutation: r.Mutation,
		Fence: oracle.Fence{Store: storeName, Locator: r.Table, Index: r.IndexName},
	}
}

// submit repeats a request until it is answered.
func (l *Load) submit(c *client.Client, r request) {
	for l.ctx.Err() == nil {
		began := l.recorder.Now()
		ctx, cancel := context.WithTimeout(l.ctx, callPatience)
		answer, err := c.Submit(ctx, r.Submission)
		cancel()
		fact := l.fact(r, l.recorder.Now())
		refusal, _ := errors.AsType[*api.Problem](err)
		switch {
		case err == nil:
			fact.Job = answer.Job
			l.recorder.Submission(fact)
			l.mu.Lock()
			l.jobs = append(l.jobs, answer.Job.ID)
			l.mu.Unlock()
			return
		case refusal == nil || unanswered(refusal):
			r.lost = r.lost || refusal == nil || refusal.Code == refuse.CodeOutcomeUnknown
			if !l.pause(shortestPause) {
				break
			}
			continue
		default:
			refusal.Lost = refusal.Lost || r.lost
			l.recorder.Refused(fact, began, refusal)
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = append(l.open, r)
}

// unanswered tells whether the error leaves open what became of the request.
func unanswered(p *api.Problem) bool {
	return slices.Contains([]refuse.Code{refuse.CodeOutcomeUnknown, refuse.CodeTimeout, refuse.CodeNotLeader, refuse.CodeUnavailable}, p.Code)
}

// pick returns a random admitted job, or 0 if there is none.
func (l *Load) pick(random *rand.Rand) job.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := random.IntN(1 << 20)
	if len(l.jobs) == 0 {
		return 0
	}
	return l.jobs[len(l.jobs)-1-n%min(len(l.jobs), 12)]
}

func (l *Load) look(c *client.Client, id job.ID) {
	l.act(id, c.Job)
}

// act calls f for a job, and records the job that the answer shows.
func (l *Load) act(id job.ID, f func(context.Context, job.ID) (api.Job, error)) {
	if id == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, callPatience)
	defer cancel()
	from := l.recorder.Now()
	if j, err := f(ctx, id); err == nil {
		l.recorder.Observed(&j, oracle.Span{From: from, To: l.recorder.Now()})
	}
}

func (l *Load) list(c *client.Client) {
	ctx, cancel := context.WithTimeout(l.ctx, callPatience)
	defer cancel()
	from := l.recorder.Now()
	page, err := c.Jobs(ctx, url.Values{"limit": {"20"}})
	if err != nil {
		return
	}
	for i := range page.Jobs {
		l.recorder.Observed(&page.Jobs[i], oracle.Span{From: from, To: l.recorder.Now()})
	}
}
