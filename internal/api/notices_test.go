package api_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job/authz"
)

// push posts as SNS does. A password in the URL becomes basic authentication.
func push(t *testing.T, url, body string) (status int, challenge, answer string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "text/plain; charset=UTF-8")
	r.Close = true
	got, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		t.Fatal(err)
	}
	return got.StatusCode, got.Header.Get("WWW-Authenticate"), string(text)
}

func TestNoticesOfSNS(t *testing.T) {
	named := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s was fetched", r.URL) }))
	defer named.Close()
	sns := func(kind, message string) string {
		return fmt.Sprintf(`{"Type":%q,"TopicArn":"arn:aws:sns:eu-west-1:1:lake","Token":"2336","Message":%q,
			"SubscribeURL":%[3]q,"UnsubscribeURL":%[3]q,"SigningCertURL":%[3]q}`, kind, message, named.URL)
	}
	const confirm = "aws sns confirm-subscription --authenticate-on-unsubscribe true --topic-arn arn:aws:sns:eu-west-1:1:lake --token 2336"
	var log bytes.Buffer
	leader := apitest.New(t)
	leader.Config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	submit, read := tokenOf(t, leader, authz.RoleSubmit), tokenOf(t, leader, authz.RoleRead)
	leader.Config.Auth = auth.New(auth.Config{Registry: leader.Config.Auth.Tokens}) // nobody is let in without one
	follower, _ := followerOf(t, leader)
	follower.Config.Auth = auth.New(auth.Config{})
	for _, m := range []*apitest.Master{leader, follower} {
		at := m.Serve(t) + api.Prefix
		for _, tt := range []struct {
			user, path, body string
			status           int
			says             string // in the challenge or the answer
		}{
			{"", "/tables/changed", sns("SubscriptionConfirmation", "You have chosen"), 401, `Basic realm="lancemaster"`},
			{"sns:" + auth.NewToken() + "@", "/tables/changed", sns("Notification", ""), 401, "not known"},
			{"sns:" + read + "@", "/tables/changed", sns("Notification", ""), 403, "needs the role notify"},
			{"sns:" + submit + "@", "/jobs", `{}`, 401, "not Bearer"},
			{"sns:" + submit + "@", "/tables/changed", sns("SubscriptionConfirmation", "You have chosen"), 200, confirm},
			{"sns:" + submit + "@", "/tables/changed", sns("Notification", `{"Event":"s3:TestEvent"}`), 200, `{"tables":0}`},
			{"sns:" + submit + "@", "/tables/changed", sns("UnsubscribeConfirmation", "You have chosen"), 200, `{"tables":0}`},
			{"sns:" + submit + "@", "/tables/changed", `[{"eventSource":"aws:sqs","body":"{}"}]`, 200, `{"tables":0}`},
			{"sns:" + submit + "@", "/tables/changed", `{"table":"lake/items"}`, 400, "no table is named"},
			{"sns:" + submit + "@", "/tables/changed", `{"tables":"lake/items"}`, 422, "tables"},
			{"sns:" + submit + "@", "/tables/changed", `{"tables":`, 400, "JSON"},
		} {
			if status, challenge, answer := push(t, "http://"+tt.user+at+tt.path, tt.body); status != tt.status || !strings.Contains(challenge+answer, tt.says) {
				t.Errorf("%s: %d %s %s\nwant %d %s", tt.body, status, challenge, answer, tt.status, tt.says)
			}
		}
	}
	if !strings.Contains(log.String(), confirm) || strings.Contains(log.String(), submit) {
		t.Errorf("the log has:\n%s", &log)
	}
}
