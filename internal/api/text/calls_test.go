package text

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func TestScansBeforeTheBuildAreNoFault(t *testing.T) {
	scans, relapse := usage.Call{Count: 9, LastAt: 2}, usage.Call{Count: 9, LastAt: 2, Indexed: 4, IndexedAt: 1}
	for want, c := range map[string]report.CallUse{
		"none used an index":                                              {Call: scans},
		"all came before their index was built":                           {Call: scans, BeforeIndex: true},
		"4 used an index, but the latest did not":                         {Call: relapse},
		"4 used an index, and the latest came before its index was built": {Call: relapse, BeforeIndex: true},
	} {
		if got := IndexUse(c); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnUnusedIndexClaimsNoSpeedUp(t *testing.T) {
	got := Measures(report.Gains{Indexes: []report.IndexGain{{Table: "lake/t", Index: "v_idx", ScanMillis: 40, QueryMillis: 2, Unused: true}}})

	if len(got) != 1 || got[0].Figure != "2.0 ms" || !strings.HasSuffix(got[0].Of, "; no observed call has used it") {
		t.Errorf("got %+v", got)
	}
}
