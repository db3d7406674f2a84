package webhook

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

func status(code int, retryAfter time.Duration) error {
	return &refresh.StatusError{Status: code, RetryAfter: retryAfter, Text: fmt.Sprint("HTTP ", code)}
}

func jobOf(e event) job.ID {
	id, _ := e.Data["job"].(float64)
	return job.ID(id)
}

// answers makes the receiver fail the events of these jobs, or all if none is named.
func (w *world) answers(err error, jobs ...job.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answer = func(e event) error {
		if len(jobs) == 0 || slices.Contains(jobs, jobOf(e)) {
			return err
		}
		return nil
	}
}

func (w *world) jobs() (ids []job.ID) {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.received {
		ids = append(ids, jobOf(e))
	}
	return ids
}

func (w *world) expect(want ...job.ID) {
	w.t.Helper()
	if got := w.jobs(); !slices.Equal(got, want) {
		w.t.Fatalf("the receiver has jobs %v, want %v", got, want)
	}
}

func TestRetryAfterPausesEverything(t *testing.T) {
	for asked, want := range map[time.Duration]time.Duration{
		time.Millisecond: time.Second, 20 * time.Minute: 20 * time.Minute, 1000 * time.Hour: time.Hour,
	} {
		play(t, func(w *world) {
			w.set("webhook.url", "https://host/x")
			defer w.lead().Stop()
			w.answers(status(400, 0))
			w.end("ann")
			w.expect()
			w.answers(status(503, asked))
			w.end("ann")
			w.expect()
			w.answers(nil)
			w.end("ann")
			await.Pass(2 * time.Hour)
			w.expect(1, 2, 3)
			if got := w.posts[2].Sub(w.posts[1]); got != want {
				t.Errorf("asked for a pause of %s, it made one of %s, want %s", asked, got, want)
			}
		})
	}
}

func TestAnAddressThatIsGoneGetsNothingMore(t *testing.T) {
	for name, move := range map[string]func(*world){
		"setting": func(w *world) { w.set("webhook.url", "https://host/new") },
		"file":    func(w *world) { w.mu.Lock(); defer w.mu.Unlock(); w.url = "https://host/new" },
	} {
		play(t, func(w *world) {
			w.url = "https://host/" + canary
			w.set("webhook.url", "env:MOVING")
			w.answers(status(410, time.Second))
			s := w.lead()
			defer s.Stop()
			w.end("ann")
			await.Pass(time.Hour)
			w.end("ann")
			await.Pass(48 * time.Hour)
			w.expect()
			f, log := s.Fault(), w.log.String()
			if len(w.posts) != 1 || !strings.Contains(f.Text, "410") || strings.Count(log, "\n") != 1 || strings.Contains(log+f.Text, canary) {
				t.Errorf("%s: %d posts, the fault %+v, and the log %s", name, len(w.posts), f, log)
			}
			w.answers(nil)
			move(w)
			await.Pass(look)
			w.expect(1, 2)
			if f := s.Fault(); f != (Fault{}) {
				t.Errorf("%s: the fault is still %+v", name, f)
			}
		})
	}
}

func TestARefusedEventHoldsNoneBack(t *testing.T) {
	for _, c := range []struct {
		err   error
		delay time.Duration // until the event is taken for the cause
	}{
		{status(400, 0), 0}, {status(403, 0), 0}, {status(404, 0), 0}, {status(413, 0), 0}, {status(500, 0), 0},
		{status(413, time.Minute), 10 * time.Minute}, {status(502, 0), 10 * time.Minute}, {errors.New("no answer"), 10 * time.Minute},
	} {
		play(t, func(w *world) {
			w.set("webhook.url", "https://host/x")
			w.answers(c.err, 1)
			s := w.lead()
			defer s.Stop()
			w.end("ann")
			w.end("ann")
			await.Pass(c.delay)
			w.expect(2)
			await.Pass(30 * time.Minute)
			w.end("ann")
			w.expect(2, 3)
			if f := s.Fault(); time.Since(f.Since) < 30*time.Minute || !strings.Contains(f.Text, "job-1-") || testutil.ToFloat64(s.metrics.refused) != 1 {
				t.Errorf("%v: the fault is %+v", c.err, f)
			}
			w.answers(nil)
			await.Pass(longestRest)
			w.expect(2, 3, 1)
			s.Stop()
			defer w.lead().Stop()
			w.expect(2, 3, 1)
		})
	}
}

