package web_test

import (
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// openOnCopy serves lake/items, a copy of a table with the indexes Vec_IvfPq and id_btree.
func openOnCopy(t *testing.T) *browser {
	t.Helper()
	root := t.TempDir()
	copyTable(t, "indexed.lance", root+"/items.lance")
	return openAt(t, authz.RoleAdmin, root)
}

func TestADropIsConfirmedAndSaysWhatTheRuleWillDo(t *testing.T) {
	learn := func(b *browser) {
		seen := usage.Seen{Learned: []rule.Use{{Column: "vec", Metrics: []string{"l2"}}}}
		b.master.Must(t, job.Observe{Header: b.header(), Reports: []usage.Report{{Seen: seen, Table: "lake/items", ID: "1"}}})
	}
	for name, c := range map[string]struct {
		indexes []rule.Index
		prepare func(*browser)
		says    string
	}{
		"learned":         {nil, learn, "the rule will build its index again"},
		"named by column": {[]rule.Index{{Column: "vec"}}, func(*browser) {}, "it will be built again"},
		"not asked for":   {[]rule.Index{{Column: "id"}}, func(*browser) {}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := openOnCopy(t)
			b.put(rule.Rule{Tables: "lake/**", Indexes: c.indexes})
			c.prepare(b)
			b.awaitRead("items")
			b.see("/tables/lake/items", 200)

			b.see(b.find(`id="drop-Vec_IvfPq" href="([^"]+)"`), 200, "<h1>Drop Vec_IvfPq of lake/items?", c.says)
			if c.says == "" {
				b.lacks("again")
			}
			confirmed := b.form("/do/drop", "table")
			b.see("/jobs?search=Vec_IvfPq", 200, "No job matches")
			confirmed.Set("index", "Vec_IvfPq")
			b.send("/do/drop", confirmed, 200, "drop Vec_IvfPq")
		})
	}
}

func TestTheOverviewAndTheTableShowWhatARepairHasLost(t *testing.T) {
	b := openOnCopy(t)
	b.put(rule.Rule{Tables: "lake/none*"})
	found := integrity.Report{
		Version: 4, Findings: []integrity.Finding{{File: "data/1.lance", Kind: "data", Problem: "missing", Scope: integrity.Current}},
		Plan: &integrity.Plan{ID: "plan", Loss: integrity.Loss{RowsLost: 300}, Steps: []integrity.Step{{Action: "drop_fragments", Text: "drop it"}}},
	}
	b.send("/do/verify", url.Values{"table": {"lake/items"}}, 200)
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Message: "a data file is missing", Integrity: &found})
	b.send("/do/repair", url.Values{"job": {"1"}, "confirmed": {"on"}}, 200)
	found.Repaired = true
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Message: "repaired", Integrity: &found})

	b.see("/", 200, "The repair of", "300 rows lost", `href="/jobs/2"`)
	b.lacks("nothing needs attention")
	b.see("/tables/lake/items", 200, "300 rows lost", "DATA_LOST")
}

func TestAJobsPageNamesTheCause(t *testing.T) {
	b := openOnCopy(t)
	b.send("/do/optimize", url.Values{"table": {"lake/items"}}, 200)
	b.attempt(job.Complete{Code: job.OutcomeFailed.Code(), Outcome: job.OutcomeFailed, Why: reason.Failed, Message: "the tokenizer has crashed"})

	b.see("/jobs/1", 200, "<dt>Cause</dt><dd>the tokenizer has crashed")
	b.lacks("worker&#39;s log")
}

func TestAFindingHasTheAgeOfItsEvidence(t *testing.T) {
	b := openOnCopy(t)
	b.send("/do/verify", url.Values{"table": {"lake/items"}}, 200)
	found := integrity.Report{Version: 4, Findings: []integrity.Finding{{File: "data/1.lance", Kind: "data", Problem: "corrupt", Scope: integrity.Current}}}
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Message: "a data file is corrupt", Integrity: &found})
	b.see("/tables/lake/items", 200, "TABLE_DAMAGED")
	b.lacks("<small>seen")

	b.master.Pass(3 * time.Hour)
	b.see("/tables/lake/items", 200)
	if age := b.find(`<small>seen <time[^>]*>([^<]*)`); !strings.HasPrefix(age, "3h") {
		t.Errorf("the damage was seen %s", age)
	}
}

