package web_test

import (
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
)

// form returns the two hidden fields of a form on the last page.
func (b *browser) form(action, subject string) url.Values {
	b.t.Helper()
	form := url.Values{}
	for _, name := range []string{"request_id", subject} {
		form.Set(name, b.find(`action="`+action+`".*? name="`+name+`" value="([^"]+)"`))
	}
	return form
}

func TestButtonsVerifyRepairAndUndoATableThatDoesNotOpen(t *testing.T) {
	root := t.TempDir()
	table := filepath.Join(root, "items.lance")
	empty := filepath.Join(table, "_versions/4.manifest")
	if err := errors.Join(os.CopyFS(table, os.DirFS("../../testdata/lance/v1names.lance")), os.WriteFile(empty, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	found := integrity.Report{
		Version: 3, Findings: []integrity.Finding{{File: "_versions/4.manifest", Kind: "manifest", Problem: "empty", Scope: integrity.Current}},
		Plan: &integrity.Plan{ID: "plan", Loss: integrity.Loss{UnknownCommits: 1}, Steps: []integrity.Step{{Action: "set_aside", Text: "set it aside"}}},
	}
	b := openAt(t, authz.RoleAdmin, root)
	b.see("/tables/lake/items", 200, "lancemaster repair lake/items", "<dd>not known")
	b.send("/do/verify", b.form("/do/verify", "table"), 200, "<h1>Job 1: verify")
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Message: "a manifest is empty", Integrity: &found})
	b.see("/jobs", 200, `class="state bad">damaged`)
	b.see("/tables/lake/items", 200, `class="red">a manifest is empty`, `href="/jobs/1">see the repair`)

	b.see("/jobs/1", 200, "<dd>DAMAGED", "I accept this plan: the changes of 1 commit are lost", "--from COPY")
	b.lacks("/do/undo", "no row is lost")
	repair := b.form("/do/repair", "job")
	b.send("/do/repair", repair, 400, "tick the box")
	repair.Set("confirmed", "on")
	for range 2 { // a double click
		b.send("/do/repair", repair, 200, "<h1>Job 2: repair")
	}
	if rec, err := b.master.Config.State.Job(2); err != nil || rec.Spec.Integrity.Accept != "plan" {
		t.Fatalf("the repair is %+v: %v", rec, err)
	}
	if err := os.Remove(empty); err != nil {
		t.Fatal(err)
	}
	found.Repaired = true
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Message: "repaired", Integrity: &found})
	b.see("/tables/lake/items", 200, "job 2</a>: <span>repaired")
	b.lacks("see the repair", "lancemaster repair")
	b.send("/do/repair", url.Values{"job": {"2"}, "confirmed": {"on"}}, 409, "no plan to carry out")

	b.see("/jobs/2", 200, "Bring the damage back")
	undo := b.form("/do/undo", "job")
	b.send("/do/undo", undo, 400, "tick the box")
	undo.Set("confirmed", "on")
	b.send("/do/undo", undo, 200, "<h1>Job 3: undo", "the REPAIR of job 2")
}

func TestADamagedTableOffersOnlyAVerification(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root+"/items.lance", os.DirFS("../../testdata/lance/indexed.lance")); err != nil {
		t.Fatal(err)
	}
	b := openAt(t, authz.RoleAdmin, root)
	b.see("/tables/lake/items", 200, "/do/create", "/do/optimize", "/do/check")
	b.send("/do/verify", b.form("/do/verify", "table"), 200, "<h1>Job 1: verify")
	found := integrity.Report{Version: 4, Findings: []integrity.Finding{{File: "data/1.lance", Kind: "data", Problem: "missing", Scope: integrity.Current}}}
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Message: "a data file is missing", Integrity: &found})
	b.see("/tables/lake/items", 200, "missing", "<h2>Indexes", "/do/verify")
	b.lacks("/do/create", "/do/optimize", "/do/check")
}

func TestRetryIsOfferedOnlyOnceTheTableIsWhole(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root+"/items.lance", os.DirFS("../../testdata/lance/indexed.lance")); err != nil {
		t.Fatal(err)
	}
	b := openAt(t, authz.RoleAdmin, root)
	b.see("/tables/lake/items", 200)
	b.send("/do/optimize", b.form("/do/optimize", "table"), 200, "<h1>Job 1: optimize")
	b.attempt(job.Complete{Code: job.OutcomeDamaged.Code(), Outcome: job.OutcomeDamaged, Message: "a data file is corrupt"})
	pages := []string{"/jobs/1", "/jobs", "/tables/lake/items"}
	for _, page := range pages {
		b.see(page, 200)
		b.lacks("/do/retry")
	}

	verify := b.form("/do/verify", "table")
	verify.Set("read_data", "on")
	b.send("/do/verify", verify, 200, "<h1>Job 2: verify")
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Message: "no damage", Integrity: &integrity.Report{Version: 4}})

	for _, page := range pages {
		b.see(page, 200, "/do/retry")
	}
	b.see("/jobs/1", 200, "whole again", "<code>lancemaster job retry 1 --addr ")
}
