package api_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

func TestAWorkersEntryBelongsToItsToken(t *testing.T) {
	for name, level := range map[string]int32{"an entry of level 1": 1, "a new entry": job.CurrentLevel} {
		t.Run(name, func(t *testing.T) {
			m := apitest.NewAt(t, level)
			ctx, addresses := t.Context(), []string{m.Serve(t)}
			admin := apitest.Client(t, client.Config{Addresses: addresses})
			holder := func(name string) *client.Client {
				token, err := admin.CreateToken(ctx, api.NewToken{Name: name, Role: authz.RoleWorker})
				if err != nil {
					t.Fatal(err)
				}
				return apitest.Client(t, client.Config{Addresses: addresses, Token: token.Text})
			}
			const refused = 0
			register := func(c *client.Client, port int32, want job.BackendID) {
				t.Helper()
				b, err := c.RegisterWorker(ctx, job.Address{Host: "w", BePort: port, HeartbeatPort: 9})
				if p, ok := errors.AsType[*api.Problem](err); b.ID != want || err != nil && (!ok || p.Code != refuse.CodePermission) {
					t.Fatalf("got entry %d, %v; want %d", b.ID, err, want)
				}
			}
			first, second := holder("first"), holder("second")
			if level == job.CurrentLevel {
				register(first, 1, 1)
			} else { // it was stored without a credential
				m.Must(t, job.AddBackend{Header: head(m, "first"), Worker: true, Address: job.Address{Host: "w", BePort: 1, HeartbeatPort: 9}})
				m.Must(t, job.RaiseLevel{Header: head(m, "system"), Level: job.CurrentLevel, Defaults: settings.LevelDefaults(level, job.CurrentLevel)})
			}
			m.Must(t, job.SetBackendState{Header: head(m, "second"), Backend: 1, State: job.BackendDraining})
			register(second, 1, refused)
			register(second, 2, refused)
			register(admin, 1, refused)
			register(first, 1, 1)
			register(first, 2, 2)
			if _, err := admin.RevokeToken(ctx, "first"); err != nil {
				t.Fatal(err)
			}
			if list, err := admin.Backends(ctx); err != nil || len(list.Backends) > 0 {
				t.Fatalf("after the revocation: %+v, %v", list, err)
			}
			register(second, 2, 3)

			// The leader failed before it removed the entry. A new token of the same name does not inherit it.
			m.Must(t, job.RemoveToken{Header: head(m, "root"), Token: "second"})
			register(holder("second"), 2, 4)
		})
	}
}

func TestOnlyItsOwnerStopsAWorkerAndARestartKeepsItsDrain(t *testing.T) {
	m := apitest.New(t)
	ctx := t.Context()
	addresses := []string{m.Serve(t)}
	admin := apitest.Client(t, client.Config{Addresses: addresses})
	token, err := admin.CreateToken(ctx, api.NewToken{Name: "w", Role: authz.RoleWorker})
	if err != nil {
		t.Fatal(err)
	}
	owner := apitest.Client(t, client.Config{Addresses: addresses, Token: token.Text})
	at := job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}
	if _, err := owner.RegisterWorker(ctx, at); err != nil {
		t.Fatal(err)
	}
	m.Must(t, job.SetBackendState{Header: head(m, "ops"), Backend: 1, State: job.BackendDraining})
	if _, err := admin.WorkerStopped(ctx, at); err == nil {
		t.Error("another caller has silenced the worker's alert")
	}
	if b, err := owner.WorkerStopped(ctx, at); err != nil || !b.Stopped {
		t.Errorf("after the stop: %+v, %v", b, err)
	}
	if b, err := owner.RegisterWorker(ctx, at); err != nil || b.Stopped || b.ID != 1 || b.State != job.BackendDraining {
		t.Errorf("after the restart: %+v, %v", b, err)
	}
}

func TestANewTokenTakesTheAddressOfAStoppedWorkerUnlessItIsDrained(t *testing.T) {
	m := apitest.New(t)
	ctx := t.Context()
	addresses := []string{m.Serve(t)}
	old := apitest.Client(t, client.Config{Addresses: addresses, Token: tokenOf(t, m, authz.RoleAdmin)})
	next := apitest.Client(t, client.Config{Addresses: addresses, Token: tokenOf(t, m, authz.RoleWorker)})
	at := job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}
	if _, err := old.RegisterWorker(ctx, at); err != nil {
		t.Fatal(err)
	}
	m.Must(t, job.SetBackendState{Header: head(m, "ops"), Backend: 1, State: job.BackendDraining})
	if _, err := old.WorkerStopped(ctx, at); err != nil {
		t.Fatal(err)
	}

	_, drained := next.RegisterWorker(ctx, at)
	m.Must(t, job.SetBackendState{Header: head(m, "ops"), Backend: 1, State: job.BackendActive})
	b, err := next.RegisterWorker(ctx, at)

	if drained == nil || err != nil || b.ID != 2 || b.Stopped {
		t.Errorf("while drained: %v; then %+v, %v", drained, b, err)
	}
}

func TestANewTokenTakesTheAddressOfARestoredWorker(t *testing.T) {
	m := apitest.New(t)
	ctx := t.Context()
	addresses := []string{m.Serve(t)}
	old := apitest.Client(t, client.Config{Addresses: addresses, Token: tokenOf(t, m, authz.RoleAdmin)})
	next := apitest.Client(t, client.Config{Addresses: addresses, Token: tokenOf(t, m, authz.RoleWorker)})
	at := job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}
	if _, err := old.RegisterWorker(ctx, at); err != nil {
		t.Fatal(err)
	}

	_, refused := next.RegisterWorker(ctx, at)
	cluster, err := old.Cluster(ctx)
	advised := slices.ContainsFunc(cluster.Warnings, func(w members.Warning) bool {
		return w.Code == api.WarnWorkerRefused && w.Command.String() == "lancemaster worker remove 1"
	})
	if refused == nil || err != nil || !advised {
		t.Errorf("before the restore: %v, with the warnings %+v, %v", refused, cluster.Warnings, err)
	}

	restore := job.PauseDeletions{Header: head(m, job.ActorSystem), Cause: "restored"}
	restore.At++
	m.Must(t, restore)
	if b, err := next.RegisterWorker(ctx, at); err != nil || b.ID != 2 {
		t.Errorf("after it: %+v, %v", b, err)
	}
}

func TestRefusedWorkersAreReportedAndWriteNothing(t *testing.T) {
	m := apitest.New(t)
	addresses := []string{m.Serve(t)}
	admin := apitest.Client(t, client.Config{Addresses: addresses})
	stranger := apitest.Client(t, client.Config{Addresses: addresses, Token: auth.NewToken()})
	warned := func() bool {
		cluster, err := admin.Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(cluster.Warnings, func(w members.Warning) bool {
			return w.Code == api.WarnWorkerRefused && strings.Contains(w.Message, "token is not known")
		})
	}
	applied := m.Config.State.Applied()

	if _, err := stranger.Backends(t.Context()); err == nil || warned() {
		t.Errorf("another call counts as a worker's: %v", err)
	}
	if _, err := stranger.RegisterWorker(t.Context(), job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}); err == nil || !warned() {
		t.Errorf("no warning after the registration: %v", err)
	}
	m.Pass(time.Minute)
	if warned() || m.Config.State.Applied() != applied {
		t.Errorf("the warning stays, or the journal has grown to %v", m.Config.State.Applied())
	}
}
