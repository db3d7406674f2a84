package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

func storedRule(m *apitest.Master, tables string) (found rule.Rule) {
	m.Config.State.Read(func(l *job.Live) {
		for _, r := range l.Rules() {
			if r.Tables == tables {
				found = *r
			}
		}
	})
	return found
}

func TestAnEditResolvesNames(t *testing.T) {
	m := apitest.New(t)
	rooted(t, m)
	var root string
	m.Config.State.Read(func(l *job.Live) { root = l.Catalog("rooted").Root })
	url := "http://" + m.Serve(t) + api.Prefix + api.EditPath(true)
	for given, want := range map[string]string{
		"typed": "rooted/typed", "typed.lance": "rooted/typed", "rooted/typed/": "rooted/typed", root + "/typed.lance": "rooted/typed",
		"**": "rooted/**", root + "/t*": "rooted/t*", "soon": "rooted/soon",
	} {
		status, text := call(t, http.MethodPost, url, "", fmt.Sprintf(`{"rules": [{"tables": %q, "rows": "5%%", "hours": null}]}`, given))
		var out api.EditedRules
		if err := json.Unmarshal([]byte(text), &out); err != nil || status != http.StatusOK || !rule.Same(&out.Rules[0], &rule.Rule{Tables: want, RowsShare: 0.05}) {
			t.Errorf("%s: %d %s", given, status, text)
		}
		if storedRule(m, want).Tables != "" {
			t.Errorf("the dry run for %s stored a rule", given)
		}
	}
	if status, text := call(t, http.MethodPost, url, "", `{"rules": [{"tables": "s3://elsewhere/*"}]}`); status != http.StatusBadRequest || !strings.Contains(text, "below no catalog") {
		t.Errorf("an address outside of all catalogs: %d %s", status, text)
	}
}

// Somebody changes a narrower rule while an edit of several rules reads a table. Neither change is lost.
func TestAnEditOfSeveralRulesLosesNoChange(t *testing.T) {
	m := apitest.New(t)
	rooted(t, m)
	editBeside(t, m, rule.Rule{Tables: "rooted/a", Rows: 77},
		`{"rules": [{"tables": "rooted/indexed", "vector_indexes": {"recall": 0.9}}, {"tables": "rooted/**", "never": "cleanup", "protect_narrower": true}]}`)
	if got := storedRule(m, "rooted/a"); !rule.Same(&got, &rule.Rule{Tables: "rooted/a", Rows: 77, Never: []string{"CLEANUP"}}) {
		t.Errorf("the narrower rule is %+v", got)
	}
}

// editBeside sends an edit, during which somebody else stores a rule. The edit must read the table rooted/indexed.
func editBeside(t *testing.T, m *apitest.Master, other rule.Rule, body string) {
	t.Helper()
	open := m.Config.Open
	m.Config.Open = func(ctx context.Context, target job.Target) (*lance.Dataset, error) {
		m.Must(t, job.ChangeRules{Header: head(m, "other"), Put: []rule.Rule{other}})
		return open(ctx, target)
	}
	if status, text := call(t, http.MethodPost, "http://"+m.Serve(t)+api.Prefix+api.EditPath(false), "", body); status != http.StatusOK {
		t.Fatal(status, text)
	}
}

func TestANarrowerRuleThatComesDuringAnEditIsProtected(t *testing.T) {
	m := apitest.New(t)
	rooted(t, m)
	editBeside(t, m, rule.Rule{Tables: "rooted/new"},
		`{"rules": [{"tables": "rooted/indexed", "vector_indexes": {"recall": 0.9}}, {"tables": "rooted/**", "never": "cleanup", "protect_narrower": true}]}`)
	if got := storedRule(m, "rooted/new"); len(got.Never) != 1 {
		t.Errorf("the new rule is %+v", got)
	}
}

// A rule of the file that was equal when it was read must not keep somebody else's later change.
func TestAFileIsAppliedAsOne(t *testing.T) {
	m := apitest.New(t)
	rooted(t, m)
	m.Must(t, job.ChangeRules{Header: head(m, "first"), Put: []rule.Rule{{Tables: "rooted/a", Never: []string{"CLEANUP"}}}})
	editBeside(t, m, rule.Rule{Tables: "rooted/a"},
		`{"rules": [{"tables": "rooted/indexed", "replace": true, "vector_indexes": {"recall": 0.9}}, {"tables": "rooted/a", "replace": true, "never": "cleanup"}]}`)
	if got := storedRule(m, "rooted/a"); len(got.Never) != 1 {
		t.Errorf("the file's rule is %+v", got)
	}
}

func TestADryRunWithoutAPlanRefusesWhatTheEditWould(t *testing.T) {
	m := apitest.New(t)
	rooted(t, m)
	const body = `{"plan": "none", "rules": [{"tables": "rooted/a", "keep_versions": "1ms"}]}`
	if status, text := call(t, http.MethodPost, "http://"+m.Serve(t)+api.Prefix+api.EditPath(true), "", body); status != http.StatusBadRequest {
		t.Error(status, text)
	}
}

func TestAProtectionIsStoredWhileItsStoreHangs(t *testing.T) {
	m := apitest.New(t)
	answer := make(chan struct{})
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		<-answer
		w.WriteHeader(http.StatusForbidden)
	}))
	defer store.Close()
	release := sync.OnceFunc(func() { close(answer) })
	defer release()
	m.Must(t, job.PutCatalog{Header: head(m, "ops"), Catalog: catalog.Catalog{
		Name: "slow", Root: "s3://slow", Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
		Options: []catalog.Option{{Key: "allow_http", Value: "true"}, {Key: "aws_endpoint", Value: store.URL}, {Key: "aws_region", Value: "us-east-1"}, {Key: "aws_skip_signature", Value: "true"}},
	}})
	m.Must(t, job.ChangeRules{Header: head(m, "ops"), Put: []rule.Rule{{Tables: "slow/*/x", Never: []string{"COMPACT"}}}})
	url := "http://" + m.Serve(t) + api.Prefix + api.EditPath(false)
	answered := make(chan string, 1)
	go func() {
		_, text := call(t, http.MethodPost, url, "", `{"rules": [{"tables": "slow/customers/*", "never": ["CLEANUP"]}]}`)
		answered <- text
	}()

	await.Until(t, time.Minute, "the rule is stored", func() bool { return storedRule(m, "slow/customers/*").Tables != "" })
	select {
	case text := <-answered:
		t.Fatalf("the store has not held the plan up: %s", text)
	default:
	}
	if never := storedRule(m, "slow/customers/*").Never; !slices.Contains(never, "CLEANUP") || !slices.Contains(never, "COMPACT") {
		t.Errorf("the rule forbids only %q", never)
	}
	release()
	var out api.EditedRules
	if text := <-answered; json.Unmarshal([]byte(text), &out) != nil || len(out.Rules) != 1 || len(out.Plan.Failed) != 1 {
		t.Errorf("the answer is %s", text)
	}
}
