package admission_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// A known request id is answered before any other check. The same id with another body is a conflict. Two creators may
// use the same id.
func TestRequestIDs(t *testing.T) {
	c := newCluster(t)
	s := ivf(t)
	s.RequestID = "r1"
	if _, err := c.service.Submit(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	c.set("admission.enabled", "false")
	reads := c.reads
	out, err := c.service.Submit(t.Context(), s)
	if err != nil || out.Kind != intake.SubmissionExisting || out.Job.ID != 1 || c.reads != reads {
		t.Errorf("a repetition: %+v, %v, %d reads", out, err, c.reads-reads)
	}
	other := s
	other.ExecuteDeadline = 1
	if _, err := c.service.Submit(t.Context(), other); !refuse.Is(err, refuse.CodeRequestConflict) {
		t.Errorf("another body: %v", err)
	}
	c.set("admission.enabled", "true")
	foreign := s
	foreign.Actor, foreign.IndexName = "bob", "bobs"
	if out, err := c.service.Submit(t.Context(), foreign); err != nil || out.Kind != intake.SubmissionAdmitted {
		t.Errorf("another creator: %+v, %v", out, err)
	}
}

// A caller whose first attempt is slow asks again. Both attempts look up the request id before the first is admitted.
// The second must not be told that somebody else holds the name.
func TestARequestIsKnownThoughItsFirstAttemptWasStillUnderWay(t *testing.T) {
	for name, after := range map[string]func(*cluster){
		"its own fence": func(*cluster) {},
		"a closed gate": func(c *cluster) { c.set("admission.enabled", "false") },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			sub := ivf(t)
			sub.RequestID = "r1"
			c.reading = func() {
				c.reading = nil
				out, err := c.service.Submit(t.Context(), sub)
				if err != nil || out.Kind != intake.SubmissionAdmitted {
					t.Fatal(out, err)
				}
				after(c)
			}
			out, err := c.service.Submit(t.Context(), sub)
			if err != nil || out.Kind != intake.SubmissionExisting || out.Job == nil || out.Job.ID != 1 {
				t.Fatalf("got %+v, %v; want the job that the first attempt was admitted as", out, err)
			}
			other := sub
			other.IndexName = "another"
			if _, err := c.service.Submit(t.Context(), other); !refuse.Is(err, refuse.CodeRequestConflict) {
				t.Errorf("got %v for another body", err)
			}
		})
	}
}

// A master that has not heard of the newest changes does not refuse by what was true before them.
func TestARefusalIsOfThePresent(t *testing.T) {
	c := newCluster(t)
	c.set("admission.enabled", "false")
	c.behind = func() { c.set("admission.enabled", "true") }
	if _, err := c.service.Submit(t.Context(), ivf(t)); err != nil {
		t.Error(err)
	}
	c.behind = func() {
		if _, refusal := c.Apply(job.Cancel{Header: job.Header{At: 1, Actor: "ann"}, Job: 1}); refusal != nil {
			t.Error(refusal)
		}
	}
	if _, err := c.service.Submit(t.Context(), ivf(t)); err != nil {
		t.Error(err)
	}
}
