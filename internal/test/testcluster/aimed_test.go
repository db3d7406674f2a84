package testcluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

// Random schedules find what nobody thought of. These tests do not rely on chance. Each creates the one moment in which
// a single guard keeps the promise, and fails if that guard is removed.

// scene is a cluster with one waiting job, and one backend that follows a script and checks nothing.
type scene struct {
	*Cluster
	t       *testing.T
	backend *scripted.Backend
	job     job.ID

	mu    sync.Mutex
	alive func()         // nil: the backend answers no heartbeats; else what is done before the next is answered
	beats map[string]int // heartbeats that were answered, by the master that asked
}

func stage(t *testing.T, c *Cluster, leader *Master, deadline time.Duration) *scene {
	t.Helper()
	s := &scene{Cluster: c, t: t, beats: map[string]int{}}
	b, err := startScripted(c, 0, "b1", nil)
	if err != nil {
		t.Fatal(err)
	}
	s.backend = b
	t.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	b.OnHeartbeat(func(info *backend.TMasterInfo) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.alive == nil {
			return errors.New("not yet")
		}
		s.alive()
		s.alive = func() {}
		s.beats[info.NetworkAddress.Hostname]++
		return nil
	})
	c1 := s.client(1, leader)
	if err := set(t.Context(), c1, map[string]string{
		"admission.enabled": "true", "backend.heartbeat_interval": "200ms", "dispatch.send_window": "10s", "backend.rpc_timeout": "4s",
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := c1.PutCatalog(t.Context(), catalog.Catalog{Name: noop, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}); err != nil {
		t.Fatal(err)
	}
	if _, err := c1.AddBackend(t.Context(), b.Registration()); err != nil {
		t.Fatal(err)
	}
	wanted := jobtest.Submission(mutation.Create, noop, "s3://bucket/t", "by_id")
	wanted.ExecuteDeadline = times.Duration(deadline)
	answer, err := c1.Submit(t.Context(), wanted)
	if err != nil {
		t.Fatal(err)
	}
	s.job = answer.Job.ID
	return s
}

// client returns a client that knows one master only.
func (s *scene) client(n int, m *Master) *client.Client {
	s.t.Helper()
	return s.clientOf(s.t, n, m, "")
}

func (s *scene) until(what string, is func() bool) {
	s.t.Helper()
	if !Until(time.Minute, is) {
		s.t.Fatalf("it did not happen that %s", what)
	}
}

// seen reads the job through a client.
func (s *scene) seen(c *client.Client) api.Job {
	s.t.Helper()
	j, err := c.Job(s.t.Context(), s.job)
	if err != nil {
		s.t.Fatal(err)
	}
	return j
}

// comesAlive makes the backend answer heartbeats. before runs just ahead of the first answer.
func (s *scene) comesAlive(before func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.alive = before
}

// beatsOf waits for two heartbeats of a master, and until the master has handled the answers.
func (s *scene) beatsOf(m *Master) {
	s.t.Helper()
	asked := func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.beats[m.Addr.String()]
	}
	before := asked()
	s.until("the backend is asked", func() bool { return asked() >= before+3 })
}

// sent is how often the backend has received the job.
func (s *scene) sent() int { return len(s.backend.SentTo(s.job)) }

func (s *scene) followers(of *Master) (out []*Master) {
	for _, m := range s.Masters {
		if m != of {
			out = append(out, m)
		}
	}
	return out
}

// another waits until a master other than this one leads.
func (s *scene) another(than *Master) (next *Master) {
	s.t.Helper()
	s.until("another master leads", func() bool {
		for _, m := range s.followers(than) {
			if ok, _ := m.App().Ready(); ok {
				next = m
				return true
			}
		}
		return false
	})
	return next
}

// successor waits until another master leads, while the old one still believes that it leads.
func (s *scene) successor(old *Master) (next, voter *Master) {
	s.t.Helper()
	next = s.another(old)
	for _, m := range s.followers(old) {
		if m != next {
			voter = m
		}
	}
	if ok, why := old.App().Ready(); !ok {
		s.t.Fatalf("the old leader does not believe any more that it leads: %s", why)
	}
	return next, voter
}

