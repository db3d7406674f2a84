package api_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// shared is a master whose catalog lake has the tables of two teams. All that belongs to the other one has "rival" in its name.
type shared struct {
	*apitest.Master
	t    *testing.T
	url  string
	root string
}

func newShared(t *testing.T, rules ...rule.Rule) *shared {
	t.Helper()
	s := &shared{Master: apitest.New(t), t: t, root: t.TempDir()}
	s.Config.Cluster = willing{s.Master}
	for _, table := range []string{"lake/ours/items", "lake/ours/copy", "lake/rival/items", "rival/items"} {
		if err := os.CopyFS(filepath.Join(s.root, table+".lance"), os.DirFS("../../testdata/lance/indexed.lance")); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../rival/items.lance", filepath.Join(s.root, "lake/ours/link.lance")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"lake", "rival"} {
		s.Must(t, job.PutCatalog{Header: head(s.Master, "ops"), Catalog: catalog.Catalog{
			Name: name, Root: filepath.Join(s.root, name), Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
		}})
	}
	s.Must(t, job.ChangeRules{Header: head(s.Master, "ops"), Put: rules})
	s.url = "http://" + s.Serve(t)
	return s
}

func (s *shared) token(body api.NewToken) string {
	s.t.Helper()
	status, text := s.call("", http.MethodPost, "/tokens", body)
	var made api.CreatedToken
	if err := json.Unmarshal([]byte(text), &made); err != nil || status != http.StatusOK {
		s.t.Fatalf("%d %s", status, text)
	}
	return made.Text
}

func (s *shared) call(token, method, path string, body any) (status int, text string) {
	s.t.Helper()
	return call(s.t, method, s.url+api.Prefix+path, token, body)
}

// withJobs has three jobs: a pending and a cancelled one of the other team, and a pending one of ours.
func (s *shared) withJobs() {
	s.t.Helper()
	for i, table := range []string{"lake/rival/items", "lake/rival/items", "lake/ours/items"} {
		index := fmt.Sprint(filepath.Base(filepath.Dir(table)), i)
		if _, err := s.Config.Submit(s.t.Context(), intake.Submission{Actor: "team", Table: table, IndexName: index, IndexType: "btree", Column: "id"}); err != nil {
			s.t.Fatal(err)
		}
	}
	s.Must(s.t, job.Cancel{Header: head(s.Master, "team"), Job: 2})
}

// TestALimitedTokenLearnsNothingOfOtherTables walks all routes. Each refuses the token, or keeps to its tables.
func TestALimitedTokenLearnsNothingOfOtherTables(t *testing.T) {
	never := []string{"OPTIMIZE", "REPLACE", "COMPACT", "CLEANUP", "CHECK", "VERIFY"}
	s := newShared(t, rule.Rule{Tables: "lake/ours/items", Never: never}, rule.Rule{Tables: "lake/rival/**", Never: never}, rule.Rule{Tables: "rival/none"})
	s.withJobs()
	if err := s.Config.Upkeep.Start(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Config.Upkeep.Stop)
	await.Until(t, time.Minute, "the leader has listed the folders of all rules", func() bool {
		summary := s.Config.Upkeep.Overview().Summary("")
		return summary.Tables == 2 && !summary.Incomplete
	})
	limited := s.token(api.NewToken{Name: "team", Role: authz.RoleSubmit, Tables: "lake/ours/**"})

	lists := map[string]string{ // and what they still show
		"/jobs": "ours2", "/jobs?search=items": "ours2", "/status": `"waiting_jobs":1,`, "/rules": "lake/ours/items", "/rules/history": "lake/ours/items",
		"/catalogs": `"name":"lake"`, "/catalogs/lake/tables?deep=true": `"tables":["ours/copy","ours/items"]`, "/tables": `{"summary":{"tables":1,`,
		"/tables?condition=no_rule": "lake/ours/copy",
	}
	for path, ours := range lists {
		_, all := s.call("", http.MethodGet, path, nil)
		status, text := s.call(limited, http.MethodGet, path, nil)
		if status != http.StatusOK || !strings.Contains(all, "rival") || strings.Contains(text, "rival") || !strings.Contains(text, ours) {
			t.Errorf("%s: %d %s\nwithout a limit: %s", path, status, text, all)
		}
	}
	before := s.Config.State.Applied().Index
	for _, op := range operations(t) {
		if status, text := s.call(limited, op.method, op.path, op.body); strings.Contains(text, "rival") || status == http.StatusInternalServerError {
			t.Errorf("%s: %d %s", op.id, status, text)
		}
	}
	if status, text := call(t, http.MethodGet, s.url+"/metrics", limited, nil); status != http.StatusForbidden {
		t.Errorf("the metrics: %d %s", status, text)
	}
	if page, err := s.Config.State.List(joblist.Query{States: []job.State{job.StatePending}}); err != nil || len(page.Jobs) != 2 {
		t.Errorf("since %d, the pending jobs have become %+v, %v", before, page.Jobs, err)
	}
}