func TestARefusedMessageAboutTablesHoldsNoneBack(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		w.low, w.behind = []report.IndexRecall{{Locator: "s3://b/t"}}, []report.Behind{{Locator: "s3://b/t"}}
		w.answer = func(e event) error { return map[string]error{"lancemaster.indexes.low_recall": status(422, 0)}[e.Type] }
		defer w.lead().Stop()
		await.Pass(30 * time.Minute)
		w.end("ann")
		w.expect(0, 1)
		w.answers(nil)
		await.Pass(time.Hour)
		w.expect(0, 1, 0)
	})
}

func TestADropIsShown(t *testing.T) {
	play(t, func(w *world) {
		w.set("webhook.url", "https://host/x")
		w.answers(status(400, 0), 1)
		s := w.lead()
		defer s.Stop()
		for range 8 {
			w.end("ann")
			await.Pass(10 * time.Minute)
		}
		w.expect(2, 3, 4, 5, 6, 7, 8)
		if f := s.Fault(); !strings.Contains(f.Text, "dropped") || !strings.Contains(w.log.String(), `refusing it" event=job-1-`) ||
			testutil.ToFloat64(s.metrics.dropped) != 1 || testutil.ToFloat64(s.metrics.failing) != 0 {
			t.Errorf("the fault is %+v, and the log %s", f, &w.log)
		}
		await.Pass(dropShown)
		if f := s.Fault(); f != (Fault{}) {
			t.Errorf("a day later the fault is %+v", f)
		}
		s.Stop()
		w.answers(nil)
		defer w.lead().Stop()
		w.expect(2, 3, 4, 5, 6, 7, 8)
	})
}

// A receiver that fails all events for days gets them all afterwards. One that was unavailable gets them in order.
func TestAnOutageDropsNothing(t *testing.T) {
	// Only a receiver that asks for a pause keeps the order through hours: otherwise each event is suspected in its turn.
	for answer, ordered := range map[error]bool{
		status(404, 0): false, status(500, 0): false, status(503, 0): false, status(429, 0): true, status(503, time.Minute): true,
	} {
		play(t, func(w *world) {
			w.set("webhook.url", "https://host/x")
			w.answers(answer)
			defer w.lead().Stop()
			var want []job.ID
			for range 20 {
				want = append(want, w.end("ann"))
				await.Pass(3 * time.Hour)
			}
			w.end(job.ActorSystem)
			w.answers(nil)
			await.Pass(longestRest)
			got := w.jobs()
			if !ordered {
				slices.Sort(got)
			}
			if !slices.Equal(got, want) {
				t.Errorf("after %v got %v", answer, got)
			}
		})
	}
}

// Whatever the receiver answers and however leaders change, each event arrives or is logged as dropped.
func TestEachEventArrivesOrIsLogged(t *testing.T) {
	long.Test(t)
	answers := []error{status(400, 0), status(500, 0), status(503, 0), status(429, time.Minute), errors.New("no answer")}
	for seed := range uint64(40) {
		play(t, func(w *world) {
			choose := rand.New(rand.NewPCG(seed, 2))
			w.set("webhook.url", "https://host/x")
			leader := w.lead()
			last := w.end("ann")
			for range 60 {
				switch choose.IntN(10) {
				case 0:
					leader.Stop()
					leader = w.lead()
				case 1:
					w.answers(answers[choose.IntN(len(answers))])
				case 2:
					w.answers(answers[choose.IntN(len(answers))], last+1, last+3)
				default:
					last = w.end("ann")
				}
				await.Pass(time.Duration(choose.IntN(1200)) * time.Second)
			}
			w.answers(nil)
			await.Pass(2 * longestRest)
			got := w.jobs()
			leader.Stop()
			for id := range last {
				if !slices.Contains(got, id+1) && !strings.Contains(w.log.String(), fmt.Sprintf(`refusing it" event=job-%d-`, id+1)) {
					t.Fatalf("seed %d: job %d is lost", seed, id+1)
				}
			}
			defer w.lead().Stop()
			w.expect(got...)
		})
	}
}
