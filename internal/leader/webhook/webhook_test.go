package webhook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// world is the state, a journal and a receiver that can fail.
type world struct {
	t        *testing.T
	mu       sync.Mutex
	state    *jobtest.State
	changed  chan struct{}
	behind   []report.Behind
	low      []report.IndexRecall
	troubles []report.Trouble
	received []event
	// take says what the receiver makes of a message, and journal what becomes of a command. What they say can be an error
	// although it was done.
	take, journal func() (done bool, err error)
	// answer, if it is set, takes the place of take.
	answer func(event) error
	posts  []time.Time
	url    string // of env:MOVING
	log    bytes.Buffer
}

func works() (bool, error) { return true, nil }

func play(t *testing.T, test func(*world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, state: jobtest.Formed(), changed: make(chan struct{}), take: works, journal: works}
		w.set("admission.enabled", "true")
		w.must(job.PutCatalog{Header: w.head("ann"), Catalog: catalog.Catalog{Name: "lake", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
		test(w)
	})
}

// lead starts a new leader's service.
func (w *world) lead() *Service {
	w.t.Helper()
	s, err := New(Config{
		State: w, Journal: w, Resolver: w, Post: w.post, Now: time.Now, Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
		Behind:    func() []report.Behind { w.mu.Lock(); defer w.mu.Unlock(); return w.behind },
		LowRecall: func() []report.IndexRecall { w.mu.Lock(); defer w.mu.Unlock(); return w.low },
		Troubles:  func() []report.Trouble { w.mu.Lock(); defer w.mu.Unlock(); return w.troubles },
		Describe:  func(r *job.Record) (string, any) { return "job " + r.State.String(), r.ID },
	})
	if err == nil {
		err = s.Start(w.t.Context(), 1)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

func (w *world) head(actor string) job.Header {
	return job.Header{At: times.Millis(time.Now().UnixMilli()), Actor: actor}
}

func (w *world) set(name, value string) {
	w.t.Helper()
	w.must(job.ChangeSettings{Header: w.head("ann"), Values: []settings.Value{{Name: name, Value: value}}})
}

func (w *world) must(c job.Command) job.Answer {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	change, refusal := w.state.Apply(c)
	if refusal != nil {
		w.t.Fatal(refusal)
	}
	w.wake()
	return change.Answer
}

func (w *world) wake() { close(w.changed); w.changed = make(chan struct{}) }

// end admits a job and cancels it.
func (w *world) end(actor string) job.ID {
	w.t.Helper()
	rec := w.must(job.Admit{
		Header:   w.head(actor),
		Target:   job.Target{Catalog: "lake", Store: "s3", Database: "d", Table: "t", Provider: job.Provider, Locator: "s3://b/t.lance", IndexName: "i", IndexKey: "i"},
		Spec:     job.Spec{Mutation: mutation.Drop, MaxNumPartitions: 1, MaxNumSubVectors: 1, ExecuteDeadline: times.Duration(time.Second)},
		Snapshot: job.Snapshot{DatasetVersion: 1, Source: job.SnapshotCaller},
	}).Job
	w.must(job.Cancel{Header: w.head(actor), Job: rec.ID, Expected: rec.Revision})
	return rec.ID
}

func (w *world) Read(f func(*job.Live))          { w.mu.Lock(); defer w.mu.Unlock(); f(w.state.Live) }
func (w *world) AppliedChanged() <-chan struct{} { w.mu.Lock(); defer w.mu.Unlock(); return w.changed }
func (w *world) Job(id job.ID) (*job.Record, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state.Job(id), nil
}

func (w *world) EventsAfter(after uint64, limit int) (out []job.Event, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, events := range w.state.Events {
		for _, e := range events {
			if e.Index > after {
				out = append(out, e)
			}
		}
	}
	slices.SortFunc(out, func(a, b job.Event) int { return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Job, b.Job)) })
	for limit < len(out) && out[limit].Index == out[limit-1].Index {
		limit++
	}
	return out[:min(len(out), limit)], nil
}

func (w *world) Propose(_ context.Context, c job.Command) (job.Answer, error) {
	done, fault := w.journal()
	if !done {
		return job.Answer{}, fault
	}
	return w.must(c), fault
}

const canary = "c2VjcmV0LWNhbmFyeS1vZi10aGUtd2ViaG9vaw=="

func (w *world) Resolve(_ context.Context, reference string) (string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return map[string]string{"env:MOVING": w.url, "env:KEY": canary, "env:URL": "https://host/" + canary, "env:SHORT": "c2hvcnQ="}[reference], nil
}

func (w *world) post(_ context.Context, m refresh.Message) (string, error) {
	var e event
	if err := json.Unmarshal(m.Body, &e); err != nil {
		w.t.Error(err)
	}
	done, fault := w.take()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.posts = append(w.posts, time.Now())
	if w.answer != nil {
		fault = w.answer(e)
		done = fault == nil
	}
	if done {
		w.received = append(w.received, e)
	}
	return "200", fault
}

func (w *world) ids() (ids []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.received {
		ids = append(ids, e.ID)
	}
	return ids
}

// TestNothingIsLeftOut has a receiver and a journal that fail, before or after they did what they were asked, and leaders
// that change. Each job's end arrives, in order. It arrives again only after a failure or with a new leader.
func TestNothingIsLeftOut(t *testing.T) {
	for seed := range uint64(40) {
		play(t, func(w *world) {
			choose := rand.New(rand.NewPCG(seed, 1))
			w.end("ann") // before there was a webhook
			w.set("webhook.url", "https://host/x")
			var mu sync.Mutex // of choose, and again
			again := 0        // messages that may arrive twice
			fail := func() (bool, error) {
				mu.Lock()
				defer mu.Unlock()
				switch choose.IntN(4) {
				case 0:
					return false, errors.New("down")
				case 1:
					again++
					return true, errors.New("the answer is lost")
				}
				return true, nil
			}
			w.take, w.journal = fail, fail
			leader := w.lead()
			var want []job.ID
			for range 30 {
				mu.Lock()
				what, pause := choose.IntN(5), time.Duration(choose.IntN(4000))*time.Millisecond
				mu.Unlock()
				if what == 0 {
					leader.Stop()
					again++
					leader = w.lead()
				} else {
					want = append(want, w.end("ann"))
				}
				await.Pass(pause)
			}
			mu.Lock()
			choose = rand.New(steady{}) // all goes well from now on
			mu.Unlock()
			await.Pass(2 * longestRest)
			leader.Stop()
			var got []string
			for _, id := range w.ids() {
				if !slices.Contains(got, id) {
					got = append(got, id)
				}
			}
			if len(got) != len(want) || len(w.ids())-len(got) > again {
				t.Fatalf("seed %d: %d jobs ended; %d messages arrived, of which %d are different; %d may have come twice", seed, len(want), len(w.ids()), len(got), again)
			}
			for i, id := range got {
				if !strings.HasPrefix(id, fmt.Sprintf("1-job-%d-", want[i])) {
					t.Fatalf("seed %d: message %d is %s, want job %d", seed, i, id, want[i])
				}
			}
		})
	}
}

// steady makes every choice the last one.
type steady struct{}

func (steady) Uint64() uint64 { return 1<<64 - 1 }

func TestOnlyWhatIsWanted(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		defer w.lead().Stop()
		w.end(job.ActorSystem)
		synctest.Wait()
		if got := w.ids(); len(got) != 0 {
			t.Errorf("told of everyday upkeep: %v", got)
		}
		w.set("webhook.events", "job.committed")
		w.end("ann")
		synctest.Wait()
		w.set("webhook.events", "job.committed,job.not_committed")
		synctest.Wait()
		if got := w.ids(); len(got) != 0 {
			t.Errorf("told of what was not wanted then: %v", got)
		}
		w.set("webhook.url", "")
		w.end("ann")
		synctest.Wait()
		w.set("webhook.url", "https://host/y")
		id := w.end("ann")
		synctest.Wait()
		if got := w.ids(); len(got) != 1 || !strings.HasPrefix(got[0], fmt.Sprintf("1-job-%d-", id)) {
			t.Errorf("got %v, want only job %d", got, id)
		}
		if e := w.received[0]; e.Type != "lancemaster.job.not_committed" || e.Subject != "s3://b/t.lance" || e.Data["text"] != "job NOT_COMMITTED" {
			t.Errorf("got %+v", e)
		}
	})
}

