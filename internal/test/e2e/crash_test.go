//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

const (
	// defaultKills is the number of kills in one run, over all clusters.
	defaultKills = 200
	// clusters share the kills. All jobs of a cluster are checked after each kill, so many small ones are faster.
	clusters   = 10
	submitters = 8
	// A master is killed this long after the load began. Every other time, the delay begins with the first acknowledged
	// submission, so that a slow machine has something to lose.
	shortestLoad, longestLoad = 5 * time.Millisecond, 150 * time.Millisecond
	// killStarting is how many of ten kills hit a starting master.
	killStarting = 2
)

func kills(t *testing.T) int {
	text := os.Getenv("LANCEMASTER_E2E_KILLS")
	if text == "" {
		return defaultKills
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("LANCEMASTER_E2E_KILLS=%s is no positive number", text)
	}
	return n
}

func seed(t *testing.T) uint64 {
	if text := os.Getenv("LANCEMASTER_E2E_SEED"); text != "" {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("LANCEMASTER_E2E_SEED=%s is no number", text)
		}
		return n
	}
	return rand.Uint64()
}

// A master is killed again and again under load. Every acknowledged job is there afterwards and complete, and none is
// sent twice.
func TestKillUnderLoad(t *testing.T) {
	t.Parallel()
	all, s := kills(t), seed(t)
	t.Logf("LANCEMASTER_E2E_SEED=%d", s)
	for n := range clusters {
		t.Run(fmt.Sprintf("cluster %d", n), func(t *testing.T) {
			t.Parallel()
			c := newCrash(t, rand.New(rand.NewPCG(s, uint64(n))))
			for round := range (all + clusters - 1) / clusters {
				c.round(round)
				if t.Failed() {
					return
				}
			}
			c.end()
		})
	}
}

// submission is one request with its request id and its outcome.
type submission struct {
	request      intake.Submission
	acknowledged *api.Job // nil: the answer was lost
}

// crash is one master that is killed, and what its clients know.
type crash struct {
	*master
	b    *scriptedBackend
	rand *rand.Rand
	next int // numbers requests

	submitted []*submission
	seen      map[job.ID]*api.Job // newest state of each job that an answer has shown
	acked     int
	lost      int
}

func newCrash(t *testing.T, r *rand.Rand) *crash {
	c := &crash{b: newBackend(t), master: startMaster(t), rand: r, seen: map[job.ID]*api.Job{}}
	c.set("admission.enabled", "true", "dispatch.max_inflight_per_backend", "1000", "dispatch.max_per_round", "10000",
		"admission.max_unresolved_per_table", "100000", "admission.max_unresolved_per_catalog", "100000",
		"admission.max_unresolved_global", "100000", "dispatch.interval", "200ms", "backend.heartbeat_interval", "500ms",
		"refresh.retry_interval", "1h")
	c.putCatalog(catalog.Catalog{Name: "c0", Store: "one", Refresher: none()})
	c.putCatalog(catalog.Catalog{Name: "c1", Store: "two", Refresher: none()})
	c.putCatalog(catalog.Catalog{Name: "c2", Store: "two", Refresher: failing()})
	c.b.OnSubmit(c.behave)
	c.register(c.b)
	return c
}

// behave answers in many ways, but always the same way for one job.
func (c *crash) behave(d *backend.TLanceIndexJobDispatch) scripted.Answer {
	h := fnv.New32a()
	fmt.Fprint(h, d.IndexName)
	reports := func(code shared.TLanceIndexResultCode, delay time.Duration) func(context.Context) {
		return func(ctx context.Context) {
			select {
			case <-time.After(delay):
				c.b.ReportUntilTaken(ctx, nil, scripted.ResultOf(d, code))
			case <-ctx.Done():
			}
		}
	}
	delay := time.Duration(h.Sum32()>>8%100) * time.Millisecond
	switch h.Sum32() % 10 {
	case 0:
		return scripted.Answer{Status: shared.TStatusCode_CANCELLED, Text: "not today"}
	case 1:
		return scripted.Answer{Cut: true}
	case 2: // accepted and never heard of again
		return scripted.Answer{}
	case 3:
		return scripted.Answer{Then: reports(shared.TLanceIndexResultCode_NATIVE_IO, delay)}
	case 4:
		return scripted.Answer{Then: reports(shared.TLanceIndexResultCode_NATIVE_COMMIT_CONFLICT, 0)}
	case 5: // the answer is lost, the report comes
		return scripted.Answer{Cut: true, Then: reports(shared.TLanceIndexResultCode_NATIVE_OK, delay)}
	default:
		return scripted.Answer{Then: reports(shared.TLanceIndexResultCode_NATIVE_OK, delay)}
	}
}