// believed runs a test with a leader that notices only late that the others have left it.
func believed(t *testing.T, f func(*scene, *Master)) {
	t.Helper()
	own := map[string]map[string]string{masterName(0): Believer()}
	formedAs(t, own, func(t *testing.T, c *Cluster, first *Master) {
		old := c.Masters[0]
		s := stage(t, c, first, time.Hour)
		if first != old {
			if _, err := s.client(2, first).Transfer(t.Context(), old.Name); err != nil {
				t.Fatal(err)
			}
		}
		s.until("the believer leads", func() bool { ok, _ := old.App().Ready(); return ok })
		f(s, old)
	})
}

// Guard: the barrier of reads. A leader that was replaced without noticing must refuse reads, not show old data.
func TestReplacedLeaderShowsNothingOld(t *testing.T) {
	believed(t, func(s *scene, old *Master) {
		stale := s.client(3, old)
		if j := s.seen(stale); j.State != job.StatePending {
			s.t.Fatalf("the job is %s", j.State)
		}
		for _, m := range s.followers(old) {
			s.Net.Cut(old.Addr, m.Addr)
			s.Net.Cut(m.Addr, old.Addr)
		}
		next, _ := s.successor(old)
		if _, err := s.client(4, next).Cancel(s.t.Context(), s.job, api.Verb{}); err != nil {
			s.t.Fatal(err)
		}
		if j, err := stale.Job(s.t.Context(), s.job); err == nil {
			s.t.Errorf("the old leader shows the cancelled job as %s, revision %d", j.State, j.Revision)
		}
		if page, err := stale.Jobs(s.t.Context(), nil); err == nil {
			s.t.Errorf("the old leader lists %d jobs", len(page.Jobs))
		}
	})
}

// Guard: the recheck after the dial. A machine is suspended between journaling RUNNING and the write. It is too late to
// send then, even if its own clock does not show that.
func TestNothingIsSentAfterASuspend(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		s := stage(t, c, leader, time.Hour)
		s.comesAlive(func() { s.Net.Slow(leader.Addr, BackendAddr(0), time.Second) }) // the dial takes as long
		asked := s.client(3, leader)
		s.until("the job is RUNNING", func() bool { return s.seen(asked).State == job.StateRunning })
		if s.sent() != 0 {
			t.Fatal("the call was written before the suspend")
		}
		leader.Suspend(time.Minute)
		s.until("the job ends", func() bool { return s.seen(asked).State.Terminal() || s.sent() > 0 })
		if j := s.seen(asked); s.sent() != 0 || j.State != job.StateNotCommitted || j.Dispatch.Proof != job.ProofNotEnqueued {
			t.Errorf("sent %d times; the job is %s, its proof %s", s.sent(), j.State, j.Dispatch.Proof)
		}
	})
}

// Guard: the latch. Once a deadline has closed it, an attempt that is still dialling writes nothing.
func TestNothingIsSentAfterTheDeadline(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		const deadline = 5 * time.Second
		s := stage(t, c, leader, deadline)
		s.comesAlive(func() { s.Net.Slow(leader.Addr, BackendAddr(0), deadline+time.Second) })
		asked := s.client(3, leader)
		s.until("the job ends", func() bool { return s.seen(asked).State.Terminal() || s.sent() > 0 })
		if j := s.seen(asked); s.sent() != 0 || j.State != job.StateNotCommitted || j.Dispatch.Proof != job.ProofNotEnqueued {
			t.Errorf("sent %d times; the job is %s, its proof %s", s.sent(), j.State, j.Dispatch.Proof)
		}
	})
}

