//go:build real

package real

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// Both tables double. Only the one whose new rows lie outside of what its index was trained on is rebuilt.
func TestADriftingTableKeepsItsTargetAndASteadyOneItsIndex(t *testing.T) {
	const rows, target = "12000", 0.9
	for name, c := range map[string]struct {
		topic  string
		builds int64
	}{"steady": {"0", 1}, "drifting": {"5", 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tb := &table{t: t, folder: t.TempDir(), name: "local/items"}
			tb.address = filepath.Join(tb.folder, "items.lance")
			tb.drift("add", "0", rows)
			tb.up()
			// Scalar quantization clips what is outside of the range that it has learned.
			tb.answer("settings", "set", "upkeep.interval=1s")
			tb.answer("keep", tb.name, "--index", "vec:ivf_sq", "--recall", fmt.Sprint(target), "--lag", "10s")
			tb.awaitMeasured(12_000)
			tb.drift("add", c.topic, rows)
			q := tb.awaitMeasured(24_000)

			builds := tb.builds()
			found, err := strconv.ParseFloat(tb.drift("recall", c.topic), 64)
			if reported, _ := q.Recall(); err != nil || builds != c.builds || found < target || reported < target {
				t.Errorf("after %d builds queries have a recall of %v (%v), and %v is reported", builds, found, err, reported)
			}
			for _, s := range q.History {
				t.Logf("%d rows, built %t: recall %.3f", s.Rows, s.Built, *s.Recall)
			}
			tb.answer("table", "compact", tb.name, "--wait")
			if listed := tb.answer("index", "list", tb.name); !strings.Contains(listed, `"current"`) {
				t.Errorf("after a compaction the indexes are %s", listed)
			}
		})
	}
}

// builds counts how often an index was trained: by a build, or by an optimize whose new rows would have missed the target.
func (tb *table) builds() (n int64) {
	tb.t.Helper()
	var list api.Jobs
	if err := json.Unmarshal([]byte(tb.answer("job", "list", "--state", "committed")), &list); err != nil {
		tb.t.Fatal(err)
	}
	for _, j := range list.Jobs {
		tb.t.Logf("job %d: %s", j.ID, j.Result.Message)
		if j.Spec.Mutation.Builds() {
			n++
		}
		n += j.Result.Figures.Get("indexes_rebuilt")
	}
	return n
}

func (tb *table) drift(command string, args ...string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, moduleEnv(tb.t), python, append([]string{"-m", "real.drift", command, tb.address}, args...)...)
	if r.Code != 0 {
		tb.t.Fatalf("%s: %s", command, r)
	}
	return strings.TrimSpace(r.Stdout)
}

// answer returns the JSON of a command that must succeed.
func (tb *table) answer(args ...string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, tb.env, programs.Path(tb.t, "lancemaster"), append(args, "-o", "json")...)
	if r.Code != 0 {
		tb.t.Fatalf("%v: %s", args, r)
	}
	return r.Stdout
}

// awaitMeasured waits until vec_idx has been measured on so many rows, and nothing follows from that.
func (tb *table) awaitMeasured(rows int64) (q planner.IndexQuality) {
	tb.t.Helper()
	programs.Eventually(tb.t, patience, func() string {
		var shown report.TableHealth
		answer := tb.answer("table", "show", tb.name)
		if err := json.Unmarshal([]byte(answer), &shown); err != nil {
			tb.t.Fatal(err)
		}
		q = shown.QualityOf("vec_idx")
		if next := shown.Soonest(); q.Current == nil || q.Current.Rows != rows || q.Low != "" || next != nil && next.Mutation != mutation.Cleanup {
			return answer
		}
		return ""
	})
	return q
}
