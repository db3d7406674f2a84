//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

// damaged returns a dataset with a truncated manifest.
func damaged(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(fixture(t, typed))); err != nil {
		t.Fatal(err)
	}
	manifests, err := filepath.Glob(filepath.Join(dir, "_versions", "*.manifest"))
	if err != nil || len(manifests) == 0 {
		t.Fatalf("the fixture has no manifest: %v", err)
	}
	for _, m := range manifests {
		if err := os.Truncate(m, 600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// refusedCase is a submission that must be refused with this code and these words.
type refusedCase struct {
	name string
	s    intake.Submission
	code refuse.Code
	says []string
}

func refusedCases(t *testing.T) []refusedCase {
	named := func(name string) intake.Submission { return createLocal(t, typed, name) }
	with := func(change func(*intake.Submission)) intake.Submission {
		s := named("i")
		change(&s)
		return s
	}
	parameters := func(keyValues ...string) intake.Submission {
		return with(func(s *intake.Submission) { s.Properties = properties(keyValues...) })
	}
	at := func(uri string) intake.Submission { return with(func(s *intake.Submission) { s.Table = uri }) }
	on := func(indexType, column string) intake.Submission {
		return with(func(s *intake.Submission) { s.IndexType, s.Column, s.Properties = indexType, column, nil })
	}
	existing := createLocal(t, indexed, "vec_ivfpq")
	otherwise := existing
	otherwise.IfNotExists, otherwise.Properties = true, properties("num_partitions", "2", "num_sub_vectors", "4")
	return []refusedCase{
		{"reserved name", named("__lance_frag_reuse"), refuse.CodeInvalid, []string{"__lance_", "choose another name"}},
		{"reserved name in capitals", named("__LANCE_Frag_Reuse"), refuse.CodeInvalid, []string{"__lance_"}},
		{"65 bytes", named(strings.Repeat("n", 65)), refuse.CodeInvalid, []string{"64"}},
		{"control character", named("a\tb"), refuse.CodeInvalid, []string{"control"}},
		{"zero byte", named("a\x00b"), refuse.CodeInvalid, nil},
		{"delete", named("\x7f"), refuse.CodeInvalid, nil},
		{"no UTF-8", named("a\xffb"), refuse.CodeInvalid, []string{"UTF-8"}},
		{"three sub-vectors", parameters("num_partitions", "2", "num_sub_vectors", "3"), refuse.CodeColumn, []string{"3", "8"}},
		{"96 sub-vectors", parameters("num_partitions", "2", "num_sub_vectors", "96"), refuse.CodeColumn, []string{"96", "8"}},
		{"unknown property", parameters("num_partitions", "2", "num_sub_vectors", "4", "colour", "red"), refuse.CodeInvalid, []string{"colour"}},
		{"duplicate property", parameters("num_partitions", "2", "num_sub_vectors", "4", "NUM_SUB_VECTORS", "4"), refuse.CodeInvalid, []string{"num_sub_vectors"}},
		{"unknown type", on("hnsw", "vec"), refuse.CodeInvalid, []string{"IVF_PQ"}},
		{"credentials in the URI", at("s3://user:pw@b/x"), refuse.CodeInvalid, []string{"credentials"}},
		{"query", at("s3://b/x?versionId=1"), refuse.CodeInvalid, []string{"query"}},
		{"fragment", at("s3://b/x#f"), refuse.CodeInvalid, []string{"fragment"}},
		{"dot segments", at("/data/../etc"), refuse.CodeInvalid, []string{".."}},
		{"dot segments escaped", at("s3://b/a/%2E%2e/x"), refuse.CodeInvalid, []string{"URI"}},
		{"relative path", at("data/t.lance"), refuse.CodeNotFound, []string{"begin it with /"}},
		{"neither authority nor path", at("s3://"), refuse.CodeInvalid, nil},
		{"missing column", on("btree", "nope"), refuse.CodeColumn, []string{"nope", "table inspect"}},
		{"missing nested column", on("btree", "meta.nope"), refuse.CodeColumn, []string{"meta.nope", "userId"}},
		{"nested column by its own name", on("btree", "userId"), refuse.CodeColumn, []string{"userId"}},
		{"nullable column", on("btree", "note"), refuse.CodeColumn, []string{"nullable", "admission.nullable_columns"}},
		{"vector index on a number", with(func(s *intake.Submission) { s.Column = "id" }), refuse.CodeColumn, []string{"id"}},
		{"BTREE on a flag", on("btree", "flag"), refuse.CodeColumn, []string{"flag"}},
		{"BTREE on a vector", on("btree", "vec"), refuse.CodeColumn, []string{"vec"}},
		{"BITMAP on a timestamp", on("bitmap", "ts"), refuse.CodeColumn, []string{"ts"}},
		{"BITMAP on a decimal", on("bitmap", "price"), refuse.CodeColumn, []string{"price"}},
		{"properties on BTREE", with(func(s *intake.Submission) { s.IndexType, s.Column = "btree", "id" }), refuse.CodeInvalid, nil},
		{"missing dataset", at(filepath.Join(t.TempDir(), "none.lance")), refuse.CodeDatasetMissing, []string{"none.lance"}},
		{"damaged dataset", at(damaged(t)), refuse.CodeDatasetDamaged, []string{"manifest"}},
		{"no such catalog", with(func(s *intake.Submission) { s.Catalog = "nope" }), refuse.CodeNotFound, []string{"nope", "catalog"}},
		{"case twins", dropLocal(t, casetwins, "twin_IDX"), refuse.CodeIndexExists, []string{"Twin_Idx", "twin_idx"}},
		{"existing name", existing, refuse.CodeIndexExists, []string{"Vec_IvfPq", "--replace"}},
		{"existing name, another definition", otherwise, refuse.CodeIndexExists, []string{"num_sub_vectors"}},
		{"DROP of a missing name", dropLocal(t, indexed, "nope"), refuse.CodeIndexMissing, []string{"nope"}},
		{"object store without a snapshot", at("az://b/x"), refuse.CodeDatasetUnreadable, nil},
		{"deadline over the limit", with(func(s *intake.Submission) { s.ExecuteDeadline = times.Duration(25 * time.Hour) }), refuse.CodeInvalid, []string{"dispatch.max_execute_deadline"}},
	}
}

// A bad request is refused with a code and a text that says what to do. It changes nothing.
func TestRefused(t *testing.T) {
	t.Parallel()
	m, _ := withLocal(t)
	before := m.settings()
	for _, c := range refusedCases(t) {
		t.Run(c.name, func(t *testing.T) { m.refuse(c.s, c.code, c.says...) })
	}
	for value, setting := range map[string]string{"0": "admission.max_unresolved_per_table", "red": "admission.colour"} {
		_, err := m.client.ChangeSettings(t.Context(), map[string]*string{"dispatch.paused": ptr("true"), setting: &value})
		says(t, err, setting)
	}
	_, err := m.client.PutCatalog(t.Context(), catalog.Catalog{Name: "c", Options: []catalog.Option{{Key: "aws_secret_access_key", Value: "hunter2"}}})
	says(t, err, "reference")
	checkNoTrace(t, m, before)
}

// says checks the text of a refusal, and that it shows no secret.
func says(t *testing.T, err error, texts ...string) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "user:pw") {
		t.Fatalf("refused with %v", err)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("the error does not say %q: %v", text, err)
		}
	}
}

