//go:build real

package real

import (
	"encoding/json"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// clustered starts a master for a table of clustered vectors. Queries for it are in a file beside it.
func clustered(t *testing.T, rows int) *table {
	t.Helper()
	tb := &table{t: t, folder: t.TempDir(), name: "local/items"}
	tb.address = filepath.Join(tb.folder, "items.lance")
	tb.recall("make", strconv.Itoa(rows))
	tb.up()
	return tb
}

// recall runs recall.py.
func (tb *table) recall(command string, args ...string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, moduleEnv(tb.t), python, append([]string{"-m", "real.recall", command, tb.address}, args...)...)
	if r.Code != 0 {
		tb.t.Fatalf("%s: %s", command, r)
	}
	return r.Stdout
}

// trueRecall is what an application gets.
func (tb *table) trueRecall() float64 {
	tb.t.Helper()
	recall, err := strconv.ParseFloat(strings.TrimSpace(tb.recall("judge")), 64)
	if err != nil {
		tb.t.Fatal(err)
	}
	return recall
}

// measured runs an index command that must end with a status, and returns its job and its one measurement.
func (tb *table) measured(status int, verb string, args ...string) (j api.Job, m job.Measurement) {
	tb.t.Helper()
	args = append([]string{"index", verb, tb.name, "--wait", "-o", "json"}, args...)
	p := programs.Launch(tb.t, verb, tb.env, programs.Path(tb.t, "lancemaster"), args...)
	p.Wait(patience)
	_, body, _ := strings.Cut(p.Out(), "\n{\n") // after the notes on stderr
	if err := json.NewDecoder(strings.NewReader("{" + body)).Decode(&j); err != nil || p.ExitCode() != status || len(j.Result.Measurements) != 1 {
		tb.t.Fatalf("%v ended with exit code %d: %v: %s", args, p.ExitCode(), err, p.Out())
	}
	return j, j.Result.Measurements[0]
}

func TestRecallIsAPromise(t *testing.T) {
	const notCommitted = 3
	tb := clustered(t, 20_000)
	if _, m := tb.measured(committed, "create", "vec"); tb.trueRecall() != 1 || *m.DistanceError != 0 || *m.FilteredRecall != 1 {
		t.Errorf("by default: %+v", m)
	}
	_, built := tb.measured(committed, "create", "vec", "--replace", "--max-size", "75%")
	if built.Bytes > 20_000*32*3 {
		t.Errorf("within three quarters of the column: %+v", built)
	}
	truth := tb.trueRecall()
	if truth < indextype.DefaultRecall || math.Abs(*built.Recall-truth) > 0.03 {
		t.Errorf("the build reports %v, and an application gets %v", *built.Recall, truth)
	}

	coarse := []string{"vec", "--replace", "--type", "ivf_rq", "--set", "num_bits=1"}
	for _, args := range [][]string{append(coarse, "--recall", "0.95"), {"vec", "--replace", "--type", "ivf_flat", "--max-size", "1kB"}} {
		if j, m := tb.measured(notCommitted, "create", args...); j.Result.Outcome != job.OutcomeRejected {
			t.Errorf("%v: got %+v, %+v", args, j.Result, m)
		}
	}
	j, checked := tb.measured(committed, "check", "--queries", tb.address+".parquet")
	if checked.Type != built.Type || math.Abs(*checked.Recall-truth) > 0.01 || j.Result.Commit.Version != 0 || j.FenceHeld {
		t.Errorf("with the application's queries, which get %v, the check says %v: %+v", truth, *checked.Recall, j.Result)
	}

	if _, m := tb.measured(committed, "create", coarse...); *m.Recall >= indextype.DefaultRecall || len(m.Warnings) == 0 {
		t.Errorf("a named type without a target: %+v", m)
	}
	if _, m := tb.measured(committed, "check"); len(m.Options) == 0 {
		t.Errorf("no query options: %+v", m)
	}
	if _, m := tb.measured(committed, "create", "vec", "--replace", "--recall", "0.95"); m.Type != string(indextype.IVFFlat) {
		t.Errorf("a rebuild with a target: %+v", m)
	}
}

func TestFewVectorsLoseNothing(t *testing.T) {
	tb := clustered(t, 40)
	if _, m := tb.measured(committed, "create", "vec"); tb.trueRecall() != 1 || m.Type != string(indextype.IVFFlat) {
		t.Errorf("got %+v", m)
	}
}
