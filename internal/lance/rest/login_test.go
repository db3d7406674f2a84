package rest

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// withOAuth is a namespace that takes only the token which it has issued last.
func withOAuth(t *testing.T, issued *atomic.Int32) *Client {
	t.Helper()
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch _, secret, _ := r.BasicAuth(); {
		case r.URL.Path == "/oauth/token" && secret == key && r.PostFormValue("grant_type") == "client_credentials" && r.PostFormValue("scope") == "a b":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token":"t%d","token_type":"bearer","expires_in":3600}`, issued.Add(1))
		case r.Header.Get("Authorization") == fmt.Sprint("Bearer t", issued.Load()):
			fmt.Fprint(w, `{"location":"/t"}`)
		default:
			answer(401, `{"error":"invalid_client","error_description":"`+key+`"}`)(w, r)
		}
	})
	c.login = as(Login{OAuth: OAuth{ID: "me", Secret: key, Scope: "a b"}})
	return c
}

func TestATokenIsSharedAndRenewed(t *testing.T) {
	var issued atomic.Int32
	c := withOAuth(t, &issued)
	want := func(tokens int32) {
		t.Helper()
		for range 3 {
			if _, err := c.Describe(t.Context(), []string{"t"}); err != nil || issued.Load() != tokens {
				t.Fatalf("%d tokens were issued, want %d: %v", issued.Load(), tokens, err)
			}
		}
	}
	want(1)
	if left := time.Until(c.token.renewAt); left > 55*time.Minute {
		t.Errorf("a token of one hour is renewed in %s", left)
	}
	c.token.renewAt = time.Now().Add(-time.Second)
	want(2)
	issued.Add(1) // it is revoked
	want(4)

	c.login = as(Login{OAuth: OAuth{ID: "me", Secret: "rotated " + key}})
	_, err := c.Describe(t.Context(), []string{"t"})
	if wantError(t, err, "denies access: 401", false); !lance.AccessDenied(err) {
		t.Error("a wrong secret is no denial")
	}
}

func TestAnIssuerThatFails(t *testing.T) {
	other := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") })
	for _, c := range []struct {
		issuer http.HandlerFunc
		want   string
		down   bool
	}{
		{answer(404, key), "404 Not Found", false},
		{answer(503, key), "503 Service", true},
		{answer(200, key), "does not answer with one", false},
		{http.RedirectHandler(other.address+"/"+key, http.StatusTemporaryRedirect).ServeHTTP, "307 Temporary", false},
		{func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "needs a token", true},
	} {
		client := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the namespace was asked without a token") })
		client.login = as(Login{OAuth: OAuth{ID: "me", Secret: key, URL: serve(t, c.issuer).address}})
		wantError(t, try(t.Context(), client), c.want, c.down)
	}
}