func TestALowRecallIsToldOnce(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		defer w.lead().Stop()
		expect := func(want int, measured job.ID, names ...string) {
			t.Helper()
			w.mu.Lock()
			w.low = nil
			for _, name := range names {
				w.low = append(w.low, report.IndexRecall{Table: "lake/t", Locator: "s3://b/t", Index: name, Job: measured, Problem: "it is low"})
			}
			w.mu.Unlock()
			await.Pass(48 * time.Hour)
			if got := w.ids(); len(got) != want {
				t.Fatalf("with %v got %v, want %d", names, got, want)
			}
		}
		expect(1, 1, "a", "b")
		expect(1, 2, "a", "b")
		expect(1, 3, "b")
		expect(2, 4, "a", "b")
		if e := w.received[1]; e.Type != "lancemaster.indexes.low_recall" || e.Data["count"] != 1.0 {
			t.Errorf("got %+v", e)
		}
		w.set("webhook.events", "tables.behind")
		expect(2, 5, "c")
		w.set("webhook.events", "indexes.low_recall")
		expect(3, 5, "c")
	})
}

func TestTablesBehind(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		first := w.lead()
		late := func(names ...string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.behind = nil
			for _, name := range names {
				w.behind = append(w.behind, report.Behind{Table: "lake/" + name, Locator: "s3://b/" + name, Rows: 7, Overdue: times.Duration(time.Hour)})
			}
		}
		late("a", "b")
		await.Pass(10 * time.Minute)
		late("a", "b", "c")
		await.Pass(10 * time.Minute)
		if got := w.ids(); len(got) != 2 || w.received[0].Data["count"] != 2.0 || w.received[1].Data["count"] != 1.0 {
			t.Fatalf("got %v, want one message of two tables, and one of the third", w.received)
		}
		first.Stop()
		late("a", "b")
		defer w.lead().Stop()
		await.Pass(10 * time.Minute)
		if got := w.ids(); len(got) != 3 || got[2] != got[0] {
			t.Fatalf("a new leader says the same with another id: %v", got)
		}
		await.Pass(24 * time.Hour)
		if got := w.ids(); len(got) != 4 {
			t.Errorf("after a day got %v, want it said once more", got)
		}
		w.set("webhook.events", "job.unknown")
		w.set("webhook.url", "https://other/x")
		await.Pass(10 * time.Minute)
		w.set("webhook.events", "job.unknown,tables.behind")
		await.Pass(2 * time.Minute)
		if got := w.ids(); len(got) != 5 {
			t.Errorf("who listens since then got %v", got)
		}
	})
}

