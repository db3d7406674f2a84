package transition

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// liveView is a View with no history, as far as these tests need one.
type liveView struct{ *job.Live }

func (liveView) InventoryEntry(string) *inventory.Entry            { return nil }
func (liveView) InventoryGroup(inventory.GroupID) *inventory.Group { return nil }
func (liveView) Request(string, string) (job.ID, bool)             { return 0, false }
func (liveView) Closed(times.Millis, int) []job.ID                 { return nil }
func (liveView) TableRecord(job.TableKey) *job.TableRecord         { return nil }

// TestEvidenceBounded: there are fewer kinds of proofs than the bound, so this record cannot come about. The bound
// holds anyway.
func TestEvidenceBounded(t *testing.T) {
	d := job.Dispatch{Proof: job.ProofChildReaped}
	for range job.MaxEvidence {
		d.Evidence = append(d.Evidence, job.Evidence{Proof: job.ProofNeverLaunched})
	}
	if wantsProof(&d, job.ProofNotEnqueued) {
		t.Error("more evidence is wanted than is kept")
	}
	if addProof(&d, job.ProofNotEnqueued, 1); len(d.Evidence) != job.MaxEvidence {
		t.Errorf("%d proofs", len(d.Evidence))
	}
}

// wrongIndex is a View whose list of closed jobs is wrong.
type wrongIndex struct {
	liveView
	listed []job.ID
}

func (w wrongIndex) Closed(times.Millis, int) []job.ID { return w.listed }

// TestRemoveOnlyClosed: an open job is not removed even if an index wrongly lists it as closed.
func TestRemoveOnlyClosed(t *testing.T) {
	l := job.NewLive()
	l.LoadCluster(job.Cluster{ClusterID: 1})
	l.LoadJob(&job.Record{ID: 1, State: job.StatePending})
	c := job.RemoveResolved{Header: job.Header{At: 9, Actor: "ann"}, Before: 9, Limit: 5}
	change, refusal := Apply(wrongIndex{liveView{l}, []job.ID{1, 2}}, job.Position{}, c)
	if refusal != nil || len(change.Jobs) != 0 || change.Answer.Count != 0 {
		t.Errorf("%v, %v", change, refusal)
	}
}
