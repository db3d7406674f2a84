package testcluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// said returns what explain says of the job, and whether the cluster warns of it.
func (s *scene) said(c *client.Client) (text string, warned bool) {
	s.t.Helper()
	x, err := c.Explain(s.t.Context(), s.job)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, r := range x.Reasons {
		text += string(r.Code) + ": " + r.Message + "; " + r.Next + "; " + r.Detail + "\n"
	}
	k, err := c.Cluster(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return text, slices.ContainsFunc(k.Warnings, func(w members.Warning) bool { return w.Code == "UNCONFIRMED_JOBS" })
}

// The leader is killed between the journal and the write. The next one cannot know that, and must not say otherwise. What
// it advises frees the slot and the name long before the deadline, and nothing is ever sent.
func TestAJobThatAKilledLeaderNeverSent(t *testing.T) {
	long.Test(t)
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		s := stage(t, c, leader, 24*time.Hour)
		s.comesAlive(func() { s.Net.Slow(leader.Addr, BackendAddr(0), 3*time.Second) }) // the dial takes as long
		asked := s.client(3, leader)
		s.until("the job is RUNNING", func() bool { return s.seen(asked).State == job.StateRunning })
		if err := leader.Crash(); err != nil {
			t.Fatal(err)
		}
		next := s.another(leader)
		asked = s.client(4, next)
		s.beatsOf(next)
		text, warned := s.said(asked)
		if !warned || strings.Contains(text, "was sent") || !strings.Contains(text, s.seen(asked).Dispatch.InvocationID) {
			t.Fatalf("warned: %v, and explain says:\n%s", warned, text)
		}

		s.until("a restart is advised", func() bool {
			text, _ := s.said(asked)
			return strings.Contains(text, "restart the backend")
		})
		note := api.Verb{Note: "the backend was restarted"}
		if _, err := asked.ForceRelease(t.Context(), s.job, note); err == nil || !strings.Contains(err.Error(), "it is RUNNING") {
			t.Fatalf("a force release while the backend may have the job: %v", err)
		}
		s.backend.Restart()
		s.until("the slot is free", func() bool { return !s.seen(asked).SlotHeld })
		if text, warned := s.said(asked); !warned || !strings.Contains(text, "lancemaster job force-release") {
			t.Fatalf("warned: %v, and explain says:\n%s", warned, text)
		}
		j, err := asked.ForceRelease(t.Context(), s.job, note)
		if _, warned := s.said(asked); err != nil || j.State != job.StateUnknown || j.FenceHeld || warned || s.sent() != 0 {
			t.Errorf("sent %d times, warned: %v; the job is %+v, %v", s.sent(), warned, j, err)
		}
	})
}

// A job that this leader has handed over is worth no warning.
func TestAJobThatWasSentIsConfirmed(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		s := stage(t, c, leader, time.Hour)
		s.comesAlive(func() {})
		s.until("the job is sent", func() bool { return s.sent() == 1 })
		s.beatsOf(leader)
		if text, warned := s.said(s.client(3, leader)); warned || !strings.Contains(text, "it was sent to backend 1") {
			t.Errorf("warned: %v, and explain says:\n%s", warned, text)
		}
	})
}