// request makes the next submission.
func (c *crash) request() *submission {
	n := c.next
	c.next++
	catalog := fmt.Sprintf("c%d", c.rand.IntN(3))
	r := createRemote(catalog, fmt.Sprintf("s3://bucket/t%d", c.rand.IntN(20)), fmt.Sprintf("Idx_%d", n))
	r.RequestID = fmt.Sprintf("request-%d", n)
	r.ExecuteDeadline = times.Duration(time.Hour + time.Duration(n)*time.Millisecond) // none passes while the lists are compared, however slow that is
	return &submission{request: r}
}

// round loads the master, kills it at a random moment, restarts it and checks everything.
func (c *crash) round(n int) {
	c.t.Helper()
	batch := c.load()
	c.kill()
	for c.rand.IntN(10) < killStarting {
		c.launch()
		delay := time.Duration(c.rand.Int64N(int64(longestLoad)))
		await.Moment(delay)
		c.kill()
	}
	c.start()
	c.checkAcknowledged(batch)
	c.resubmit(batch)
	c.submitted = append(c.submitted, batch...)
	c.checkAll(n)
}

// load submits from several clients until the master is killed at a random moment.
func (c *crash) load() []*submission {
	lanes := make([][]*submission, submitters)
	for i := range lanes {
		for range 400 {
			lanes[i] = append(lanes[i], c.request())
		}
	}
	moment := shortestLoad + time.Duration(c.rand.Int64N(int64(longestLoad-shortestLoad)))
	acknowledged := make(chan struct{})
	first := sync.OnceFunc(func() { close(acknowledged) })
	ctx, hangUp := context.WithCancel(context.Background())
	defer hangUp()
	var running sync.WaitGroup
	for i := range lanes {
		running.Go(func() { lanes[i] = lanes[i][:c.submitLane(ctx, lanes[i], first)] })
	}
	if c.rand.IntN(2) == 0 {
		select {
		case <-acknowledged:
		case <-time.After(patience):
			c.t.Error("the master acknowledges nothing")
		}
	}
	await.Moment(moment)
	c.kill()
	hangUp() // the clients would go on asking
	running.Wait()
	var batch []*submission
	for _, lane := range lanes {
		batch = append(batch, lane...)
	}
	return batch
}

// submitLane submits one request after the other until the master is gone. It returns how many it tried.
func (c *crash) submitLane(ctx context.Context, lane []*submission, acknowledged func()) int {
	for i, s := range lane {
		answer, err := c.client.Submit(ctx, s.request)
		if refusal, ok := errors.AsType[*api.Problem](err); ok && refusal.Status != 0 && refusal.Code != refuse.CodeOutcomeUnknown {
			c.t.Errorf("submitting %s: %v", s.request.IndexName, err)
		}
		if err != nil {
			return i + 1
		}
		s.acknowledged = answer.Job
		acknowledged()
	}
	return len(lane)
}

// checkAcknowledged checks that every acknowledged job is there.
func (c *crash) checkAcknowledged(batch []*submission) {
	c.t.Helper()
	for _, s := range batch {
		if s.acknowledged == nil {
			c.lost++
			continue
		}
		c.acked++
		c.observe(ptr(c.job(s.acknowledged.ID)), s.acknowledged)
	}
}

// observe compares a job with an earlier answer. The request must be the same, the revision no older, and the outcome
// unchanged.
func (c *crash) observe(now, before *api.Job) {
	c.t.Helper()
	if before != nil {
		sameRevision := before.Revision != now.Revision || sameRecord(before, now)
		settled := !before.State.Terminal() || before.State == now.State
		if !sameIntent(*before, *now) || now.Revision < before.Revision || !sameRevision || !settled {
			c.t.Errorf("job %d was shown as\n%+v\nand then as\n%+v", now.ID, before, now)
		}
	}
	c.seen[now.ID] = now
}

