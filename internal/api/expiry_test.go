package api_test

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/expiry"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

const day = 24 * time.Hour

// watched is a master whose warnings and metrics a test follows.
type watched struct {
	*apitest.Master
	t         *testing.T
	server    *api.Server
	addresses []string
	admin     *client.Client
}

func newWatched(t *testing.T) *watched {
	t.Helper()
	w := &watched{Master: apitest.New(t), t: t}
	w.server = api.New(w.Config)
	w.addresses = []string{serve(t, w.server)}
	w.admin = apitest.Client(t, client.Config{Addresses: w.addresses})
	return w
}

// holder makes a token, and returns a client that has it.
func (w *watched) holder(name string, role authz.Role, life time.Duration) *client.Client {
	w.t.Helper()
	w.Pass(time.Second)
	token, err := w.admin.CreateToken(w.t.Context(), api.NewToken{Name: name, Role: role, ExpiresIn: times.Duration(life)})
	if err != nil {
		w.t.Fatal(err)
	}
	return apitest.Client(w.t, client.Config{Addresses: w.addresses, Token: token.Text})
}

func (w *watched) warnings(c *client.Client, code members.WarningCode) []members.Warning {
	w.t.Helper()
	cluster, err := c.Cluster(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return slices.DeleteFunc(cluster.Warnings, func(one members.Warning) bool { return one.Code != code })
}

// expectToken checks that there is one warning with a text, and one series; or neither.
func (w *watched) expectToken(when, text string, urgent bool) {
	w.t.Helper()
	got := w.warnings(w.admin, api.WarnTokenExpiry)
	series := testutil.CollectAndCount(w.server.Collector(), "lancemaster_token_expiry_timestamp_seconds")
	if text == "" && len(got)+series == 0 || text != "" && len(got) == 1 && series == 1 && strings.Contains(got[0].Message, text) && got[0].Urgent == urgent {
		return
	}
	w.t.Errorf("%s: %d series and %+v, want %q", when, series, got, text)
}

func TestAnExpiringTokenIsReportedWhileItIsNeeded(t *testing.T) {
	w := newWatched(t)
	ci := w.holder("ci", authz.RoleMaintain, 90*day)
	w.holder("brief", authz.RoleRead, time.Hour)
	w.expectToken("new", "", false)

	w.Pass(80 * day)
	w.expectToken("near its end", "the token ci expires at", false)
	if got := w.warnings(ci, api.WarnTokenExpiry); len(got) != 1 || !strings.HasPrefix(got[0].Message, "a token with the role maintain") {
		t.Errorf("who may not list tokens is told %+v", got)
	}

	w.holder("next", authz.RoleMaintain, 0)
	w.expectToken("replaced, and still used", "the token ci expires at", false)
	w.Pass(2 * day)
	w.expectToken("replaced", "", false)

	w.Pass(10 * day)
	if _, err := ci.Cluster(t.Context()); err == nil {
		t.Error("the token has not expired")
	}
	w.expectToken("expired, and still presented", "ci is still in use", false)
	if _, err := w.admin.RevokeToken(t.Context(), "ci"); err != nil {
		t.Fatal(err)
	}
	w.expectToken("revoked", "", false)
}

func TestTheTokenOfAnOnlineWorkerBecomesCritical(t *testing.T) {
	w := newWatched(t)
	if _, err := w.holder("old", authz.RoleWorker, 30*day).RegisterWorker(t.Context(), job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}); err != nil {
		t.Fatal(err)
	}
	w.Beats[1] = backends.Status{Alive: true}
	w.holder("new", authz.RoleWorker, 0)

	w.Pass(25 * day)
	w.expectToken("five days before", "the token old", false)
	w.Pass(4*day + time.Hour)
	w.expectToken("on its last day", "the token old", true)
	w.Beats[1] = backends.Status{}
	w.expectToken("without its worker", "", false)
}

func TestWorkersThatShareACertificateGetOneWarning(t *testing.T) {
	w := newWatched(t)
	for i, left := range []time.Duration{time.Hour, time.Hour, 100 * day} {
		w.Must(t, job.AddBackend{Header: head(w.Master, "w"), Worker: true, Address: job.Address{Host: "w", BePort: int32(10 + i), HeartbeatPort: int32(20 + i)}})
		w.Beats[job.BackendID(i+1)] = backends.Status{Alive: true, Certificate: expiry.Life{From: apitest.Start.Add(-time.Hour), Until: apitest.Start.Add(left)}}
	}

	got := w.warnings(w.admin, api.WarnCertificate)

	if len(got) != 1 || !got[0].Urgent || got[0].Message != "the certificate of worker 1 (w) and 1 more expires at 2026-03-01T13:00:00Z" {
		t.Errorf("the warnings are %+v", got)
	}
}

func TestOnlyTheRoleBackupCountsAsABackup(t *testing.T) {
	w := newWatched(t)
	for want, c := range []*client.Client{w.admin, w.holder("nightly", authz.RoleBackup, 0)} {
		if _, err := c.Snapshot(t.Context(), io.Discard); err != nil {
			t.Fatal(err)
		}
		if got := testutil.CollectAndCount(w.server.Collector(), "lancemaster_backup_timestamp_seconds"); got != want {
			t.Errorf("%d series, want %d", got, want)
		}
	}
}
