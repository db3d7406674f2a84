package api_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// journal is a log that tests read.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

func logged(m *apitest.Master) *journal {
	log := &journal{}
	m.Config.Logger = slog.New(slog.NewJSONHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	return log
}

// TestSecrets: whatever door a secret comes in by, no answer, log, metric or history shows it.
func TestSecrets(t *testing.T) {
	const canary = "canary-7Yq2"
	m := populated(t)
	log, registry := logged(m), prometheus.NewRegistry()
	m.Config.Auth = auth.New(auth.Config{Anonymous: authz.RoleAdmin, Registerer: registry})
	submit := m.Config.Submit
	m.Config.Submit = func(ctx context.Context, s intake.Submission) (intake.SubmissionOutcome, error) {
		if s.IndexName == "panic" {
			panic(canary)
		}
		return submit(ctx, s)
	}
	base := "http://" + m.Serve(t) + api.Prefix
	withUser := submission(t, "i")
	withUser.Table = "s3://me:" + canary + "@bucket/t"
	options := func(key, value string) any {
		return api.CatalogBody{Options: []catalog.Option{{Key: key, Value: value}}}
	}
	token := strings.Repeat("A", 43-len(canary)) + canary
	var told strings.Builder
	for name, tt := range map[string]struct {
		method, path string
		body         any
		token        string
	}{
		"an unknown token":         {http.MethodGet, "/jobs", nil, auth.TokenPrefix + token},
		"something else":           {http.MethodGet, "/jobs", nil, canary},
		"a literal option":         {http.MethodPut, "/catalogs/x", options("secret_access_key", canary), ""},
		"userinfo in an option":    {http.MethodPut, "/catalogs/x", options("endpoint", "https://me:"+canary+"@h"), ""},
		"userinfo in a table":      {http.MethodPost, "/jobs", withUser, ""},
		"userinfo in a look":       {http.MethodGet, "/tables/inspect?table=" + url.QueryEscape(withUser.Table), nil, ""},
		"userinfo in a filter":     {http.MethodGet, "/jobs?table=" + url.QueryEscape(withUser.Table), nil, ""},
		"JSON that breaks off":     {http.MethodPatch, "/settings", `{"values":{"a":"` + canary, ""},
		"text where a number goes": {http.MethodGet, "/jobs/" + canary, nil, ""},
		"a wrong type":             {http.MethodPost, "/backends", `{"host":["` + canary + `"]}`, ""},
		"a panic":                  {http.MethodPost, "/jobs", submission(t, "panic"), ""},
	} {
		status, text := call(t, tt.method, base+tt.path, tt.token, tt.body)
		if status == http.StatusOK || strings.Contains(text, canary) {
			t.Errorf("%s: %d %s", name, status, text)
		}
		told.WriteString(text)
	}
	made, err := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}}).CreateToken(t.Context(), api.NewToken{Name: "ci", Role: authz.RoleRead})
	if err != nil {
		t.Fatal(err)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var metrics strings.Builder
	for _, f := range families {
		metrics.WriteString(f.String())
	}
	_, tokens := call(t, http.MethodGet, base+"/tokens", "", nil)
	for place, text := range map[string]string{"the log": log.String(), "the metrics": metrics.String(), "the list of tokens": tokens} {
		if text == "" || strings.Contains(text, canary) || strings.Contains(text, made.Text) {
			t.Errorf("%s: %s", place, text)
		}
	}
	if !strings.Contains(log.String(), "a panic with string") || !strings.Contains(told.String(), "OUTCOME_UNKNOWN") {
		t.Errorf("a panic in a change is told as %s and logged as %s", told.String(), log)
	}
}

// TestFailures: internal errors go to the log; the caller learns only what they mean.
func TestFailures(t *testing.T) {
	const inside = "bbolt: /var/lib/x is closed"
	for name, tt := range map[string]struct {
		err  error
		code refuse.Code
	}{
		"ambiguous":    {errors.New(inside), refuse.CodeOutcomeUnknown},
		"not appended": {errors.Join(job.ErrNotAppended, errors.New(inside)), refuse.CodeUnavailable},
		"refused":      {&refuse.Refusal{Code: refuse.CodeWrongState, Message: "the job has moved on", Step: remedy.Do("look at it")}, refuse.CodeWrongState},
	} {
		t.Run(name, func(t *testing.T) {
			m := populated(t)
			log := logged(m)
			m.Lose = func(job.Command) error { return tt.err }
			_, text := call(t, http.MethodPost, "http://"+m.Serve(t)+api.Prefix+"/jobs/1/cancel", "", api.Verb{})
			if p := problemIn(t, text); p.Code != tt.code || strings.Contains(text, "bbolt") {
				t.Error(text)
			}
			if _, refused := refuse.As(tt.err); strings.Contains(log.String(), inside) == refused {
				t.Errorf("logged %s", log)
			}
		})
	}
}

// TestHangUp: a caller who hangs up while it waits is no fault to log.
func TestHangUp(t *testing.T) {
	m := populated(t)
	log := logged(m)
	waits, ended := make(chan struct{}), make(chan struct{})
	served := api.New(m.Config)
	address := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/jobs/1") {
			close(waits)
			defer close(ended)
		}
		served.ServeHTTP(w, r)
	}))
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-waits; cancel() }()
	if _, err := apitest.Client(t, client.Config{Addresses: []string{address}}).WaitJob(ctx, pendingJob, 0, api.MaxWait); err == nil {
		t.Error("it was answered")
	}
	<-ended
	if log.String() != "" {
		t.Errorf("logged %s", log)
	}
}