// sameRecord compares only stored fields. The time of the next refresh is computed.
func sameRecord(a, b *api.Job) bool { return reflect.DeepEqual(a.Record, b.Record) }

// resubmit repeats every request. The same request id must return the same job.
func (c *crash) resubmit(batch []*submission) {
	c.t.Helper()
	for _, s := range batch {
		answer := c.submit(s.request)
		j := answer.Job
		switch {
		case s.acknowledged == nil:
			s.acknowledged = j
			c.observe(j, c.seen[j.ID])
		case answer.Outcome != intake.SubmissionExisting || j.ID != s.acknowledged.ID:
			c.t.Errorf("request %s was job %d and is %s, job %d, when repeated", s.request.RequestID,
				s.acknowledged.ID, answer.Outcome, j.ID)
		default:
			c.observe(j, c.seen[j.ID])
		}
		if j.RequestID != s.request.RequestID || j.Target.IndexName != s.request.IndexName || j.Target.Locator != s.request.Table ||
			j.Spec.ExecuteDeadline != s.request.ExecuteDeadline || j.Target.Catalog != s.request.Catalog || j.Creator != actor {
			c.t.Errorf("request %+v became job %+v", s.request, j)
		}
	}
	if len(batch) > 0 { // another body under a known id is a conflict
		other := batch[0].request
		other.Column = "other"
		c.refuse(other, refuse.CodeRequestConflict)
	}
}

// checkAll looks at every job there is.
func (c *crash) checkAll(round int) {
	c.t.Helper()
	jobs := c.list()
	byID := map[job.ID]*api.Job{}
	fences := map[string]job.ID{}
	requests := map[string]job.ID{}
	for i := range jobs {
		j := &jobs[i]
		if byID[j.ID] != nil {
			c.t.Errorf("job %d is listed twice", j.ID)
		}
		if i > 0 && (j.CreatedAt > jobs[i-1].CreatedAt || j.CreatedAt == jobs[i-1].CreatedAt && j.ID > jobs[i-1].ID) {
			c.t.Errorf("job %d is listed after job %d, which is older", j.ID, jobs[i-1].ID)
		}
		byID[j.ID] = j
		c.observe(j, c.seen[j.ID])
		c.checkWhole(j)
		if other, taken := requests[j.RequestID]; taken {
			c.t.Errorf("jobs %d and %d have the request id %s", other, j.ID, j.RequestID)
		}
		requests[j.RequestID] = j.ID
		if !j.FenceHeld {
			continue
		}
		key := fmt.Sprintf("%q %q %q", j.Target.Store, j.Target.Locator, j.Target.IndexKey)
		if other, held := fences[key]; held {
			c.t.Errorf("jobs %d and %d hold one fence, %s", other, j.ID, key)
		}
		fences[key] = j.ID
	}
	for _, s := range c.submitted {
		if byID[s.acknowledged.ID] == nil {
			c.t.Errorf("job %d was acknowledged and is not listed", s.acknowledged.ID)
		}
	}
	if len(jobs) != len(c.submitted) {
		c.t.Errorf("%d jobs are listed for %d requests", len(jobs), len(c.submitted))
	}
	c.checkSends(byID)
	c.checkAtRest()
	if c.t.Failed() {
		c.t.Logf("round %d: %d jobs", round, len(jobs))
	}
}

