//go:build real

package real

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

type ran struct {
	Master string
	Jobs   []api.Job
	Gains  report.Gains
}

// launchRun starts lancemaster run on the table's folder.
func (tb *table) launchRun(env []string, args ...string) *programs.Process {
	tb.t.Helper()
	args = append([]string{"run", strings.TrimSuffix(tb.address, "/items.lance"), "--python", python, "-o", "json"}, args...)
	return programs.Launch(tb.t, "run", slices.Concat(env, tb.lanceEnv), programs.Path(tb.t, "lancemaster"), args...)
}

func resultOf(t *testing.T, p *programs.Process, status int) (r ran) {
	t.Helper()
	p.Wait(patience)
	_, object, _ := strings.Cut(p.Out(), "{\n")
	if err := json.NewDecoder(strings.NewReader("{" + object)).Decode(&r); err != nil || p.ExitCode() != status {
		t.Fatalf("exit code %d, %v:\n%s", p.ExitCode(), err, p.Out())
	}
	return r
}

// One folder goes through a preview, two runs at once, a run beside up, and a run on a damaged table.
func TestRun(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"files", "s3"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			var s3 *programs.S3
			if store == "s3" {
				s3 = programs.LaunchS3(t)
			}
			tb, state := newTable(t, 2000, s3), t.TempDir()
			env := []string{"XDG_STATE_HOME=" + state}
			resultOf(t, tb.launchRun(env, "--index", "id", "--dry-run"), 0)
			if left, _ := os.ReadDir(state); len(left) > 0 || tb.look("id_idx").Indexes > 0 {
				t.Errorf("a preview has left %v, or built an index", left)
			}

			one, other := tb.launchRun(env, "--index", "id"), tb.launchRun(env, "--index", "id")
			first, second := resultOf(t, one, 0), resultOf(t, other, 0)
			if l := tb.look("id_idx"); len(first.Jobs)+len(second.Jobs) != 1 || first.Gains.Rows+second.Gains.Rows != 2000 || !l.Used || l.Covered != 2000 {
				t.Errorf("two runs did %+v and %+v, and the table is %+v", first, second, l)
			}
			if first.Gains.Added+second.Gains.Added == 0 || (first.Gains.Requests+second.Gains.Requests > 0) != (s3 != nil) {
				t.Errorf("the accounts of the runs are %+v and %+v", first.Gains, second.Gains)
			}

			up := programs.Launch(t, "up", slices.Concat(env, tb.lanceEnv), programs.Path(t, "lancemaster"),
				"up", strings.TrimSuffix(tb.address, "/items.lance"), "--listen", "127.0.0.1:0", "--python", python)
			address := up.ExpectLine(`(?m)^ *export LANCEMASTER_ADDR=(\S+)`)[1]
			tb.env = []string{"LANCEMASTER_ADDR=" + address}
			tb.lance("append", "1")
			beside := resultOf(t, tb.launchRun(env), 0)
			var status api.Status
			l := tb.look("id_idx")
			if err := json.Unmarshal([]byte(tb.answer("status")), &status); err != nil || beside.Master != address || l.Covered != l.Rows ||
				status.Gains.Rows != int64(l.Rows) || status.Gains.Built != 1 || len(status.Attention)+len(status.Failed) > 0 {
				t.Errorf("beside up the run was %+v, the table is %+v, and the status %+v (%v)", beside, l, status, err)
			}
			if up.Terminate(); s3 == nil {
				tb.runOnDamage(t)
			}
		})
	}
}

func (tb *table) runOnDamage(t *testing.T) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(tb.address, "data", "*"))
	if err := os.Remove(files[0]); err != nil {
		t.Fatal(err)
	}
	p := tb.launchRun(nil, "--keep-versions", "1s")
	if r := resultOf(t, p, 3); len(r.Jobs) != 1 || !r.Jobs[0].Report().Damaged() || !strings.Contains(p.Out(), "lancemaster repair") {
		t.Errorf("on a damaged table: %s", p.Out())
	}
}

// A run that is stopped in a build leaves the table as it was. The next one builds the index, once.
func TestARunGoesOnWhereOneWasStopped(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 20_000, nil)
	stopped := tb.launchRun(nil, "--index", "vec:ivf_pq")
	programs.Eventually(t, patience, func() string {
		if files, _ := filepath.Glob(filepath.Join(tb.address, "_indices", "*")); len(files) == 0 {
			return "no build"
		}
		return ""
	})
	_ = stopped.Cmd.Process.Signal(os.Interrupt) // it may have ended just now
	stopped.Wait(patience)
	resultOf(t, tb.launchRun(nil), 0)
	if l := tb.look("vec_idx"); l.Indexes != 1 || l.Covered != 20_000 || !l.Used {
		t.Errorf("the table is %+v after:\n%s", l, stopped.Out())
	}
}

// The command that a run prints builds what it advises, and neither run writes to standard error, which cron would mail.
func TestTheFirstRunLeadsToTheIndexes(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 20_000, nil)
	tb.lance("prose")
	program := programs.Path(t, "lancemaster")
	first := programs.Run(t, nil, program, "run", filepath.Dir(tb.address), "--python", python, "--index", "body")
	_, next, _ := strings.Cut(first.Stdout, "next: lancemaster ")
	next, _, _ = strings.Cut(next, "\n")
	if !strings.HasSuffix(next, "--index body:inverted --index vec") {
		t.Fatalf("the first run says %s", first)
	}
	second := programs.Run(t, nil, "bash", "-c", `"$0" `+next, program)
	if l := tb.look("vec_idx"); !l.Used || !strings.Contains(second.Stdout, "body_idx (INVERTED)") || strings.Contains(second.Stdout, "next: lancemaster run") {
		t.Errorf("the table is %+v after %s", l, second)
	}
	if said := first.Stderr + second.Stderr; said != "" {
		t.Errorf("the runs wrote to standard error:\n%s", said)
	}
}

func TestARunMergesBatchesOnlyBeforeItIndexesThem(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 2000, nil)
	resultOf(t, tb.launchRun(nil, "--index", "id", "--keep-versions", "7d"), 0)
	for _, c := range []struct {
		flags              []string
		fragments, covered int
	}{
		{nil, 5, 132_000},
		{nil, 6, 262_000},
		{[]string{"--rows", "500000", "--lag", "24h"}, 8, 262_000},
	} {
		tb.lance("batches")
		r := resultOf(t, tb.launchRun(nil, c.flags...), 0)
		var health struct{ Fragments int }
		err := json.Unmarshal([]byte(tb.lance("health")), &health)
		if l := tb.look("id_idx"); err != nil || health.Fragments != c.fragments || l.Covered != c.covered || l.Results != 1 {
			t.Fatalf("want %+v; got %d fragments (%v) and %+v after %+v", c, health.Fragments, err, l, r.Jobs)
		}
	}
}