// checkNoTrace checks that there is no job, no new catalog and no changed setting.
func checkNoTrace(t *testing.T, m *master, settings map[string]string) {
	t.Helper()
	if jobs := m.list(); len(jobs) != 0 {
		t.Errorf("refused requests left jobs %v", idsOf(jobs))
	}
	if now := m.settings(); !maps.Equal(now, settings) {
		t.Errorf("refused requests changed the settings from %v to %v", settings, now)
	}
	all, err := m.client.Catalogs(t.Context())
	if err != nil || len(all.Catalogs) != 1 || all.Catalogs[0].OpenJobs != 0 {
		t.Errorf("the catalogs are %+v, %v; want local alone without jobs", all.Catalogs, err)
	}
}

// While the gate is closed, the refusal names the command that opens it, and that command works.
func TestClosedGate(t *testing.T) {
	t.Parallel()
	m := startMaster(t)
	m.set("local_datasets.allowed", "true")
	m.putCatalog(catalog.Catalog{Name: "local", Refresher: none()})
	m.refuse(createLocal(t, typed, "i"), refuse.CodeGateClosed, "lancemaster settings set admission.enabled=true")
	if jobs := m.list(); len(jobs) != 0 {
		t.Errorf("a closed gate let %v through", idsOf(jobs))
	}
	dry := m.submit(dryRun(createLocal(t, typed, "i")))
	if len(dry.Advice) != 1 || dry.Advice[0].Code != refuse.CodeGateClosed {
		t.Errorf("a dry run at the closed gate advises %v, want GATE_CLOSED", dry.Advice)
	}
	m.cliOK("settings", "set", "admission.enabled=true")
	m.admit(createLocal(t, typed, "i"))
}

