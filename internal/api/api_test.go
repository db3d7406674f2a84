package api_test

import (
	"encoding/json"
	"flag"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/openapi.json instead of checking it")

// TestDocumentIsCurrent compares the checked-in OpenAPI document with what is served.
func TestDocumentIsCurrent(t *testing.T) {
	const file = "../../docs/reference/openapi.json"
	address := apitest.New(t).Serve(t)
	status, text := ask(t, http.MethodGet, "http://"+address+api.Prefix+"/openapi.json", "")
	if status != http.StatusOK {
		t.Fatalf("%d %s", status, text)
	}
	var document any
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	now, err := json.MarshalIndent(document, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	now = append(now, '\n')
	if *rewrite {
		if err := os.WriteFile(file, now, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(file); err != nil || string(have) != string(now) {
		t.Errorf("%s is not what is served (%v); write it with -rewrite", file, err)
	}
}

func ask(t *testing.T, method, url, body string, headers ...string) (status int, text string) {
	t.Helper()
	return call(t, method, url, "", body, headers...)
}

// TestStrangers: a page of another site cannot act here, whatever it has the browser do.
func TestStrangers(t *testing.T) {
	url := "http://" + apitest.New(t).Serve(t) + api.Prefix
	const body = `{"values":{"dispatch.paused":"true"}}`
	for name, tt := range map[string]struct {
		method, path string
		headers      []string
		status       int
	}{
		"this machine":           {http.MethodPatch, "/settings", nil, http.StatusOK},
		"a page elsewhere":       {http.MethodPatch, "/settings", []string{"Sec-Fetch-Site", "cross-site"}, http.StatusForbidden},
		"the document":           {http.MethodGet, "/openapi.json", []string{"Host", "evil.example"}, http.StatusUnauthorized},
		"a page that reads":      {http.MethodGet, "/settings", []string{"Sec-Fetch-Site", "cross-site"}, http.StatusForbidden},
		"an older browser":       {http.MethodPatch, "/settings", []string{"Origin", "https://evil.example"}, http.StatusForbidden},
		"a name that leads here": {http.MethodGet, "/settings", []string{"Host", "evil.example"}, http.StatusUnauthorized},
		"localhost":              {http.MethodGet, "/settings", []string{"Host", "localhost:8030"}, http.StatusOK},
		"one who says who calls": {http.MethodGet, "/settings", []string{"Host", "evil.example", "Lancemaster-Caller", `{"name":"x","role":"admin"}`}, http.StatusUnauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			if status, text := ask(t, tt.method, url+tt.path, body, append(tt.headers, "Content-Type", "application/json")...); status != tt.status {
				t.Errorf("%d %s, want %d", status, text, tt.status)
			}
		})
	}
}

// TestParameters: they are written as in JSON.
func TestParameters(t *testing.T) {
	url := "http://" + apitest.New(t).Serve(t) + api.Prefix
	status, text := ask(t, http.MethodGet, url+"/jobs?state=RUNNING,UNKNOWN&refresh_state=FAILED&since=2026-03-01T12:00:00Z", "")
	if status != http.StatusOK {
		t.Errorf("%d %s", status, text)
	}
	if status, text := ask(t, http.MethodGet, url+"/jobs/1?wait=1m30s&after_revision=3", ""); status != http.StatusNotFound {
		t.Errorf("%d %s", status, text)
	}
}

// TestProblems: every error is a problem document that says what to do.
func TestProblems(t *testing.T) {
	url := "http://" + apitest.New(t).Serve(t) + api.Prefix
	for name, tt := range map[string]struct {
		method, path, body string
		status             int
		code               refuse.Code
		says               string
	}{
		"no such job":       {http.MethodGet, "/jobs/7", "", 404, refuse.CodeNotFound, "job 7"},
		"no such call":      {http.MethodDelete, "/jobs", "", 404, refuse.CodeNotFound, "no call DELETE"},
		"no number":         {http.MethodGet, "/jobs/x", "", 422, refuse.CodeInvalid, "path.id"},
		"unknown parameter": {http.MethodGet, "/jobs?sate=RUNNING", "", 422, refuse.CodeInvalid, "query.sate"},
		"unknown value":     {http.MethodGet, "/jobs?state=ASLEEP", "", 422, refuse.CodeInvalid, "query.state"},
		"unknown field":     {http.MethodPatch, "/settings", `{"value":{}}`, 422, refuse.CodeInvalid, "body"},
		"a broken query":    {http.MethodGet, "/jobs?state=RUNNING%", "", 400, refuse.CodeInvalid, "the query"},
		"no note":           {http.MethodPost, "/jobs/7/cancel", "", 404, refuse.CodeNotFound, "job 7"},
		"no JSON":           {http.MethodPatch, "/settings", `{`, 400, refuse.CodeInvalid, ""},
		"unknown setting":   {http.MethodPatch, "/settings", `{"values":{"dispatch.pause":"true"}}`, 400, refuse.CodeInvalid, "dispatch.pause"},
	} {
		t.Run(name, func(t *testing.T) {
			status, text := ask(t, tt.method, url+tt.path, tt.body, "Content-Type", "application/json")
			var p api.Problem
			if err := json.Unmarshal([]byte(text), &p); err != nil {
				t.Fatalf("%v: %s", err, text)
			}
			if status != tt.status || p.Status != tt.status || p.Code != tt.code || !strings.Contains(p.Detail, tt.says) || p.Next == "" {
				t.Errorf("%d %s", status, text)
			}
		})
	}
}

// TestWarnings: each problem in the state or the heartbeats gives one warning, the urgent ones first.
func TestWarnings(t *testing.T) {
	m := apitest.New(t)
	url := "http://" + m.Serve(t) + api.Prefix
	told := func() (codes, text string) {
		t.Helper()
		status, text := ask(t, http.MethodGet, url+"/cluster", "")
		var c api.Cluster
		if err := json.Unmarshal([]byte(text), &c); err != nil || status != http.StatusOK {
			t.Fatalf("%v: %d %s", err, status, text)
		}
		for i, w := range c.Warnings {
			codes += string(w.Code) + " "
			if w.Message == "" || i > 0 && w.Urgent && !c.Warnings[i-1].Urgent {
				t.Errorf("%+v", c.Warnings)
			}
		}
		return strings.TrimSpace(codes), text
	}
	want := func(codes, says string) {
		t.Helper()
		if got, text := told(); got != codes || !strings.Contains(text, says) {
			t.Errorf("%s, want %s and %q: %s", got, codes, says, text)
		}
	}
	head := func() job.Header { return job.Header{At: times.Millis(m.Now().UnixMilli()), Actor: "ada"} }
	want("NO_BACKEND", "lancemaster worker")
	m.Must(t, job.AddBackend{Header: head(), Address: job.Address{Host: "10.0.0.7", BePort: 9060, HeartbeatPort: 9050}})
	want("", "") // a new leader has not heard of it yet
	m.Beats[1] = backends.Status{Failures: 1, LastError: "connection refused"}
	want("NO_BACKEND BACKEND", "10.0.0.7) does not answer, and has 0 jobs: connection refused")
	m.Beats[1] = backends.Status{Alive: true, ProcessEpoch: 1, Worker: &backendapi.WorkerInfo{Slots: 1}}
	want("MEMORY", "Delegate=yes")
	m.Beats[1] = backends.Status{Alive: true, ProcessEpoch: 1, Worker: &backendapi.WorkerInfo{Slots: 1, JobMemory: 1 << 30}}
	want("", "")
	m.Must(t, job.ChangeSettings{Header: head(), Values: []settings.Value{{Name: "admission.enabled", Value: "false"}, {Name: "dispatch.paused", Value: "true"}}})
	want("GATE_CLOSED PAUSED", "admission.enabled=true")
	m.Must(t, job.Quarantine{Header: head(), Incarnation: 2, Cause: "restored from a backup", Members: jobtest.Members("master-1")})
	want("QUARANTINED NOT_RESTARTED", "the cluster was restored from a backup")
}

// A worker that comes back with another port replaces its entry, which would draw jobs to nobody.
func TestAWorkerMayMove(t *testing.T) {
	m := apitest.New(t)
	url := "http://" + m.Serve(t) + api.Prefix
	for port, want := range []string{`"backend_id":1`, `"backend_id":1`, `"backend_id":2`} {
		at := job.Address{Host: "w", BePort: 9060 + int32(port/2), HeartbeatPort: 9050}
		if status, text := call(t, http.MethodPost, url+"/workers", "", at); status != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("%v: %d %s", at, status, text)
		}
	}
	if _, text := ask(t, http.MethodGet, url+"/backends", ""); strings.Count(text, "backend_id") != 1 {
		t.Error(text)
	}
}

// TestSlotsOfLostJobs: jobs wait for slots that nothing may free by itself.
func TestSlotsOfLostJobs(t *testing.T) {
	m := populated(t) // an ended job and an UNKNOWN one hold slots, and one waits
	url := "http://" + m.Serve(t) + api.Prefix
	slots := func(n string) {
		m.Must(t, job.ChangeSettings{Header: head(m, "ops"), Values: []settings.Value{{Name: "dispatch.max_inflight_per_backend", Value: n}}})
	}
	want := func(when string, warned bool) {
		t.Helper()
		_, text := ask(t, http.MethodGet, url+"/cluster", "")
		if strings.Contains(text, "SLOTS_HELD") != warned {
			t.Errorf("%s: warned: %v, want %v: %s", when, !warned, warned, text)
		}
	}
	m.Beats[1] = backends.Status{Alive: true, FirstAsked: apitest.Start}
	want("a slot is free", false)
	slots("2")
	want("ended jobs hold all slots", true)
	slots("3")
	running := submitted(t, m, "running")
	send(t, m, running.ID)
	want("this leader sent the last one", false)
	m.Beats[1] = backends.Status{Alive: true, FirstAsked: m.Now().Add(time.Second)}
	want("an earlier leader sent it", true)
	m.Beats[1] = backends.Status{Alive: true, FirstAsked: m.Now().Add(time.Second), Worker: &backendapi.WorkerInfo{Slots: 3, Jobs: []backendapi.Progress{{InvocationID: "inv"}}}}
	want("its worker runs it", false)
}
