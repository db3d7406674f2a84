package lance

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestARetentionIsReadAsLanceReadsIt(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90d": 90 * times.Day, "14days": 14 * times.Day, "2months 29days 2h 52m 48s": 90 * times.Day, "1209600s": 14 * times.Day,
		"1.5w": 252 * time.Hour, "3M": 3 * month, "3m": 3 * time.Minute, "1 year": year, "2wks1hr": 337 * time.Hour,
		"5ms": 0, "soon": 0, "": 0, "99999999999999999999years": longestSpan,
	} {
		var d Dataset
		if d.noteConfig("lance.auto_cleanup.older_than", text); time.Duration(d.Retention) != want {
			t.Errorf("%q is %v, want %v", text, d.Retention, want)
		}
	}
}