func dryRun(s intake.Submission) intake.Submission {
	s.DryRun = true
	return s
}

// One job causes three refusals: for its index name, for a full quota, and for its request id.
func TestRefusedByAnotherJob(t *testing.T) {
	t.Parallel()
	m, _ := withLocal(t)
	m.set("dispatch.paused", "true")
	wanted := createLocal(t, typed, "Straße")
	wanted.RequestID = "r1"
	first := m.admit(wanted)
	if holder := m.refuse(createLocal(t, typed, "STRAßE"), refuse.CodeFenceHeld); holder != first {
		t.Errorf("the name is held by job %d, want %d", holder, first)
	}
	other := createLocal(t, typed, "other")
	other.RequestID = "r1"
	m.refuse(other, refuse.CodeRequestConflict, "job 1", "new request id")
	if again := m.submit(wanted); again.Outcome != intake.SubmissionExisting || again.Job.ID != first {
		t.Errorf("the same request again: %+v; want job %d", again, first)
	}
	for setting, code := range map[string]refuse.Code{
		"admission.max_unresolved_per_table": refuse.CodeQuotaTable, "admission.max_unresolved_per_catalog": refuse.CodeQuotaCatalog,
		"admission.max_unresolved_global": refuse.CodeQuotaGlobal,
	} {
		m.set(setting, "1")
		m.refuse(createLocal(t, typed, "other"), code, setting)
		_, err := m.client.ChangeSettings(t.Context(), map[string]*string{setting: nil})
		m.need(err, "resetting %s", setting)
	}
	_, err := m.client.RemoveCatalog(t.Context(), "local")
	says(t, err, "open")
	if jobs := m.list(); len(jobs) != 1 || jobs[0].Target.IndexName != "Straße" || jobs[0].Revision != 0 {
		t.Errorf("the jobs are %+v, want the first alone, as it was", jobs)
	}
}

// Local datasets must be allowed. Then a job needs exactly one backend: with two, nobody knows which one sees the
// files.
func TestLocalDatasets(t *testing.T) {
	t.Parallel()
	m := startMaster(t)
	m.set("admission.enabled", "true")
	m.putCatalog(catalog.Catalog{Name: "local", Refresher: none()})
	m.refuse(createLocal(t, typed, "i"), refuse.CodeLocalDataset, "local_datasets.allowed")
	m.set("local_datasets.allowed", "true", "backend.heartbeat_interval", "200ms")
	m.register(newBackend(t))
	m.register(newBackend(t))
	id := m.admit(createLocal(t, typed, "i"))
	if out := m.cliOK("job", "explain", fmt.Sprint(id)); !strings.Contains(out, "does not see this master's files") {
		t.Errorf("job explain says\n%s", out)
	}
}

// If the index is already as requested, no job is needed.
func TestNoJobNeeded(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	m.set("dispatch.paused", "true")
	exists := createLocal(t, indexed, "VEC_IVFPQ")
	exists.IfNotExists = true
	gone := dropLocal(t, indexed, "nope")
	gone.IfExists = true
	for _, r := range []intake.Submission{exists, gone} {
		if answer := m.submit(r); answer.Outcome != intake.SubmissionNoop || answer.Job != nil || answer.Detail == "" {
			t.Errorf("%s of %s: %+v; want NOOP, no job and a reason", r.Mutation, r.IndexName, answer)
		}
	}
	would := m.submit(dryRun(createLocal(t, typed, "New")))
	if would.Outcome != intake.SubmissionDryRun || would.Job == nil || would.Job.ID != 0 || len(would.Advice) != 0 ||
		would.Job.Target.IndexKey != "new" || would.Job.Snapshot.DatasetVersion != 1 {
		t.Errorf("the dry run answered %+v", would)
	}
	if jobs := m.list(); len(jobs) != 0 {
		t.Errorf("there are jobs: %v", idsOf(jobs))
	}
	// A dry run also notices that the index name is taken.
	id := m.admit(createLocal(t, typed, "New"))
	would = m.submit(dryRun(createLocal(t, typed, "NEW")))
	if len(would.Advice) != 1 || would.Advice[0].Code != refuse.CodeFenceHeld {
		t.Errorf("the dry run advises %v, want FENCE_HELD", would.Advice)
	}
	if n := len(b.AllSends()); n != 0 {
		t.Errorf("%d jobs were sent while dispatch is paused", n)
	}
	if jobs := m.list(); len(jobs) != 1 || jobs[0].ID != id {
		t.Errorf("the jobs are %v, want %d alone", idsOf(jobs), id)
	}
}