func TestALimitedTokenCannotNameOtherTables(t *testing.T) {
	s := newShared(t)
	s.withJobs()
	limited := s.token(api.NewToken{Name: "team", Role: authz.RoleSubmit, Tables: "lake/ours/**"})
	expect := func(want int, method, path string, body any) {
		t.Helper()
		if status, text := s.call(limited, method, path, body); status != want {
			t.Errorf("%s %s %+v: %d %s", method, path, body, status, text)
		}
	}
	other := filepath.Join(s.root, "lake/rival/items.lance")
	for table, want := range map[string]int{
		"lake/ours/items": http.StatusOK, filepath.Join(s.root, "lake/ours/items.lance"): http.StatusOK,
		"lake/rival/items": http.StatusForbidden, other: http.StatusForbidden, "lake/ours/link": http.StatusForbidden,
		"lake/ours/../rival/items": http.StatusForbidden, "lake/rival/none": http.StatusForbidden, "none/none": http.StatusForbidden,
	} {
		expect(want, http.MethodGet, "/tables/inspect?table="+table, nil)
		expect(want, http.MethodGet, "/tables/health?table="+table, nil)
		expect(want, http.MethodGet, "/pins?table="+table, nil)
		expect(want, http.MethodPost, "/jobs", intake.Submission{Table: table, Mutation: mutation.Unpin, DryRun: true})
		expect(want, http.MethodPost, api.ObservePath, api.Observations{Reports: []usage.Report{{Table: table, ID: "1"}}})
		expect(want, http.MethodPost, "/jobs", intake.Submission{Table: table, Mutation: mutation.Compact, DryRun: true})
	}
	for from, want := range map[string]int{
		filepath.Join(s.root, "lake/ours/copy.lance"): http.StatusOK, other: http.StatusForbidden, filepath.Dir(other): http.StatusForbidden,
		filepath.Join(s.root, "lake/ours/link.lance"): http.StatusForbidden, filepath.Join(s.root, "none"): http.StatusForbidden,
	} {
		repair := intake.Submission{Table: "lake/ours/items", Mutation: mutation.Repair, DryRun: true}
		repair.Integrity.Copy = from
		expect(want, http.MethodPost, "/jobs", repair)
	}
	expect(http.StatusForbidden, http.MethodPost, "/jobs", intake.Submission{Table: "lake/ours/link", Mutation: mutation.Drop, IndexName: "x", DatasetVersion: 1})
	expect(http.StatusNotFound, http.MethodPost, "/jobs", intake.Submission{Mutation: mutation.Undo, Undo: 1})
	for _, path := range []string{"/jobs/1", "/jobs/1/history", "/jobs/1/explain", "/catalogs/rival", "/catalogs/rival/tables"} {
		expect(http.StatusNotFound, http.MethodGet, path, nil)
	}
	expect(http.StatusNotFound, http.MethodPost, "/jobs/1/cancel", nil) // although it has the token's name
	expect(http.StatusNotFound, http.MethodPost, "/jobs/2/retry", nil)
	expect(http.StatusOK, http.MethodPost, "/jobs/3/cancel", nil)
	if seen := s.firstEvent(limited); seen.Job != 3 {
		t.Errorf("the stream begins with %+v", seen)
	}
}

func (s *shared) firstEvent(token string) (e job.Event) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.url+api.Prefix+"/events?after=0", http.NoBody)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	for lines := bufio.NewScanner(answer.Body); lines.Scan() && lines.Text() != api.CaughtUp; {
		if data, found := strings.CutPrefix(lines.Text(), "data: "); found && json.Unmarshal([]byte(data), &e) == nil {
			break
		}
	}
	return e
}