// checkWhole checks what must be true of every job.
func (c *crash) checkWhole(j *api.Job) {
	c.t.Helper()
	fault := func(wrong bool, what string) {
		if wrong {
			c.t.Errorf("job %d: %s: %+v", j.ID, what, *j)
		}
	}
	terminal, sent := j.State.Terminal(), j.Dispatch.Dispatched()
	refreshed := j.Refresh.State == job.RefreshNotRequired || j.Refresh.State == job.RefreshDone
	known := terminal && j.State != job.StateUnknown
	fault(j.State == job.StatePending && (sent || j.Revision != 0 || j.Result != nil), "PENDING with a past")
	fault(j.State == job.StateRunning && (!sent || j.Result != nil), "RUNNING without a dispatch, or with a result")
	fault(terminal && j.Result == nil, "terminal without a result")
	fault(!terminal && j.Refresh.State != job.RefreshNotRequired, "a refresh before the end")
	fault(j.State == job.StateCommitted && j.Refresh.State == job.RefreshNotRequired, "COMMITTED without a refresh")
	fault(j.FenceHeld == (known && refreshed), "the fence is held against the rule")
	fault(j.IsOpen != (j.FenceHeld || j.SlotHeld), "open is not fence or slot")
	fault(sent && j.Dispatch.SlotHeld != j.SlotHeld, "two answers on the slot")
	fault(sent && j.SlotHeld == j.Dispatch.Proof.Proves(), "the slot is held against its proof")
	fault((j.ResolvedAt == 0) != j.FenceHeld, "resolved is not the fence's release")
}

// checkSends checks that the backend received each job at most once, and only jobs that the master has as sent.
func (c *crash) checkSends(byID map[job.ID]*api.Job) {
	c.t.Helper()
	for id, sends := range c.b.AllSends() {
		if len(sends) > 1 {
			c.t.Errorf("job %d was sent %d times", id, len(sends))
		}
		j := byID[id]
		if j == nil || !j.Dispatch.Dispatched() { // sent after the list was read
			j = ptr(c.job(id))
		}
		if j.Dispatch.InvocationID != sends[0].InvocationID || int64(j.Dispatch.Revision) != sends[0].DispatchRevision {
			c.t.Errorf("job %d was sent as %s at revision %d, and its record says %v", id, sends[0].InvocationID,
				sends[0].DispatchRevision, j.Dispatch)
		}
	}
}

// filter is a query and the jobs that it should return.
type filter struct {
	query []string
	has   func(api.Job) bool
}

func (f filter) String() string { return strings.Join(f.query, "=") }

func filters() []filter {
	out := []filter{
		{[]string{"open", "true"}, func(j api.Job) bool { return j.IsOpen }},
		{[]string{"open", "false"}, func(j api.Job) bool { return !j.IsOpen }},
		{[]string{"unresolved", "true"}, func(j api.Job) bool { return j.FenceHeld }},
		{[]string{"unresolved", "false"}, func(j api.Job) bool { return !j.FenceHeld }},
		{[]string{"catalog", "c1"}, func(j api.Job) bool { return j.Target.Catalog == "c1" }},
		{[]string{"index", "IDX_3"}, func(j api.Job) bool { return j.Target.IndexKey == "idx_3" }},
		{[]string{"backend", "1"}, func(j api.Job) bool { return j.Dispatch.BackendID == 1 }},
		{[]string{"table", "s3://bucket/t3"}, func(j api.Job) bool { return j.Target.Locator == "s3://bucket/t3" }},
		{[]string{"open", "true", "catalog", "c2"}, func(j api.Job) bool { return j.IsOpen && j.Target.Catalog == "c2" }},
	}
	for s := job.StatePending; s <= job.StateUnknown; s++ {
		out = append(out, filter{[]string{"state", s.String()}, func(j api.Job) bool { return j.State == s }})
	}
	for s := job.RefreshNotRequired; s <= job.RefreshFailed; s++ {
		out = append(out, filter{[]string{"refresh_state", s.String()}, func(j api.Job) bool { return j.Refresh.State == s }})
	}
	return out
}

