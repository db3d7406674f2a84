package inspect

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestNoCommitOfARepairIsTheApplications(t *testing.T) {
	for operation := int32(lance.OpFirst); operation <= lance.OpDataReplacement; operation++ {
		o := lance.Outline{Version: 2, Writer: readers.CurrentLance, Operation: operation}
		o.Transaction = lance.TransactionsDir + "1-8bb10f27-30ba-5765-b90c-8675055aae28.txn"
		var h History
		addCommit(&o, &h)
		if len(h.Writers) > 0 || h.Overwritten != 0 || !o.MayBeOurs() {
			t.Errorf("operation %d: %+v", operation, h)
		}
	}
}