func TestASupersededJobHasNoButton(t *testing.T) {
	b := openOnCopy(t)
	b.send("/do/create", url.Values{"table": {"lake/items"}, "column": {"id"}, "index": {"second"}}, 200)
	b.attempt(job.Complete{Code: job.OutcomeRefused.Code(), Outcome: job.OutcomeRefused, Message: "it would not build"})
	b.send("/do/retry", b.form("/do/retry", "job"), 200, "<h1>Job 2")
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Commit: job.Commit{Version: 5, Transaction: "t"}})
	for _, page := range []string{"/jobs", "/tables/lake/items", "/jobs/1"} {
		b.see(page, 200)
		b.lacks("/do/retry")
	}
	b.see("/jobs/1", 200, `<dd>by <a href="/jobs/2">`)

	b.see("/jobs/2", 200)
	undo := b.form("/do/undo", "job")
	undo.Set("confirmed", "on")
	b.send("/do/undo", undo, 200, "Job 3")
	b.see("/jobs/2", 200, `<dd>by <a href="/jobs/3">`)
	b.lacks("/do/undo")
	b.send("/do/cancel", url.Values{"job": {"3"}}, 200)
	b.see("/jobs/2", 200, "/do/undo")
}

func TestAGoneTableIsNoSilentMaster(t *testing.T) {
	b := openOnCopy(t)
	b.see("/tables/lake/items", 200)
	if err := os.RemoveAll(b.root + "/items.lance"); err != nil {
		t.Fatal(err)
	}
	b.see("/tables/lake/items", 404, `<main id="main"`, "there is no such folder") // which the script shows in place of the table
}

func TestAGoneTableKeepsItsJobsAndOffersNoNewOne(t *testing.T) {
	b := openOnCopy(t)
	b.send("/do/optimize", url.Values{"table": {"lake/items"}}, 200)
	b.see("/tables/lake/items", 200, "/do/verify")
	if err := os.RemoveAll(b.root + "/items.lance"); err != nil {
		t.Fatal(err)
	}
	b.see("/tables/lake/items", 200, "there is no such folder", `href="/jobs/1"`)
	b.lacks("/do/verify")
}

func TestSuggestedCommandsCallTheSameMaster(t *testing.T) {
	b := openOnCopy(t)
	for host, flag := range map[string]string{
		"127.0.0.1:8030": "", "localhost:8030": "", "127.0.0.1:9000": " --addr 127.0.0.1:9000", "localhost": " --addr http://localhost",
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, b.address+"/tables/lake/items", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		b.look(r, host, 200, []string{"lancemaster verify lake/items" + flag + "</code>", "lancemaster index check lake/items" + flag + "</code>"})
		b.lacks("<!--")
	}
}

func TestAPreviewHasAnAddressThatSavesNothing(t *testing.T) {
	b := openOnCopy(t)
	var preview string
	b.client.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if r.URL.Path == "/rules/edit" {
			preview = r.URL.RequestURI()
		}
		return nil
	}
	b.see("/rules/edit?tables=lake/**", 200)
	b.press("preview", 200, []string{"lag", "2h"}, "not saved yet")
	b.see(strings.Replace(preview, "do=preview", "do=save", 1)+"&previewed="+b.find(`name="previewed" value="(\w+)"`), 200, "not saved yet")
	b.see("/rules", 200, "There is no rule")

	b.see(preview, 200)
	b.press("save", 200, nil, "<h1>Rules</h1>")
	b.see(preview, 200, `value="2h"`, "<dd>unchanged</dd>") // Back
	b.press("preview", 200, []string{"lag", "24h"})
	b.press("save", 200, nil, "<h1>Rules</h1>")
	b.wantRule(rule.Rule{Tables: "lake/**", Lag: day})
}
