package job

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

// liveView is a View with no history, as far as these tests need one.
type liveView struct{ *Live }

func (liveView) Request(string, string) (ID, bool) { return 0, false }
func (liveView) Closed(times.Millis, int) []ID     { return nil }
func (liveView) TableRecord(TableKey) *TableRecord { return nil }

// TestEvidenceBounded: there are fewer kinds of proofs than the bound, so this record cannot come about. The bound
// holds anyway.
func TestEvidenceBounded(t *testing.T) {
	d := Dispatch{Proof: ProofChildReaped}
	for range MaxEvidence {
		d.Evidence = append(d.Evidence, Evidence{Proof: ProofNeverLaunched})
	}
	if d.wants(ProofNotEnqueued) {
		t.Error("more evidence is wanted than is kept")
	}
	if d.addProof(ProofNotEnqueued, 1); len(d.Evidence) != MaxEvidence {
		t.Errorf("%d proofs", len(d.Evidence))
	}
}

// wrongIndex is a View whose list of closed jobs is wrong.
type wrongIndex struct {
	liveView
	listed []ID
}

func (w wrongIndex) Closed(times.Millis, int) []ID { return w.listed }

// TestRemoveOnlyClosed: an open job is not removed even if an index wrongly lists it as closed.
func TestRemoveOnlyClosed(t *testing.T) {
	l := NewLive()
	l.LoadCluster(Cluster{ClusterID: 1})
	l.LoadJob(&Record{ID: 1, State: StatePending})
	c := RemoveResolved{Header: Header{At: 9, Actor: "ann"}, Before: 9, Limit: 5}
	change, refusal := Apply(wrongIndex{liveView{l}, []ID{1, 2}}, Position{}, c)
	if refusal != nil || len(change.Jobs) != 0 || change.Answer.Count != 0 {
		t.Errorf("%v, %v", change, refusal)
	}
}