// checkAtRest compares filtered lists, some histories and the master's counters with the list of all jobs. It repeats
// this until no job changes during the comparison.
func (c *crash) checkAtRest() {
	c.t.Helper()
	programs.Eventually(c.t, patience, func() string {
		before := c.list()
		filtered := map[string][]job.ID{}
		for _, f := range filters() {
			filtered[f.String()] = idsOf(c.list(f.query...))
		}
		histories := c.someHistories(before)
		counted := c.counts()
		after := c.list()
		if !slices.EqualFunc(before, after, func(a, b api.Job) bool { return a.ID == b.ID && a.Revision == b.Revision }) {
			return "jobs did not come to rest for long enough to compare lists"
		}
		for _, f := range filters() {
			want := idsOf(slices.DeleteFunc(slices.Clone(after), func(j api.Job) bool { return !f.has(j) }))
			if !slices.Equal(filtered[f.String()], want) {
				c.t.Errorf("the list of %s has %v, want %v", f, filtered[f.String()], want)
			}
		}
		for _, j := range after {
			c.checkHistory(j, histories[j.ID])
		}
		if want := count(after); !maps.Equal(counted, want) {
			c.t.Errorf("the master counts %v, and the jobs are %v", counted, want)
		}
		return ""
	})
}

// someHistories reads the histories of the newest jobs and one other.
func (c *crash) someHistories(jobs []api.Job) map[job.ID][]job.Event {
	out := map[job.ID][]job.Event{}
	const newest = 10
	for i, j := range jobs {
		if i < newest || i == newest+c.next%max(1, len(jobs)-newest) {
			out[j.ID] = c.history(j.ID)
		}
	}
	return out
}

// checkHistory checks that a job's history leads to its record.
func (c *crash) checkHistory(j api.Job, events []job.Event) {
	c.t.Helper()
	if len(events) == 0 {
		return
	}
	last := events[len(events)-1]
	// A late refresh has a state of its own.
	refreshed := last.ToRefresh == j.Refresh.State || last.ToRefresh == j.LateRefresh.State
	if job.Revision(len(events)) != j.Revision+1 || last.Revision != j.Revision || last.To != j.State || !refreshed {
		c.t.Errorf("job %d is %s, refresh %s, revision %d, and its history of %d events ends with %+v",
			j.ID, j.State, j.Refresh.State, j.Revision, len(events), last)
	}
	for i, e := range events {
		if e.Revision != job.Revision(i) || i > 0 && (e.Index <= events[i-1].Index || e.From != events[i-1].To) {
			c.t.Errorf("event %d of job %d, %+v, does not follow the one before", i, j.ID, e)
		}
	}
}

// counts returns the master's own counters of its jobs.
func (c *crash) counts() map[string]int {
	c.t.Helper()
	out := map[string]int{}
	catalogs, err := c.client.Catalogs(c.t.Context())
	c.need(err, "listing catalogs")
	for _, k := range catalogs.Catalogs {
		out["open in "+k.Name] = k.OpenJobs
		out["unresolved in "+k.Name] = k.UnresolvedJobs
	}
	out["slots"] = c.backends()[0].SlotsHeld
	out["on the metrics page"] = int(c.metricSum("lancemaster_jobs"))
	out["unresolved on the metrics page"] = int(c.metricSum("lancemaster_jobs_unresolved"))
	return out
}

// count computes the same numbers from the list of all jobs.
func count(jobs []api.Job) map[string]int {
	out := map[string]int{"on the metrics page": len(jobs), "slots": 0, "unresolved on the metrics page": 0}
	for _, catalog := range []string{"c0", "c1", "c2"} {
		out["open in "+catalog], out["unresolved in "+catalog] = 0, 0
	}
	add := func(name string, is bool) {
		if is {
			out[name]++
		}
	}
	for _, j := range jobs {
		add("open in "+j.Target.Catalog, j.IsOpen)
		add("unresolved in "+j.Target.Catalog, j.FenceHeld)
		add("unresolved on the metrics page", j.FenceHeld)
		add("slots", j.SlotHeld)
	}
	return out
}

// end waits until all jobs that can end have ended, and checks everything once more.
func (c *crash) end() {
	c.t.Helper()
	programs.Eventually(c.t, 2*patience, func() string {
		if n := len(c.list("state", "PENDING")); n > 0 {
			return fmt.Sprintf("%d jobs are still PENDING", n)
		}
		return ""
	})
	c.checkAll(-1)
	c.t.Logf("%d submissions acknowledged, %d answers lost, %d jobs sent", c.acked, c.lost, len(c.b.AllSends()))
	if c.acked == 0 || len(c.b.AllSends()) == 0 {
		c.t.Error("the load did not reach the master; this test checked nothing")
	}
}