// DROP and REPLACE use the spelling of the index name in the dataset.
func TestStoredSpelling(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	replace := createLocal(t, indexed, "VEC_ivfpq")
	replace.Mutation = mutation.Replace
	for _, r := range []intake.Submission{dropLocal(t, indexed, "vec_IVFPQ"), replace} {
		id := m.admit(r)
		d := b.expectSend(id)
		if d.IndexName != "Vec_IvfPq" || d.MutationType != shared.TLanceIndexMutationType(r.Mutation) {
			t.Errorf("%s of %s was sent as %s of %s, want Vec_IvfPq", r.Mutation, r.IndexName, d.MutationType, d.IndexName)
		}
		if drop := r.Mutation == mutation.Drop; drop != (d.SchemaContractJSON == "") || drop != (d.ColumnName == "") ||
			drop != (d.IndexType == "") || d.AdmittedDatasetVersion != 4 {
			t.Errorf("%s was sent with contract %q, column %q, type %q, version %d", r.Mutation, d.SchemaContractJSON,
				d.ColumnName, d.IndexType, d.AdmittedDatasetVersion)
		}
		b.report(scripted.ResultOf(d, shared.TLanceIndexResultCode_NATIVE_OK))
		m.untilDone(id)
	}
	missing := createLocal(t, indexed, "Brand_New")
	missing.Mutation = mutation.Replace
	if d := b.expectSend(m.admit(missing)); d.IndexName != "Brand_New" {
		t.Errorf("REPLACE of a missing name was sent as %s", d.IndexName)
	}
}

// If the master cannot read a dataset, the caller describes it. Two catalogs of one store share their index names.
func TestCallerSnapshotAndStores(t *testing.T) {
	t.Parallel()
	b := newBackend(t)
	m := startMaster(t)
	m.set("admission.enabled", "true", "backend.heartbeat_interval", "200ms")
	endpoint := func(url string) []catalog.Option { return []catalog.Option{{Key: "aws_endpoint", Value: url}} }
	m.putCatalog(catalog.Catalog{Name: "a", Refresher: none(), Options: endpoint("http://s3.example:9000")})
	m.putCatalog(catalog.Catalog{Name: "b", Refresher: none(), Options: append(endpoint("http://s3.example:9000"), catalog.Option{Key: "region", Value: "x"})})
	m.putCatalog(catalog.Catalog{Name: "c", Refresher: none(), Options: endpoint("http://other.example:9000")})
	m.register(b)
	id := m.admit(createRemote("a", "S3://bucket/t.lance/", "Idx"))
	d := b.expectSend(id)
	if d.DatasetURI != "s3://bucket/t.lance" || d.AdmittedDatasetVersion != 7 || !strings.Contains(d.SchemaContractJSON, `"nn":"id"`) ||
		d.StorageOptions["aws_endpoint"] != "http://s3.example:9000" {
		t.Errorf("the dispatch is of %s version %d, contract %s, options' keys %v", d.DatasetURI, d.AdmittedDatasetVersion, d.SchemaContractJSON, len(d.StorageOptions))
	}
	if j := m.job(id); j.Snapshot.Source != job.SnapshotCaller {
		t.Errorf("the snapshot's source is %s, want caller", j.Snapshot.Source)
	}
	_, err := m.client.Submit(t.Context(), createRemote("b", "s3://bucket/t.lance", "IDX"))
	if p, ok := errors.AsType[*api.Problem](err); !ok || p.Code != refuse.CodeFenceHeld || p.Holder != id || strings.Contains(p.Error(), "bucket") {
		t.Errorf("the fence refuses with %v; want holder %d and no word of its locator", err, id)
	}
	if other := m.admit(createRemote("c", "s3://bucket/t.lance", "idx")); other == id {
		t.Error("another store shares the fence")
	}
	bad := createRemote("a", "s3://bucket/u", "i")
	bad.SchemaContract = `{"scv":1,"flds":[{"fid":0,"nn":"other","nt":"int64","nul":false}]}`
	m.refuse(bad, refuse.CodeInvalid)
	bad.SchemaContract = `{"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":true}]}`
	m.refuse(bad, refuse.CodeColumn)
	if n := len(m.list()); n != 2 {
		t.Errorf("there are %d jobs, want 2", n)
	}
}
