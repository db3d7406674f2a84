package output

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func building(id job.ID, table string, at backendapi.Progress) api.Job {
	return api.Job{Progress: &at, Record: job.Record{
		ID: id, State: job.StateRunning, Target: job.Target{Name: table, IndexName: "vec_idx"},
		Dispatch: job.Dispatch{Revision: 1, BackendID: 2, StartedAt: 1000},
	}}
}

func TestProgressOnATerminal(t *testing.T) {
	out := &screen{columns: 101}
	p := NewConsole(Streams{Err: out}, noEnv)
	p.Now = func() time.Time { return time.UnixMilli(66_000) }
	counted := building(7, "local/a", backendapi.Progress{Stage: "load_data", Done: 43, Total: 100, Left: times.Duration(8 * time.Second)})
	uncounted := building(8, "local/\x1b"+strings.Repeat("表", 50), backendapi.Progress{Stage: "train_ivf"})
	p.Progress(counted, uncounted)
	p.Progress(uncounted)
	p.Progress()
	p.Progress()
	const cut = `1 min 5 s  training  local/\x1b表表表表表表表表表表表表表表表表…`
	want := "job 7 [========            ]  43%  1 min 5 s  reading the column, about 8 s left  local/a vec_idx\n" +
		"job 8 [<=>                 ]       " + cut + "\x1b[A\r\x1b[J" +
		"job 8 [ <=>                ]       " + cut + "\r\x1b[J"
	if got := out.String(); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestProgressWithoutATerminal(t *testing.T) {
	out, now := &screen{}, time.UnixMilli(1000)
	p := NewConsole(Streams{Err: out}, noEnv)
	p.Now = func() time.Time { return now }
	for second := range int64(60) {
		at := backendapi.Progress{Stage: "shuffle", Done: second, Total: 50}
		if second >= 50 {
			at = backendapi.Progress{Stage: "verifying"}
		}
		p.Progress(building(7, "local/a", at))
		now = now.Add(time.Second)
	}
	p.Progress()
	const want = `job 7: RUNNING on worker 2: assigning rows to partitions
job 7: RUNNING on worker 2: assigning rows to partitions, 60% (30 s)
job 7: RUNNING on worker 2: testing with queries (50 s)
`
	if got := out.String(); got != want {
		t.Errorf("got\n%s", got)
	}
}

type screen struct {
	bytes.Buffer
	columns int
}

func (s *screen) IsTerminal() bool { return s.columns > 0 }

func (s *screen) Width() int { return s.columns }

func noEnv(_, otherwise string) string { return otherwise }
