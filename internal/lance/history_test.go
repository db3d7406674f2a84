package lance

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

func TestNoCommitOfARepairIsTheApplications(t *testing.T) {
	for operation := int32(opFirst); operation <= opDataReplacement; operation++ {
		o := outline{version: 2, writer: readers.CurrentLance, operation: operation}
		o.transaction = transactionsDir + "1-8bb10f27-30ba-5765-b90c-8675055aae28.txn"
		var h History
		o.addTo(&h)
		if len(h.Writers) > 0 || h.Overwritten != 0 || !o.mayBeOurs() {
			t.Errorf("operation %d: %+v", operation, h)
		}
	}
}