// TestMaintainLosesNoRowsAndOverridesNoProtection: the role submit may do all of it, as in every release.
func TestMaintainLosesNoRowsAndOverridesNoProtection(t *testing.T) {
	const day, open, guarded, unruled = times.Duration(24 * time.Hour), "lake/ours/items", "lake/ours/copy", "rival/items"
	s := newShared(t, rule.Rule{Tables: open, KeepVersions: 30 * day}, rule.Rule{Tables: guarded, KeepVersions: day, Never: []string{"REPLACE", "COMPACT", "CLEANUP", "VERIFY"}})
	maintain, submit := s.token(api.NewToken{Name: "ci", Role: authz.RoleMaintain}), s.token(api.NewToken{Name: "old", Role: authz.RoleSubmit})
	for _, c := range []struct {
		refused string // a part of the reason
		intake.Submission
	}{
		{"", intake.Submission{Table: open, Mutation: mutation.Replace, Column: "id"}},
		{"", intake.Submission{Table: open, Mutation: mutation.Drop, IndexName: "id_btree"}},
		{"", intake.Submission{Table: open, Mutation: mutation.Compact}},
		{"", intake.Submission{Table: open, Mutation: mutation.Cleanup, Options: job.Options{OlderThan: 31 * day}}},
		{"", intake.Submission{Table: guarded, Mutation: mutation.Optimize}},
		{"", intake.Submission{Table: guarded, Mutation: mutation.Verify}},
		{"", intake.Submission{Table: guarded, Mutation: mutation.Replace, Column: "id", IndexName: "new"}},
		{"", intake.Submission{Table: guarded, Mutation: mutation.Pin, Options: job.Options{Pin: pin.Request{Name: "a", For: day}}}},
		{"", intake.Submission{Table: guarded, Mutation: mutation.Unpin}},
		{"to release a pin", intake.Submission{Table: open, Mutation: mutation.Unpin, Options: job.Options{Pin: pin.Request{Name: "a"}}}},
		{"optimize() fail", intake.Submission{Table: open, Mutation: mutation.Pin, Options: job.Options{Pin: pin.Request{Name: "a", For: day, AcceptClientBugs: true}}}},
		{"REPAIR can change", intake.Submission{Table: open, Mutation: mutation.Repair}},
		{"kept for 30 days", intake.Submission{Table: open, Mutation: mutation.Cleanup, Options: job.Options{OlderThan: 29 * day}}},
		{"no --keep-versions", intake.Submission{Table: unruled, Mutation: mutation.Cleanup, Options: job.Options{OlderThan: 99 * day}}},
		{"no --keep-versions", intake.Submission{Table: unruled, Mutation: mutation.Compact}},
		{"open handle", intake.Submission{Table: open, Mutation: mutation.Cleanup, Options: job.Options{FreshHandles: true}}},
		{"at once", intake.Submission{Table: open, Mutation: mutation.Cleanup, Options: job.Options{Reclaim: true}}},
		{"at once", intake.Submission{Table: open, Mutation: mutation.Cleanup, Options: job.Options{OrphanAge: day}}},
		{"says never cleanup", intake.Submission{Table: guarded, Mutation: mutation.Cleanup}},
		{"says never cleanup", intake.Submission{Table: filepath.Join(s.root, guarded+".lance"), Name: "items", Mutation: mutation.Cleanup}},
		{"says never compact", intake.Submission{Table: guarded, Mutation: mutation.Compact}},
		{"says never replace", intake.Submission{Table: guarded, Mutation: mutation.Replace, Column: "vec"}},
		{"says never replace", intake.Submission{Table: guarded, Mutation: mutation.Drop, IndexName: "id_btree"}},
	} {
		c.DryRun = true
		if status, text := s.call(submit, http.MethodPost, "/jobs", c.Submission); status != http.StatusOK {
			t.Errorf("submit, %+v: %d %s", c.Submission, status, text)
		}
		status, text := s.call(maintain, http.MethodPost, "/jobs", c.Submission)
		if want := map[bool]int{true: http.StatusOK, false: http.StatusForbidden}[c.refused == ""]; status != want || !strings.Contains(text, c.refused) {
			t.Errorf("maintain, %+v: %d %s", c.Submission, status, text)
		}
	}
	if _, text := s.call(maintain, http.MethodPost, "/jobs", intake.Submission{Table: open, Mutation: mutation.Cleanup}); !strings.Contains(text, `"older_than":"720h`) {
		t.Errorf("a cleanup without an age does not keep what the rule keeps: %s", text)
	}
	s.call(submit, http.MethodPost, "/jobs", intake.Submission{Table: guarded, Mutation: mutation.Cleanup})
	s.Must(t, job.Cancel{Header: head(s.Master, "old"), Job: 2})
	for path, body := range map[string]any{"/jobs/2/retry": nil, "/jobs": intake.Submission{Mutation: mutation.Undo, Undo: 2}} {
		if status, text := s.call(maintain, http.MethodPost, path, body); status != http.StatusForbidden {
			t.Errorf("%s: %d %s", path, status, text)
		}
	}
}

func TestATokenExpires(t *testing.T) {
	s := newShared(t)
	token := s.token(api.NewToken{Name: "ci", Role: authz.RoleRead, ExpiresIn: times.Duration(time.Hour)})
	s.Pass(59 * time.Minute)
	if status, text := s.call(token, http.MethodGet, "/caller", nil); status != http.StatusOK || !strings.Contains(text, `"expires_at":"2026-03-01T13:00`) {
		t.Errorf("%d %s", status, text)
	}
	s.Pass(time.Minute)
	if status, text := s.call(token, http.MethodGet, "/jobs", nil); status != http.StatusUnauthorized || !strings.Contains(text, "ci expired at") {
		t.Errorf("%d %s", status, text)
	}
}

func TestTokensThatCannotBeMade(t *testing.T) {
	url := newShared(t).url
	for _, c := range []struct {
		says string
		api.NewToken
	}{
		{"whole cluster", api.NewToken{Role: authz.RoleOperate, Tables: "lake/**"}},
		{"whole cluster", api.NewToken{Role: authz.RoleWorker, Tables: "lake/**"}},
		{"whole cluster", api.NewToken{Role: authz.RoleBackup, Tables: "lake/**"}},
		{"CATALOG/NAME", api.NewToken{Role: authz.RoleRead, Tables: "*"}},
	} {
		c.Name = "ci"
		status, text := call(t, http.MethodPost, url+api.Prefix+"/tokens", "", c.NewToken)
		if status == http.StatusOK || problemIn(t, text).Code == refuse.CodeOutcomeUnknown || !strings.Contains(text, c.says) {
			t.Errorf("%+v: %d %s", c.NewToken, status, text)
		}
	}
}
