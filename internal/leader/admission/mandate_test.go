package admission_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

var (
	byOps  = job.Header{At: 4000, Actor: "ops"}
	lax    = rule.Rule{Tables: "rooted/**", KeepVersions: rule.UsualRetention, Indexes: []rule.Index{{Column: "id"}}}
	strict = rule.Rule{Tables: "rooted/**", KeepVersions: rule.UsualRetention, Never: []string{"CLEANUP"}}
)

func ruledCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t)
	c.catalog(catalog.Catalog{Name: "rooted", Root: dataset(t, ""), Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
	c.keep(lax)
	return c
}

func (c *cluster) keep(r rule.Rule) []job.ForbiddenJob {
	c.t.Helper()
	change, refusal := c.Apply(job.ChangeRules{Header: byOps, Put: []rule.Rule{r}})
	if refusal != nil {
		c.t.Fatal(refusal)
	}
	return change.Answer.Forbidden
}

func ordered(kind mutation.Kind) intake.Submission {
	s := intake.Submission{
		Actor: job.ActorSystem, Catalog: "rooted", Table: "rooted/typed", Mutation: kind,
		Origin: job.Origin{Rule: lax.Tables}, Mandate: job.Mandate{Rule: lax},
	}
	if kind.Builds() {
		s.Column = "id"
	}
	return s
}

func TestNoJobIsAdmittedUnderARuleThatHasChanged(t *testing.T) {
	reclaim := intake.Submission{Catalog: "rooted", Table: "rooted/typed", Mutation: mutation.Cleanup, Options: job.Options{Reclaim: true, HeedRules: true, OlderThan: rule.UsualRetention}}
	for name, s := range map[string]intake.Submission{"cleanup": ordered(mutation.Cleanup), "build": ordered(mutation.Create), "reclaim": reclaim} {
		c := ruledCluster(t)
		old := c.cancelled(s)
		c.reading = func() { c.keep(strict) }
		_, during := c.submit(s)
		_, after := c.submit(s)
		_, retried := c.service.Retry(t.Context(), "bob", authz.Access{}, "", old)
		for _, err := range []error{during, after, retried} {
			if !refuse.Is(err, refuse.CodeWrongState) {
				t.Errorf("%s: during the change: %v; after it: %v; retried: %v", name, during, after, retried)
			}
		}
	}
}

func TestAJobIsCalledStoppedOnlyIfThatIsCertain(t *testing.T) {
	for history, tooLate := range map[string]bool{
		"": false, "sent": false, "sent lost": false, "sent lost sent": false,
		"sent permitted": true, "sent permitted lost sent": true, "old": true, "old lost": true,
	} {
		for _, kind := range []mutation.Kind{mutation.Cleanup, mutation.Create} {
			t.Run(kind.String()+" "+history, func(t *testing.T) {
				c := ruledCluster(t)
				c.must(job.AddBackend{Header: byOps, Worker: true, Address: job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}})
				if _, err := c.submit(ordered(kind)); err != nil {
					t.Fatal(err)
				}
				for step := range strings.FieldsSeq(history) {
					c.must(stepOf(c.Job(1), step))
				}
				if named := c.keep(strict); len(named) != 1 || named[0].TooLate != tooLate {
					t.Fatalf("the change names %+v", named)
				}
				c.keep(lax)
				if _, refusal := c.Apply(stepOf(c.Job(1), "permitted")); refusal == nil {
					t.Error("it got a permit")
				}
				if c.Job(1).HoldsSlot() {
					c.must(stepOf(c.Job(1), "lost"))
				}
				r, settles := c.Job(1), tooLate && kind.Builds()
				if !r.Stopped || r.WasCancelled() == settles || (r.Settling != "") != settles {
					t.Errorf("it is %+v", r)
				}
				if backoffs := c.TableRecord(r.Target.TableKey()).PlannerStatus().Clone().Backoffs; len(backoffs) > 0 {
					t.Errorf("it backs off: %+v", backoffs)
				}
			})
		}
	}
}

// stepOf returns the command by which a job is lost, permitted, sent, or sent to an old worker.
func stepOf(r *job.Record, step string) job.Command {
	switch step {
	case "lost":
		return job.Complete{Header: byOps, Identity: r.Identity(), Code: job.CodeNoTrustedResult, Proof: job.ProofNone, MayRetry: true}
	case "permitted":
		return job.Permit{Header: byOps, Identity: r.Identity()}
	}
	return job.MarkRunning{
		Header: byOps, Job: r.ID, Expected: r.Revision, Backend: 1, ProcessEpoch: 1, InvocationID: "i", SecretHash: job.Hash{1},
		DeadlineAt: 9000, AsksForPermits: step == "sent",
	}
}
