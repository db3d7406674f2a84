package upkeep

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// The application may have tuned its thresholds to those distances, so not even a low recall leads to a rebuild.
func TestDistancesOfAnotherScaleAreLeftToAPerson(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).scale = 2
		w.fill(20)
		w.foreign(indextype.IVFPQ)
		w.keep(aiming(0.95, "vec"))
		w.roll(5)
		v := w.show("t")
		if q := w.quality(); len(w.builds()) > 0 || v.Condition != report.Attention || q.Low == "" || strings.Contains(q.Problem(), "wrong rows") {
			t.Errorf("after %d builds the table is %s: %+v", len(w.builds()), v.Condition, q)
		}
		if why := v.Undone(); !strings.Contains(why, "changes the application's scores") || !strings.Contains(why, "index create lake/t vec --replace") {
			t.Errorf("the table says %q", why)
		}
	})
}
