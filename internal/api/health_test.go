package api_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// TestHealth: everybody learns whether a master lives and is ready; the rest is for those who may read.
func TestHealth(t *testing.T) {
	const why = "the leader is master-3"
	yes, no := func() (bool, string) { return true, "" }, func() (bool, string) { return false, why }
	for name, tt := range map[string]struct {
		ready, standby   func() (bool, string)
		plain, standbyOK int
	}{
		"the leader":           {yes, no, 200, 200},
		"a follower":           {no, yes, 503, 200},
		"a follower that lags": {no, no, 503, 503},
	} {
		t.Run(name, func(t *testing.T) {
			m := apitest.New(t)
			registry := prometheus.NewRegistry()
			token := tokenOf(t, m, authz.RoleRead)
			m.Config.Ready, m.Config.Standby = tt.ready, tt.standby
			m.Config.Auth = auth.New(auth.Config{Registerer: registry, Registry: func() (all []*job.Token) {
				m.Config.State.Read(func(l *job.Live) { all = l.Tokens() })
				return all
			}})
			m.Config.Metrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "up 1\n") })
			url := "http://" + m.Serve(t)
			for path, want := range map[string]int{"/livez": 200, "/readyz": tt.plain, "/readyz?standbyok": tt.standbyOK, "/readyz?standbyok=true&x": tt.standbyOK} {
				for _, given := range []string{"", token} {
					status, text := call(t, http.MethodGet, url+path, given, nil)
					if status != want || strings.Contains(text, why) != (status == 503 && given != "") {
						t.Errorf("%s with a token %v: %d %s", path, given != "", status, text)
					}
				}
			}
			// A probe asks every few seconds, and is no attack.
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, one := range families[0].Metric {
				if one.Counter.GetValue() != 0 {
					t.Errorf("probes count as failures: %v", one)
				}
			}
			for path, says := range map[string]string{
				"/metrics": "up 1\n",
				"/leader":  `{"node_id":"master-1","self":true,"term":1,"address":"127.0.0.1:8030"}` + "\n",
				"/":        "lancemaster: /api/v1/openapi.json, /livez, /readyz, /readyz?standbyok, /leader, /metrics\n",
			} {
				if status, text := call(t, http.MethodGet, url+path, token, nil); status != 200 || text != says {
					t.Errorf("%s: %d %s", path, status, text)
				}
				if status, text := call(t, http.MethodGet, url+path, "", nil); status != 401 || problemIn(t, text).Code != refuse.CodeUnauthenticated {
					t.Errorf("%s without a token: %d %s", path, status, text)
				}
			}
		})
	}
	m := apitest.New(t)
	m.Config.WhoLeads = func() (api.Leader, bool) { return api.Leader{}, false }
	if _, text := call(t, http.MethodGet, "http://"+m.Serve(t)+"/leader", "", nil); problemIn(t, text).Code != refuse.CodeNotLeader {
		t.Error(text)
	}
}
