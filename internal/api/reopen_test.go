package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

// reopen asks a quarantined master to go back to work while its backend answers so.
func reopen(t *testing.T, m *apitest.Master, live backends.Status) (status int, text string) {
	t.Helper()
	m.Beats[1] = live
	return call(t, http.MethodPost, "http://"+m.Serve(t)+api.Prefix+"/cluster/reopen", "", api.Reopening{Note: "all restarted", MastersStopped: true, BackendsRestarted: true})
}

// TestReopen: an operator cannot claim that every backend was restarted while one still answers as the process that a
// job was sent to.
func TestReopen(t *testing.T) {
	for name, tt := range map[string]struct {
		live backends.Status
		code refuse.Code
		says string
	}{
		"not heard yet":                  {backends.Status{}, refuse.CodeTooEarly, "has not heard yet whether backend 1 answers"},
		"the old process":                {backends.Status{Alive: true, ProcessEpoch: epoch, LastOK: apitest.Start}, refuse.CodeInvalid, "is still the process that job"},
		"another process, however old":   {backends.Status{Alive: true, ProcessEpoch: epoch - 1, LastOK: apitest.Start}, 0, ""},
		"one that is stopped":            {backends.Status{ProcessEpoch: epoch, LastOK: apitest.Start, Failures: 3}, 0, ""},
		"one that never answered at all": {backends.Status{Failures: 3}, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			m := populated(t)
			quarantined(t, m)
			status, text := reopen(t, m, tt.live)
			if tt.code == 0 {
				open := false
				m.Config.State.Read(func(l *job.Live) { open = !l.Cluster().Quarantined })
				if status != http.StatusOK || !open {
					t.Errorf("%d %s", status, text)
				}
			} else if p := problemIn(t, text); p.Code != tt.code || !strings.Contains(p.Detail, tt.says) {
				t.Error(text)
			}
		})
	}
}

// TestReopenKnowsEveryOpenJob: one that was made long ago and sent last is far back in the list.
func TestReopenKnowsEveryOpenJob(t *testing.T) {
	t.Parallel()
	m := populated(t)
	many := fmt.Sprint(2 * joblist.MaxPageLimit)
	m.Must(t, job.ChangeSettings{Header: head(m, "ops"), Values: []settings.Value{
		{Name: "admission.max_unresolved_global", Value: many}, {Name: "admission.max_unresolved_per_catalog", Value: many},
		{Name: "admission.max_unresolved_per_table", Value: many},
	}})
	for n := range joblist.MaxPageLimit {
		submitted(t, m, fmt.Sprint("newer", n))
	}
	m.Must(t, job.MarkRunning{Header: head(m, job.ActorSystem), Job: pendingJob, Backend: 1, ProcessEpoch: epoch + 1, InvocationID: "last", SecretHash: job.Hash{1},
		DeadlineAt: times.Millis(m.Now().Add(time.Hour).UnixMilli())})
	m.Must(t, job.Quarantine{Header: head(m, job.ActorSystem), Incarnation: 2, Cause: "restored", Members: jobtest.Members("master-1")})
	m.Pass(time.Minute)
	if _, text := reopen(t, m, backends.Status{Alive: true, ProcessEpoch: epoch + 1, LastOK: m.Now()}); !strings.Contains(text, "job 1 was sent to") {
		t.Error(text)
	}
}
