package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// With --wait, a pattern gets through a quota of one job, also if the job of somebody else fills it at first.
func TestPatternWaitsForTheQuota(t *testing.T) {
	s := withTables(t, "a", "b", "c", "other/x")
	s.happen(t, "worker")
	s.must(t, "settings set admission.max_unresolved_global=1")
	s.must(t, "table cleanup local/other/x")
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() {
		status, out, errs := s.lancemaster(t, "table", "cleanup", "local/*", "--wait", "-o", "json")
		var got flow.BatchResult
		if err := json.Unmarshal([]byte(out), &got); err != nil || status != exit.NotCommitted || len(got.Tables) != 3 {
			t.Errorf("exit status %d, %v: %s%s", status, err, out, errs)
		}
		for i, table := range got.Tables {
			if table.Job == nil || table.Job.ID != job.ID(i+2) || table.Job.State != job.StateNotCommitted {
				t.Errorf("%s: %+v", table.Table, table.Submitted)
			}
		}
	})
	for id := 1; id <= 4; id++ {
		await.Until(t, time.Minute, "the next job", func() bool {
			status, _, _ := s.lancemaster(t, "job", "cancel", strconv.Itoa(id))
			return status == exit.OK
		})
	}
}

// More tables than one call takes each get one job, although answers are lost. No second job of a cleanup begins before
// the last first one has ended, or each would need a search for clones of its own.
func TestPatternOfManyTables(t *testing.T) {
	const tables = 80
	var names []string
	for i := range tables {
		names = append(names, strconv.Itoa(100+i))
	}
	s := withTables(t, names...)
	s.happen(t, "worker")
	s.must(t, "settings set admission.max_unresolved_global=20")
	server := api.New(s.master.Config)
	var calls atomic.Int64
	lossy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/batch") && calls.Add(1)%3 == 0 {
			server.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		server.ServeHTTP(w, r)
	}))
	defer lossy.Close()
	s.addr = lossy.Listener.Addr().String()
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() {
		status, out, errs := s.lancemaster(t, "table", "cleanup", "local/*", "--wait", "-o", "json")
		var got flow.BatchResult
		if err := json.Unmarshal([]byte(out), &got); err != nil || status != exit.OK || len(got.Tables) != tables {
			t.Errorf("exit status %d, %v: %s", status, err, errs)
		}
		for _, table := range got.Tables {
			if table.Job == nil || table.Job.Spec.Step != job.StepFiles || table.Job.State != job.StateCommitted {
				t.Errorf("%s: %+v", table.Table, table.Submitted)
			}
		}
	})
	for id := job.ID(1); id <= 2*tables; id++ {
		var rec *job.Record
		await.Until(t, time.Minute, "the next job", func() bool {
			rec, _ = s.master.Config.State.Job(id)
			return rec != nil
		})
		first := id <= tables
		if first != (rec.Spec.Step == job.StepVersions) {
			t.Fatalf("job %d has the step %q", id, rec.Spec.Step)
		}
		s.onJob(t, "run", id, "")
		rec, _ = s.master.Config.State.Job(id)
		done := job.Complete{Identity: rec.Identity(), Outcome: job.OutcomeDone, Code: job.OutcomeDone.Code(), Proof: job.ProofChildReaped}
		done.Header = job.Header{At: rec.UpdatedAt, Actor: "backend:1"}
		if first {
			done.Figures = job.Figures{{Name: job.FigureRetired, Value: 1}}
		}
		s.master.Must(t, done)
	}
	command.Wait()
	if extra, _ := s.master.Config.State.Job(2*tables + 1); extra != nil {
		t.Errorf("there is another job: %+v", extra)
	}
}