// TestFaults: a fault is shown until the webhook hears again, and a corrected setting is tried at once.
func TestFaults(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		w.set("webhook.secret", "env:SHORT")
		s := w.lead()
		defer s.Stop()
		w.end("ann")
		await.Pass(time.Hour)
		if f := s.Fault(); time.Since(f.Since) < 59*time.Minute || !strings.Contains(f.Text, "openssl rand") {
			t.Errorf("the fault is %+v", f)
		}
		w.set("webhook.secret", "env:KEY")
		synctest.Wait()
		if f := s.Fault(); f != (Fault{}) || len(w.ids()) != 1 {
			t.Errorf("the fault is %+v, and told was %v", f, w.ids())
		}
	})
}

// A receiver that takes a few messages at a time gets the next ones soon.
func TestAReceiverWithALimit(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		for range 50 {
			w.end("ann")
		}
		posts := 0
		w.take = func() (bool, error) {
			if posts++; posts%3 == 0 {
				return false, errors.New("429")
			}
			return true, nil
		}
		defer w.lead().Stop()
		await.Pass(time.Minute)
		if got := len(w.ids()); got != 50 {
			t.Errorf("%d of 50 messages arrived in a minute", got)
		}
	})
}

// A message whose answer was lost comes again with its id, though more tables are behind by then.
func TestARetryHasTheSameID(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		w.behind = []report.Behind{{Locator: "s3://b/a"}}
		w.take = func() (bool, error) {
			w.behind, w.take = append(w.behind, report.Behind{Locator: "s3://b/b"}), works
			return true, errors.New("the answer is lost")
		}
		defer w.lead().Stop()
		await.Pass(10 * time.Minute)
		if got := w.ids(); len(got) != 3 || got[0] != got[1] || got[1] == got[2] {
			t.Errorf("got %v", got)
		}
	})
}

