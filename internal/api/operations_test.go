package api_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

// operation is one call as callers make it.
type operation struct {
	id     string
	role   authz.Role // the least that may
	method string
	path   string
	body   any
	says   string // what is in the answer
	// prepare, where set, makes what the call needs and populated has not.
	prepare func(t *testing.T, m *apitest.Master)
}

// local reports whether the master that is asked answers by itself.
func (op operation) local() bool { return op.id == "get-node" || op.id == "get-caller" }

func anotherBackend(t *testing.T, m *apitest.Master) {
	t.Helper()
	m.Must(t, job.AddBackend{Header: head(m, "ops"), Address: job.Address{Host: "b", BePort: 9061, HeartbeatPort: 9051}})
}

func anonymousWorker(t *testing.T, m *apitest.Master) {
	t.Helper()
	m.Must(t, job.AddBackend{Header: head(m, job.ActorAnonymous), Worker: true, Address: job.Address{Host: "w", BePort: 9060, HeartbeatPort: 9050}})
}

// rooted adds a catalog with tables, and a rule.
func rooted(t *testing.T, m *apitest.Master) {
	t.Helper()
	root, err := filepath.Abs("../../testdata/lance")
	if err != nil {
		t.Fatal(err)
	}
	m.Must(t, job.PutCatalog{Header: head(m, "ops"), Catalog: catalog.Catalog{Name: "rooted", Root: root, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	m.Must(t, job.ChangeRules{Header: head(m, "ops"), Put: []rule.Rule{{Tables: "rooted/a"}}})
}

func held(t *testing.T, m *apitest.Master) {
	t.Helper()
	m.Must(t, job.TakeHold{Header: head(m, "ops"), Hold: "h", Holder: "spark", Scopes: []hold.Scope{{Name: "s3://held", Locator: "s3://held"}}})
}

func cancelled(t *testing.T, m *apitest.Master) {
	t.Helper()
	m.Must(t, job.Cancel{Header: head(m, "ops"), Job: 1})
}

func quarantined(t *testing.T, m *apitest.Master) {
	t.Helper()
	m.Must(t, job.Quarantine{Header: head(m, job.ActorSystem), Incarnation: 2, Cause: "restored", Members: jobtest.Members("master-1")})
	m.Pass(time.Minute)
	m.Beats[1] = backends.Status{Alive: true, ProcessEpoch: epoch + 1, LastOK: m.Now()}
}

func operations(t *testing.T) []operation {
	t.Helper()
	note := api.Verb{Note: "why"}
	batched := submission(t, "batched")
	batched.RequestID = "batched"
	return []operation{
		{"submit-batch", authz.RoleMaintain, "POST", "/jobs/batch", api.Batch{Jobs: []intake.Submission{batched}}, `"state":"open"`, nil},
		{"submit-job", authz.RoleMaintain, "POST", "/jobs", submission(t, "new"), `"outcome":"admitted"`, nil},
		{"list-jobs", authz.RoleRead, "GET", "/jobs?state=UNKNOWN&limit=1", nil, `"index_name":"unknown"`, nil},
		{"get-job", authz.RoleRead, "GET", "/jobs/1", nil, `"state":"PENDING"`, nil},
		{"get-job-history", authz.RoleRead, "GET", "/jobs/2/history", nil, `"kind":"MARK_RUNNING"`, nil},
		{"explain-job", authz.RoleRead, "GET", "/jobs/1/explain", nil, `"reasons":[{`, nil},
		{"cancel-job", authz.RoleMaintain, "POST", "/jobs/1/cancel", note, `"state":"NOT_COMMITTED"`, nil},
		{"retry-job", authz.RoleMaintain, "POST", "/jobs/1/retry", nil, `"reason":"a retry of job 1"`, cancelled},
		{"force-release-job", authz.RoleOperate, "POST", "/jobs/2/force-release", note, `"fence_held":false`, nil},
		{"release-slot", authz.RoleOperate, "POST", "/jobs/3/release-slot", note, `"slot_held":false`, nil},
		{"watch-events", authz.RoleRead, "GET", "/events?after=0", nil, "id: 0\n", nil},
		{"list-catalogs", authz.RoleRead, "GET", "/catalogs", nil, `"name":"unused"`, nil},
		{"get-catalog", authz.RoleRead, "GET", "/catalogs/lake", nil, `"open_jobs":3`, nil},
		{"check-catalog", authz.RoleRead, "GET", "/catalogs/unused/check", nil, `"warnings":[]`, nil},
		{"put-catalog", authz.RoleOperate, "PUT", "/catalogs/more", api.CatalogBody{Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}, `"revision":1`, nil},
		{"remove-catalog", authz.RoleOperate, "DELETE", "/catalogs/unused", nil, `"name":"unused"`, nil},
		{"list-catalog-tables", authz.RoleRead, "GET", "/catalogs/rooted/tables?limit=1", nil, `{"tables":["behind"],"next_page_token":"behind"}`, rooted},
		{"inspect-table", authz.RoleRead, "GET", "/tables/inspect?catalog=lake&column=id&table=" + submission(t, "").Table, nil, `"held":[{"index_key":"pending","job_id":1,"store":"file"}`, nil},
		{"list-pins", authz.RoleRead, "GET", "/pins?catalog=lake&table=" + submission(t, "").Table, nil, `"pins":[]`, nil},
		{"list-rules", authz.RoleRead, "GET", "/rules", nil, `"rules":[`, nil},
		{"change-rules", authz.RoleOperate, "PATCH", "/rules", api.RulesBody{Rules: []rule.Rule{{Tables: "rooted/**"}}}, `"updated_by":"operate"`, rooted},
		{"edit-rules", authz.RoleOperate, "POST", "/rules/edit", `{"rules":[{"tables":"rooted/**","never":"cleanup","lag":null}]}`, `"updated_by":"operate"`, rooted},
		{"dry-run-edit-rules", authz.RoleRead, "POST", "/rules/edit/dry-run", `{"rules":[{"tables":"rooted/**","never":["cleanup"]}]}`, `"flags":"--never cleanup"`, rooted},
		{"get-rules-history", authz.RoleRead, "GET", "/rules/history?tables=rooted/a", nil, `"changes":[{"raft_index"`, rooted},
		{"preview-deletions", authz.RoleRead, "GET", "/rules/confirmation", nil, `{}`, nil},
		{"confirm-rules", authz.RoleOperate, "POST", "/rules/confirmation", api.Confirmation{Preview: "1-0"}, `"done":true`, nil},
		{"plan-rules", authz.RoleRead, "POST", "/rules/plan", `{"rules":[{"tables":"rooted/**","indexes":[{"column":"id"}]}]}`, `"text":"create index id_idx on id"`, rooted},
		{"list-tables", authz.RoleRead, "GET", "/tables?limit=5", nil, `"summary":`, nil},
		{"get-status", authz.RoleRead, "GET", "/status", nil, `"running_jobs":0,"waiting_jobs":1,`, nil},
		{"catch-up", authz.RoleOperate, "POST", "/tables/catch-up", `{"folder":"s3://nowhere/db"}`, `"tables_left":0`, nil},
		{"show-table", authz.RoleRead, "GET", "/tables/health?table=rooted/indexed", nil, `"table":"rooted/indexed"`, rooted},
		{"tables-changed", authz.RoleNotify, "POST", "/tables/changed", `{"tables":["rooted/indexed"],"EventName":"s3:ObjectCreated:Put","Records":[{"s3":{"bucket":{"name":"b"},"object":{"key":"db%2Fa.lance/_versions/1.manifest","size":7}}}]}`, `"tables":0`, rooted},
		{"observe-tables", authz.RoleMaintain, "POST", api.ObservePath, `{"reports":[{"table":"rooted/indexed","id":"1","learned":[{"column":"id","key":true}]}],"adopt":["rooted/indexed"]}`,
			`"tables_without_rule":["rooted/indexed"]`, rooted},
		{"list-backends", authz.RoleRead, "GET", "/backends", nil, `"slots_held":2`, nil},
		{"add-backend", authz.RoleOperate, "POST", "/backends", api.NewBackend{Address: job.Address{Host: "c", BePort: 9060, HeartbeatPort: 9050}}, `"host":"c"`, nil},
		{"register-worker", authz.RoleWorker, "POST", "/workers", job.Address{Host: "w", BePort: 9060, HeartbeatPort: 9050}, `"worker":true`, nil},
		{"worker-stopped", authz.RoleWorker, "POST", "/workers/stopped", job.Address{Host: "w", BePort: 9060, HeartbeatPort: 9050}, `"stopped":true`, anonymousWorker},
		{"remove-backend", authz.RoleOperate, "DELETE", "/backends/2", nil, `"be_port":9061`, anotherBackend},
		{"drain-backend", authz.RoleOperate, "POST", "/backends/1/drain", nil, `"state":"draining"`, nil},
		{"undrain-backend", authz.RoleOperate, "POST", "/backends/1/undrain", nil, `"state":"active"`, nil},
		{"list-settings", authz.RoleRead, "GET", "/settings", nil, `"changed_by":"ops"`, nil},
		{"change-settings", authz.RoleOperate, "PATCH", "/settings", `{"values":{"dispatch.paused":"true"}}`, `"changed_by":"operate"`, nil},
		{"get-settings-history", authz.RoleRead, "GET", "/settings/history?name=dispatch.max_inflight_per_backend", nil, `"new_value":"9"`, nil},
		{"list-holds", authz.RoleRead, "GET", "/holds", nil, `"holder":"spark"`, held},
		{"take-hold", authz.RoleOperate, "POST", "/holds", api.NewHold{Tables: []string{"rooted/new"}}, `"missing":["rooted/new"]`, rooted},
		{"renew-hold", authz.RoleOperate, "POST", "/holds/h/renew", nil, `"granted":true`, held},
		{"release-hold", authz.RoleOperate, "DELETE", "/holds/h", nil, `"done":true`, held},
		{"list-tokens", authz.RoleAdmin, "GET", "/tokens", nil, `"name":"admin"`, nil},
		{"create-token", authz.RoleAdmin, "POST", "/tokens", api.NewToken{Name: "ci", Role: authz.RoleSubmit}, `"token":"lm_`, nil},
		{"revoke-token", authz.RoleAdmin, "DELETE", "/tokens/admin", nil, `"name":"admin"`, nil},
		{"get-caller", authz.RoleRead, "GET", "/caller", nil, `{"name":"read","role":"read"}`, nil},
		{"get-node", authz.RoleRead, "GET", "/node", nil, `"node_id":"master-1"`, nil},
		{"get-cluster", authz.RoleRead, "GET", "/cluster", nil, `"warnings":`, nil},
		{"add-member", authz.RoleAdmin, "POST", "/cluster/members", api.NewMember{NodeID: "m2", Address: "h:1"}, `"address":"h:1"`, nil},
		{"remove-member", authz.RoleAdmin, "DELETE", "/cluster/members/m2", nil, `"done":true`, nil},
		{"transfer-leadership", authz.RoleAdmin, "POST", "/cluster/transfer", api.Transfer{NodeID: "m2"}, `"node_id":"m2"`, nil},
		{"reopen-cluster", authz.RoleAdmin, "POST", "/cluster/reopen", api.Reopening{Note: "n", MastersStopped: true, BackendsRestarted: true}, `"node_id":"master-1"`, quarantined},
		{"download-snapshot", authz.RoleBackup, "GET", "/snapshot", nil, "a snapshot", nil},
	}
}

// TestOperations: the role that a call needs is enough for it, at the leader and through a follower.
func TestOperations(t *testing.T) {
	all := operations(t)
	known := map[string]bool{}
	for _, op := range all {
		known[op.id] = true
		for _, through := range []string{"the leader", "a follower"} {
			t.Run(op.id+" at "+through, func(t *testing.T) {
				t.Parallel()
				leader := populated(t)
				token := tokenOf(t, leader, op.role)
				asked := leader
				if through == "a follower" {
					asked, _ = followerOf(t, leader)
					if op.local() { // it answers this itself, and knows its own tokens
						token = tokenOf(t, asked, op.role)
					}
				}
				if op.prepare != nil {
					op.prepare(t, leader)
				}
				status, text := call(t, op.method, "http://"+asked.Serve(t)+api.Prefix+op.path, token, op.body)
				if status != http.StatusOK || !strings.Contains(text, op.says) {
					t.Errorf("%d %s, want %s", status, text, op.says)
				}
			})
		}
	}
	for id := range documented(t) {
		if !known[id] {
			t.Errorf("%s is not tested", id)
		}
	}
}

// documented are the operations of the OpenAPI document.
func documented(t *testing.T) map[string]bool {
	t.Helper()
	_, text := call(t, http.MethodGet, "http://"+apitest.New(t).Serve(t)+api.Prefix+"/openapi.json", "", nil)
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	if err := json.Unmarshal([]byte(text), &document); err != nil || len(document.Paths) == 0 {
		t.Fatalf("%v: %s", err, text)
	}
	out := map[string]bool{}
	for _, methods := range document.Paths {
		for _, op := range methods {
			out[op.OperationID] = true
		}
	}
	return out
}

// TestRoles: a caller with a lower role, or an unknown one, is refused and changes nothing.
func TestRoles(t *testing.T) {
	leader := populated(t)
	tokens := map[authz.Role]string{}
	for _, role := range []authz.Role{authz.RoleRead, authz.RoleNotify, authz.RoleMaintain, authz.RoleSubmit, authz.RoleOperate, authz.RoleAdmin, authz.RoleWorker, authz.RoleBackup} {
		tokens[role] = tokenOf(t, leader, role)
	}
	revoked := tokens[authz.RoleAdmin]
	leader.Must(t, job.RemoveToken{Header: head(leader, "root"), Token: "admin"})
	follower, _ := followerOf(t, leader)
	before, err := leader.Config.State.Hash()
	if err != nil {
		t.Fatal(err)
	}
	for through, url := range map[string]string{"the leader": "http://" + leader.Serve(t) + api.Prefix, "a follower": "http://" + follower.Serve(t) + api.Prefix} {
		for _, op := range operations(t) {
			refused := func(who, token string, status int, code refuse.Code, headers ...string) {
				t.Helper()
				got, text := call(t, op.method, url+op.path, token, op.body, headers...)
				if p := problemIn(t, text); got != status || p.Code != code {
					t.Errorf("%s, %s, at %s: %d %s", op.id, who, through, got, text)
				}
			}
			refused("revoked", revoked, http.StatusUnauthorized, refuse.CodeUnauthenticated)
			refused("from elsewhere", "", http.StatusUnauthorized, refuse.CodeUnauthenticated, "Host", "lancemaster.example")
			for role, token := range tokens {
				if role == authz.RoleAdmin || role.Includes(op.role) { // the admin's is the revoked one
					continue
				}
				if !op.local() || through == "the leader" {
					refused(role.String(), token, http.StatusForbidden, refuse.CodePermission)
				}
			}
		}
	}
	if after, err := leader.Config.State.Hash(); err != nil || after != before {
		t.Errorf("the state has changed; %v", err)
	}
}

// TestTheRoleBackupOnlySavesSnapshots states the role's powers itself, whereas TestRoles derives them from Includes.
func TestTheRoleBackupOnlySavesSnapshots(t *testing.T) {
	m := populated(t)
	token := tokenOf(t, m, authz.RoleBackup)
	url := "http://" + m.Serve(t)
	var served []string
	try := func(method, path string, body any) {
		if status, _ := call(t, method, url+path, token, body); status != http.StatusForbidden {
			served = append(served, path)
		}
	}
	for _, op := range operations(t) {
		try(op.method, api.Prefix+op.path, op.body)
	}
	for _, path := range []string{api.Prefix + "/openapi.json", "/metrics", "/leader"} {
		try(http.MethodGet, path, nil)
	}
	if want := []string{api.Prefix + "/snapshot", "/leader"}; !slices.Equal(served, want) {
		t.Errorf("it may call %v, want %v", served, want)
	}
}

// TestCancelOthers: who may submit cancels only their own jobs.
func TestCancelOthers(t *testing.T) {
	m := populated(t)
	text := tokenOf(t, m, authz.RoleSubmit)
	m.Must(t, job.RemoveToken{Header: head(m, "root"), Token: "submit"})
	m.Must(t, job.PutToken{Header: head(m, "root"), Token: "another", Role: authz.RoleSubmit, Hash: hashOf(t, text)})
	status, answer := call(t, http.MethodPost, "http://"+m.Serve(t)+api.Prefix+"/jobs/1/cancel", text, api.Verb{})
	if p := problemIn(t, answer); status != http.StatusForbidden || p.Code != refuse.CodePermission {
		t.Errorf("%d %s", status, answer)
	}
}

// TestFilesOfTheLeader: who may only read learns of no path on the leader's disk whether it exists.
func TestFilesOfTheLeader(t *testing.T) {
	m := populated(t)
	url := "http://" + m.Serve(t) + api.Prefix + "/tables/inspect?catalog=lake&table="
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	told := map[authz.Role]map[string]bool{authz.RoleRead: {}, authz.RoleOperate: {}}
	for role, answers := range told {
		token := tokenOf(t, m, role)
		for _, path := range []string{dir, file, filepath.Join(dir, "nothing"), filepath.Join(file, "below")} {
			_, text := call(t, http.MethodGet, url+path, token, nil)
			answers[strings.ReplaceAll(text, path, "PATH")] = true
		}
	}
	if len(told[authz.RoleRead]) != 1 || len(told[authz.RoleOperate]) < 2 {
		t.Errorf("%v", told)
	}
}
