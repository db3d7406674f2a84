package auth_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func bearer(token string) *http.Request {
	r := httptest.NewRequestWithContext(context.Background(), http.MethodGet, "http://master.example/", http.NoBody)
	r.Header.Set("Authorization", "Bearer "+token)
	return r
}

// TestTokens: a registered token says who calls until it is revoked, and nothing that is refused repeats what was given.
func TestTokens(t *testing.T) {
	good, gone := auth.NewToken(), auth.NewToken()
	hash, err := auth.HashToken(good)
	if err != nil {
		t.Fatal(err)
	}
	registered := []*job.Token{{Name: "ann", Role: authz.RoleOperate, Hash: hash}}
	registry := prometheus.NewRegistry()
	a := auth.New(auth.Config{Registry: func() []*job.Token { return registered }, Anonymous: authz.RoleAdmin, Registerer: registry})
	if got, err := a.Authenticate(bearer(good)); err != nil || got != (auth.Principal{Name: "ann", Role: authz.RoleOperate, TokenHash: hash}) {
		t.Errorf("got %+v, %v", got, err)
	}
	for name, text := range map[string]string{"revoked": gone, "cut short": good[:20], "another secret": "hunter2", "mistyped": good[:len(good)-1] + "B", "none": ""} {
		if _, err := a.Authenticate(bearer(text)); !refuse.Is(err, refuse.CodeUnauthenticated) || text != "" && strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v", name, err)
		}
	}
	basic := bearer("")
	basic.SetBasicAuth("ann", good)
	if _, err := a.Authenticate(basic); !refuse.Is(err, refuse.CodeUnauthenticated) {
		t.Errorf("another scheme: %v", err)
	}
	registered = nil
	if _, err := a.Authenticate(bearer(good)); !refuse.Is(err, refuse.CodeUnauthenticated) {
		t.Errorf("after it was revoked: %v", err)
	}
	if n, err := testutil.GatherAndCount(registry, "lancemaster_auth_failures_total"); err != nil || n != 4 {
		t.Errorf("%d series, %v", n, err)
	}
}

// TestWithoutCredentials: callers without credentials get in only at a listener that nobody else can reach. They get
// this machine's own name.
func TestWithoutCredentials(t *testing.T) {
	for host, mayAct := range map[string]bool{
		"127.0.0.1:8030": true, "localhost": true, "LOCALHOST:8030": true, "[::1]:8030": true, "127.8.9.1": true,
		"evil.example": false, "evil.example:8030": false, "localhost.evil.example": false, "10.0.0.1": false, "": false,
	} {
		r := httptest.NewRequestWithContext(context.Background(), http.MethodGet, "/", http.NoBody)
		r.Host = host
		if got, err := auth.New(auth.Config{Anonymous: authz.RoleAdmin}).Authenticate(r); (err == nil) != mayAct || mayAct && got.Role != authz.RoleAdmin {
			t.Errorf("%q: %+v, %v", host, got, err)
		}
		if _, err := auth.New(auth.Config{}).Authenticate(r); !refuse.Is(err, refuse.CodeUnauthenticated) {
			t.Errorf("%q, where everybody must say who they are: %v", host, err)
		}
	}
}