func TestMessage(t *testing.T) {
	play(t, func(w *world) {
		s := w.lead()
		defer s.Stop()
		teller := &teller{Service: s}
		m, err := teller.message(t.Context(), settings.Settings{WebhookURL: "env:URL", WebhookSecret: "env:KEY"}, "1-job-1-2-3", []byte("{}"))
		if err != nil {
			t.Fatal(err)
		}
		want := http.Header{
			"Content-Type": {"application/cloudevents+json"}, "Webhook-Id": {"1-job-1-2-3"}, "Webhook-Timestamp": {"946684800"},
			"Webhook-Signature": {"v1,1iOTvXGEDUVwDjE0/mMj5yOs+rQGqokhylvBNG/PVJI="}, // as the Python package standardwebhooks signs it
		}
		if !m.Private || m.Secret != canary || m.To.String() != "https://host/"+canary || fmt.Sprint(m.Header) != fmt.Sprint(want) {
			t.Errorf("got %+v", m)
		}
	})
}

func TestMaintenanceTellsOfNewDamageAndOfRepairs(t *testing.T) {
	damage := []integrity.Finding{{File: "data/a.lance", Scope: integrity.Current}}
	for name, c := range map[string]struct {
		report   integrity.Report
		suspects []string
		told     bool
	}{
		"no damage":    {},
		"new damage":   {report: integrity.Report{Findings: damage}, told: true},
		"known damage": {report: integrity.Report{Findings: damage}, suspects: []string{"data/a.lance"}},
		"old versions": {report: integrity.Report{Findings: []integrity.Finding{{File: "data/b.lance", Scope: integrity.History}}}},
		"a repair":     {report: integrity.Report{Findings: damage, Repaired: true}, suspects: []string{"data/a.lance"}, told: true},
	} {
		rec := &job.Record{Spec: job.Spec{Options: job.Options{Integrity: integrity.Options{Suspects: c.suspects}}}, Result: &job.Result{Integrity: &c.report}}
		if remarkable(rec) != c.told {
			t.Errorf("%s: told is %t", name, !c.told)
		}
	}
}

func TestALastingTroubleIsSentOnce(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		defer w.lead().Stop()
		expect := func(want int, lasting time.Duration, code reason.Code) {
			t.Helper()
			w.mu.Lock()
			w.troubles = []report.Trouble{{Table: "lake/t", Condition: report.Attention, Reason: code.With("")}}
			w.mu.Unlock()
			await.Pass(lasting)
			if got := w.ids(); len(got) != want {
				t.Fatalf("with %s got %v, want %d", code, got, want)
			}
		}
		expect(0, time.Minute, reason.StoreUnreachable)
		expect(1, 48*time.Hour, reason.DiskFull)
		expect(1, time.Hour, reason.RecallLow)
		expect(2, time.Hour, reason.DiskFull)
		if e := w.received[1]; e.Type != "lancemaster.tables.attention" || e.ID == w.received[0].ID || !strings.Contains(fmt.Sprint(e.Data), "code:DISK_FULL") {
			t.Errorf("got %+v", e)
		}
	})
}
