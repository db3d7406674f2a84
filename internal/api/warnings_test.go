package api_test

import (
	"context"
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func isUrgent(w members.Warning) bool { return w.Urgent }

func TestOnlyAWorkerThatWasStoppedOnPurposeGoesUnmentioned(t *testing.T) {
	m := apitest.New(t)
	for port := range int32(3) {
		m.Must(t, job.AddBackend{Header: head(m, "w"), Worker: true, Address: job.Address{Host: "w", BePort: 10 + port, HeartbeatPort: 20 + port}})
	}
	m.Beats[1] = backends.Status{Alive: true}
	m.Beats[2] = backends.Status{Failures: 3, LastError: "killed"}
	m.Beats[3] = backends.Status{Failures: 3, LastError: "stopped"}
	m.Must(t, job.SetBackendState{Header: head(m, "w"), Backend: 3, State: job.BackendActive, Stopped: true})

	cluster, err := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}}).Cluster(t.Context())

	if w := cluster.Warnings; err != nil || len(w) != 1 || w[0].Urgent || w[0].Command.String() != "lancemaster worker remove 2" {
		t.Errorf("the warnings are %+v, %v", w, err)
	}
}

func TestAnOutageIsCriticalOnceARuleCoversTheCatalog(t *testing.T) {
	m := apitest.New(t)
	m.Config.TryCatalog = func(context.Context, *catalog.Catalog) (string, error) {
		return "", &lance.Error{Reason: "connection refused", Down: true}
	}
	m.Must(t, job.PutCatalog{Header: head(m, "ops"), Catalog: catalog.Catalog{Name: "lake", Root: t.TempDir(), Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	c := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}})
	critical := func() (store, noWorker bool) {
		check, err := c.CheckCatalog(t.Context(), "lake")
		cluster, _ := c.Cluster(t.Context())
		if err != nil || len(check.Warnings) != 1 {
			t.Fatalf("the check is %+v, %v", check, err)
		}
		return check.Warnings[0].Urgent, slices.ContainsFunc(cluster.Warnings, isUrgent)
	}

	storeBefore, workerBefore := critical()
	m.Must(t, job.ChangeRules{Header: head(m, "ops"), Put: []rule.Rule{{Tables: "lake/shop/**"}}})
	store, worker := critical()

	if storeBefore || workerBefore || !store || !worker {
		t.Errorf("the outage is critical: %t, then %t; the lack of a worker: %t, then %t", storeBefore, store, workerBefore, worker)
	}
}

func TestTheVerdictOfAStatus(t *testing.T) {
	troubled := func(table string, code reason.Code) api.Status {
		return api.Status{Attention: []report.TableHealth{{}}, Troubles: []report.Trouble{{Table: table, Reason: code.With("")}}}
	}
	for name, c := range map[string]struct {
		status         api.Status
		fine, critical bool
	}{
		"healthy":          {api.Status{}, true, false},
		"degraded":         {api.Status{Degraded: []report.TableHealth{{}}}, false, false},
		"warned":           {api.Status{Findings: []report.TableFinding{{}}}, false, false},
		"lost rows":        {api.Status{Losses: []api.Job{{}}}, false, false},
		"not read":         {api.Status{Summary: report.Summary{Incomplete: true}}, false, false},
		"misruled":         {troubled("lake/t", reason.Column), false, false},
		"damaged":          {troubled("lake/t", reason.TableDamaged), false, true},
		"catalog unlisted": {troubled("", reason.StoreUnreachable), false, true},
	} {
		if c.status.Fine() != c.fine || c.status.Critical() != c.critical {
			t.Errorf("%s: fine is %t, and critical %t", name, c.status.Fine(), c.status.Critical())
		}
	}
}