// The leader stops while a backend is slow to answer a call. The job stays RUNNING and is not sent again. It ends by
// its report to the next leader.
func TestAnswerIsHeldAcrossAnOrderlyStop(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		s := stage(t, c, leader, time.Hour)
		held := make(chan struct{})
		s.backend.Always(scripted.Answer{Held: held})
		s.comesAlive(func() {})
		s.until("the job is sent", func() bool { return s.sent() == 1 })
		if err := leader.Stop(); err != nil {
			t.Error(err)
		}
		next := s.another(leader)
		asked := s.client(3, next)
		if j := s.seen(asked); j.State != job.StateRunning || !j.SlotHeld {
			t.Errorf("after the stop the job is %s, slot held %v", j.State, j.SlotHeld)
		}
		s.beatsOf(next)
		close(held)
		to := func() string { return next.at(reportPort) }
		s.backend.ReportUntilTaken(t.Context(), to, scripted.ResultOf(s.backend.SentTo(s.job)[0], shared.TLanceIndexResultCode_NATIVE_OK))
		s.until("the job ends", func() bool { return !s.seen(asked).FenceHeld })
		if j := s.seen(asked); j.State != job.StateCommitted || j.SlotHeld || s.sent() != 1 {
			t.Errorf("sent %d times; the job is %s, slot held %v", s.sent(), j.State, j.SlotHeld)
		}
	})
}

// The leader stops before it has written the call. Neither this master nor the next one sends the job.
func TestNothingIsSentAfterAnOrderlyStop(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		s := stage(t, c, leader, 5*time.Second)
		s.comesAlive(func() { s.Net.Slow(leader.Addr, BackendAddr(0), time.Second) })
		asked := s.client(3, leader)
		s.until("the job is RUNNING", func() bool { return s.seen(asked).State == job.StateRunning })
		if err := leader.Stop(); err != nil {
			t.Error(err)
		}
		asked = s.client(4, s.another(leader))
		s.until("the job ends", func() bool { return s.seen(asked).State.Terminal() })
		// The old master may have had time to journal NOT_COMMITTED. Otherwise the job is UNKNOWN.
		if j := s.seen(asked); s.sent() != 0 || j.State == job.StateCommitted {
			t.Errorf("sent %d times; the job is %s, its proof %s", s.sent(), j.State, j.Dispatch.Proof)
		}
	})
}

// Guard: the wait for inherited jobs. A leader is replaced before it hears that its MarkRunning is committed. It may
// hear that later, within the send window, and then send. The next leader may have seen two backend processes by then.
// That proves nothing, since the second one may be about to get the job.
//
// The test cuts off the followers' answers just after they got the entry. Raft's own traffic can spoil these few
// milliseconds. Then the test tries again with another cluster.
func TestInheritedSlotWaitsForALateSend(t *testing.T) {
	long.Test(t)
	const tries = 10
	for range tries {
		if sendsLate(t) || t.Failed() {
			return
		}
	}
	t.Errorf("in %d clusters there was no late send", tries)
}

// sendsLate tells whether the old leader sent the job late.
func sendsLate(t *testing.T) (came bool) {
	believed(t, func(s *scene, old *Master) {
		s.comesAlive(func() { // the old leader journals RUNNING right after this
			for _, m := range s.followers(old) {
				s.Net.Cut(m.Addr, old.Addr) // they hear and append, and nobody learns that they did
			}
		})
		next, voter := s.successor(old)
		asked := s.client(3, next)
		s.until("the next leader has the job RUNNING", func() bool { return s.seen(asked).State == job.StateRunning })
		s.beatsOf(next)
		if s.sent() > 0 {
			return // it was the next leader that marked it RUNNING
		}
		s.backend.Restart()
		s.beatsOf(next)
		if j := s.seen(asked); s.sent() != 0 || !j.SlotHeld {
			s.t.Errorf("before the late send: sent %d times, slot held %v", s.sent(), j.SlotHeld)
		}
		s.Net.Cut(old.Addr, voter.Addr) // nothing new: the old leader only hears what was answered long ago
		s.Net.Mend(voter.Addr, old.Addr)
		if came = Until(2*time.Second, func() bool { return s.sent() == 1 }); !came {
			return
		}
		if j := s.seen(asked); !j.SlotHeld {
			s.t.Errorf("the second process has the job, and its slot is free: %s", j.Dispatch.Proof)
		}
		s.Net.Heal()
		// The slot must stay held until the process that took the job is gone.
		beatUntilFree := func() bool { return !s.seen(asked).SlotHeld }
		if Until(20*time.Second, beatUntilFree) {
			s.t.Error("the slot is free while the process that has the job lives")
		}
		s.backend.Restart()
		s.until("the slot comes free", beatUntilFree)
		if s.sent() != 1 {
			s.t.Errorf("sent %d times", s.sent())
		}
	})
	return came
}
