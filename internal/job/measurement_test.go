package job_test

import (
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// A table's status finds an index by the name in its measurement.
func TestNamesInAMeasurementAreNotMasked(t *testing.T) {
	m := job.Measurement{
		Index: "emb-" + strings.Repeat("0a", 16), Column: "session:id ", Type: "INVERTED", Set: []string{"max_token_length=null"},
	}
	if got := m.Bounded(); !reflect.DeepEqual(got, m) {
		t.Errorf("got %+v", got)
	}
	m = job.Measurement{Index: "a\x1b\xff" + strings.Repeat("é", safetext.MaxName), Wrong: "password=hunter2", Warnings: []string{"token=hunter2"}}.Bounded()
	if len(m.Index) > safetext.MaxName || !utf8.ValidString(m.Index) || strings.Contains(m.Index, "\x1b") || strings.Contains(m.Wrong+m.Warnings[0], "hunter2") {
		t.Errorf("got %+v", m)
	}
}
