package admission_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// cluster is a replicated state of one member with an admission service in front.
type cluster struct {
	*jobtest.State
	t       *testing.T
	service *admission.Service
	members int
	reads   int    // datasets opened
	reading func() // called while a dataset is opened, when set
	fails   error  // answer of the journal, when set
	behind  func() // what this master has not applied yet, when set
	cloned  error  // answer of the guard of clones, when set
}

func (c *cluster) catchUp(context.Context) error {
	if c.behind != nil {
		c.behind()
		c.behind = nil
	}
	return nil
}

// reader opens tables in a way of its own.
type reader struct {
	*tables.Reader
	open tables.Opener
}

func (r reader) Open(ctx context.Context, t job.Target) (*lance.Dataset, error) {
	return r.open(ctx, t)
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{State: jobtest.Formed(), t: t, members: 1}
	datasets := tables.New(state{c.State}, dispatch.NewReferences())
	open := func(ctx context.Context, table job.Target) (*lance.Dataset, error) {
		c.reads++
		if c.reading != nil {
			c.reading()
		}
		return datasets.Open(ctx, table)
	}
	now := func() time.Time { return time.UnixMilli(5000).UTC() }
	c.service = admission.New(state{c.State}, c, reader{datasets, open}, c, now, func() int { return c.members }, c.catchUp)
	c.set("admission.enabled", "true")
	c.set("local_datasets.allowed", "true")
	c.catalog(catalog.Catalog{Name: "local", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
	c.catalog(catalog.Catalog{
		Name: "lake", Options: []catalog.Option{{Key: "endpoint", Value: "https://store.example.org"}},
		Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
	})
	return c
}

type state struct{ *jobtest.State }

func (s state) Read(f func(*job.Live))             { f(s.Live) }
func (s state) Job(id job.ID) (*job.Record, error) { return s.State.Job(id), nil }
func (s state) TableRecord(t job.TableKey) (*job.TableRecord, error) {
	return s.State.TableRecord(t), nil
}
func (s state) AppliedChanged() <-chan struct{} { return nil }
func (s state) Request(creator, id string) (job.ID, bool, error) {
	found, ok := s.State.Request(creator, id)
	return found, ok, nil
}

// Propose is the journal.
func (c *cluster) Propose(_ context.Context, command job.Command) (job.Answer, error) {
	if c.fails != nil {
		return job.Answer{}, c.fails
	}
	change, refusal := c.Apply(command)
	if refusal != nil {
		return job.Answer{}, refusal
	}
	return change.Answer, nil
}

func (c *cluster) must(command job.Command) {
	c.t.Helper()
	if _, refusal := c.Apply(command); refusal != nil {
		c.t.Fatal(refusal)
	}
}

func (c *cluster) set(name, value string) {
	c.t.Helper()
	c.must(job.ChangeSettings{Header: job.Header{At: 1, Actor: "test"}, Values: []settings.Value{{Name: name, Value: value}}})
}

func (c *cluster) catalog(k catalog.Catalog) {
	c.t.Helper()
	c.must(job.PutCatalog{Header: job.Header{At: 1, Actor: "test"}, Catalog: k})
}

func dataset(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "..", "testdata", "lance", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// ivf is a CREATE of an IVF_PQ index that typed.lance admits.
func ivf(t *testing.T) intake.Submission {
	t.Helper()
	return intake.Submission{
		Actor: "alice", Catalog: "local", Database: "db", Name: "things", Table: dataset(t, "typed.lance"),
		IndexName: "Demo_Vec", Mutation: mutation.Create, IndexType: "ivf_pq", Column: "VEC",
		Properties: map[string]string{"num_partitions": "2", "NUM_SUB_VECTORS": "4"},
	}
}

// remote is the same for a dataset that the master cannot read.
func remote(t *testing.T) intake.Submission {
	t.Helper()
	s := ivf(t)
	s.Catalog, s.Table = "lake", "s3://bucket/db/typed.lance/"
	s.DatasetVersion, s.SchemaContract = 7, vecContract
	return s
}

const vecContract = `{"scv":1,"flds":[{"fid":9,"nn":"vec","nt":"fixed_size_list","nul":false,"fsd":8,"vet":"float32","ven":true}]}`

func TestAdmitsAgainstARealDataset(t *testing.T) {
	c := newCluster(t)
	out, err := c.service.Submit(t.Context(), ivf(t))
	if err != nil || out.Kind != intake.SubmissionAdmitted {
		t.Fatal(out, err)
	}
	got := *c.Job(1)
	want := job.Record{
		ID: 1, Creator: "alice", CreatedAt: 5000, UpdatedAt: 5000,
		Target: job.Target{
			Catalog: "local", Store: "file", Database: "db", Table: "things", Provider: job.Provider,
			Locator: "file://" + dataset(t, "typed.lance"), IndexName: "Demo_Vec", IndexKey: "demo_vec",
		},
		Spec: job.Spec{
			Mutation: mutation.Create, IndexType: indextype.IVFPQ, Column: "vec",
			PropertiesJSON:   `{"index_type":"IVF_PQ","metric":"l2","num_bits":"8","num_partitions":"2","num_sub_vectors":"4"}`,
			MaxNumPartitions: 4096, MaxNumSubVectors: 256, ExecuteDeadline: times.Duration(24 * time.Hour), Options: job.Options{OldestReader: readers.Lance(8, 0)},
			MetricSource: indextype.MetricUnknown,
		},
		Snapshot: job.Snapshot{
			DatasetVersion: 1, Transaction: "87af1188-a5d0-4bb7-a170-ed45060c7ab6", SchemaContract: vecContract, Source: job.SnapshotManifest,
		},
		State: job.StatePending,
	}
	want.Spec.UUID = got.Spec.UUID
	if got.Target != want.Target || !reflect.DeepEqual(got.Spec, want.Spec) || got.Snapshot != want.Snapshot || got.Creator != want.Creator || got.CreatedAt != want.CreatedAt || got.State != want.State {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if owner, held := c.FenceOwner(want.Target.Fence()); !held || owner != 1 {
		t.Error("the fence is not held")
	}
}

// The stored spelling is what REPLACE and DROP send; REPLACE of a missing name
// sends the caller's.
func TestStoredSpelling(t *testing.T) {
	for _, tc := range []struct {
		mutation    mutation.Kind
		asked, sent string
	}{
		{mutation.Drop, "VEC_IVFPQ", "Vec_IvfPq"},
		{mutation.Replace, "vec_ivfpq", "Vec_IvfPq"},
		{mutation.Replace, "Brand_New", "Brand_New"},
	} {
		c := newCluster(t)
		s := ivf(t)
		s.Table, s.IndexName, s.Mutation = dataset(t, "indexed.lance"), tc.asked, tc.mutation
		if tc.mutation == mutation.Drop {
			s.IndexType, s.Column, s.Properties = "", "", nil
		}
		out, err := c.service.Submit(t.Context(), s)
		if err != nil {
			t.Errorf("%s %s: %v", tc.mutation, tc.asked, err)
			continue
		}
		if out.Job.Target.IndexName != tc.sent || out.Job.Target.IndexKey != strings.ToLower(tc.asked) {
			t.Errorf("%s %s: got %+v", tc.mutation, tc.asked, out.Job.Target)
		}
	}
}

func TestNothingToDo(t *testing.T) {
	on := func(name string, change func(*intake.Submission)) intake.Submission {
		s := ivf(t)
		s.Table = dataset(t, name)
		change(&s)
		return s
	}
	equal := func(s *intake.Submission) {
		s.IndexName, s.IfNotExists = "vec_ivfpq", true
		s.Properties = map[string]string{"metric": "L2", "num_partitions": "9", "num_sub_vectors": "2"}
	}
	for name, s := range map[string]intake.Submission{
		"an equal index": on("indexed.lance", equal),
		"an equal BTREE": on("indexed.lance", func(s *intake.Submission) {
			s.IndexName, s.IfNotExists, s.IndexType, s.Column, s.Properties = "ID_BTREE", true, "btree", "id", nil
		}),
		"no such index": on("typed.lance", func(s *intake.Submission) {
			s.Mutation, s.IfExists, s.IndexType, s.Column, s.Properties = mutation.Drop, true, "", "", nil
		}),
	} {
		c := newCluster(t)
		s.RequestID = "r1"
		out, err := c.service.Submit(t.Context(), s)
		if err != nil || out.Kind != intake.SubmissionNoop || out.Detail == "" || out.Job != nil {
			t.Errorf("%s: %+v, %v", name, out, err)
		}
		if len(c.Records) != 0 {
			t.Errorf("%s: a job was admitted", name)
		}
	}
}

func TestRefusalsLeaveNothingBehind(t *testing.T) {
	damaged := filepath.Join(t.TempDir(), "damaged.lance")
	if err := os.MkdirAll(filepath.Join(damaged, "_versions"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(damaged, "_versions", "1.manifest"), []byte("not a manifest at all"), 0o600); err != nil {
		t.Fatal(err)
	}
	typed := func(change func(*intake.Submission)) intake.Submission { s := ivf(t); change(&s); return s }
	column := func(kind, name string) intake.Submission {
		return typed(func(s *intake.Submission) {
			s.IndexType, s.Column = kind, name
			if kind != "ivf_pq" {
				s.Properties = nil
			}
		})
	}
	property := func(key, value string) intake.Submission {
		return typed(func(s *intake.Submission) { s.Properties[key] = value })
	}
	subVectors := func(n string) intake.Submission {
		return typed(func(s *intake.Submission) {
			s.Properties = map[string]string{"num_partitions": "2", "num_sub_vectors": n}
		})
	}
	named := func(name string) intake.Submission { return typed(func(s *intake.Submission) { s.IndexName = name }) }
	at := func(uri string) intake.Submission { return typed(func(s *intake.Submission) { s.Table = uri }) }
	far := func(change func(*intake.Submission)) intake.Submission { s := remote(t); change(&s); return s }
	contract := func(text string) intake.Submission {
		return far(func(s *intake.Submission) { s.SchemaContract = text })
	}

	for name, tc := range map[string]struct {
		s    intake.Submission
		code refuse.Code
		says string
	}{
		"reserved name": {named("__LANCE_frag_reuse"), refuse.CodeInvalid, "__lance_"},
		"DROP of no name": {typed(func(s *intake.Submission) {
			s.Mutation, s.IndexName, s.IndexType, s.Column, s.Properties = mutation.Drop, "", "", "", nil
		}), refuse.CodeInvalid, "index name is missing"},
		"NUL in name":             {named("a\x00b"), refuse.CodeInvalid, "control"},
		"long name":               {named(strings.Repeat("x", 65)), refuse.CodeInvalid, "64"},
		"invalid UTF-8":           {named("a\xffb"), refuse.CodeInvalid, "UTF-8"},
		"3 sub-vectors":           {subVectors("3"), refuse.CodeColumn, "does not divide dimension 8"},
		"96 sub-vectors":          {subVectors("96"), refuse.CodeColumn, "does not divide dimension 8"},
		"257 sub-vectors":         {subVectors("257"), refuse.CodeInvalid, "num_sub_vectors"},
		"unknown property":        {property("nprobes", "1"), refuse.CodeInvalid, "nprobes"},
		"property twice":          {property("Num_Partitions", "2"), refuse.CodeInvalid, "more than once"},
		"properties of BTREE":     {typed(func(s *intake.Submission) { s.IndexType, s.Column = "btree", "id" }), refuse.CodeInvalid, "its properties are zone_size"},
		"unknown type":            {column("hnsw", "vec"), refuse.CodeInvalid, "IVF_PQ"},
		"userinfo":                {at("s3://user:hunter2@b/x"), refuse.CodeInvalid, ""},
		"query":                   {at("s3://b/x?version=1"), refuse.CodeInvalid, "query"},
		"dot segments":            {at("s3://b/x/../y"), refuse.CodeInvalid, ".."},
		"relative path":           {at("data/x.lance"), refuse.CodeNotFound, "begin it with /"},
		"missing column":          {column("btree", "nothing"), refuse.CodeColumn, "nothing"},
		"nested column, bare":     {column("btree", "userId"), refuse.CodeColumn, "meta.source"},
		"nested column, nullable": {column("btree", "meta.tag"), refuse.CodeColumn, "admission.nullable_columns=allow"},
		"nested column, missing":  {column("btree", "meta.nope"), refuse.CodeColumn, "userId"},
		"no column":               {column("btree", ""), refuse.CodeInvalid, "column is missing"},
		"full text":               {column("fts", "title"), refuse.CodeInvalid, "only workers build INVERTED"},
		"nullable column":         {column("btree", "note"), refuse.CodeColumn, "admission.nullable_columns=allow"},
		"IVF_PQ on text":          {column("ivf_pq", "note"), refuse.CodeColumn, ""},
		"IVF_PQ on int":           {column("ivf_pq", "id"), refuse.CodeColumn, "int64"},
		"IVF_PQ on struct":        {column("ivf_pq", "meta"), refuse.CodeColumn, ""},
		"BTREE on bool":           {column("btree", "flag"), refuse.CodeColumn, "bool"},
		"BTREE on vector":         {column("btree", "vec"), refuse.CodeColumn, "fixed_size_list"},
		"BITMAP on double":        {column("bitmap", "score"), refuse.CodeColumn, "float64"},
		"BITMAP on timestamp":     {column("bitmap", "ts"), refuse.CodeColumn, "timestamp"},
		"BITMAP on decimal":       {column("bitmap", "price"), refuse.CodeColumn, "decimal"},
		"BITMAP on vector":        {column("bitmap", "vec"), refuse.CodeColumn, "fixed_size_list"},
		"missing dataset":         {at("/nowhere/x.lance"), refuse.CodeDatasetMissing, "/nowhere/x.lance"},
		"damaged dataset":         {at(damaged), refuse.CodeDatasetDamaged, "1.manifest"},
		"unknown catalog":         {typed(func(s *intake.Submission) { s.Catalog = "nope" }), refuse.CodeNotFound, "catalog"},
		"no table":                {at(""), refuse.CodeInvalid, "table"},
		"control in name":         {typed(func(s *intake.Submission) { s.Name = "a\nb" }), refuse.CodeInvalid, "control"},
		"invalid database":        {typed(func(s *intake.Submission) { s.Database = "a\xff" }), refuse.CodeInvalid, "UTF-8"},
		"no catalog":              {typed(func(s *intake.Submission) { s.Catalog = "" }), refuse.CodeNotFound, "admission.any_address=true"},
		"3 rows": {typed(func(s *intake.Submission) {
			s.Table, s.Column, s.Properties = dataset(t, "v1names.lance"), "vec", nil
		}), refuse.CodeColumn, "the table has 3 rows, and IVF_PQ needs at least 256"},
		"negative deadline":        {typed(func(s *intake.Submission) { s.ExecuteDeadline = -1 }), refuse.CodeInvalid, "negative"},
		"long deadline":            {typed(func(s *intake.Submission) { s.ExecuteDeadline = times.Duration(24*time.Hour + time.Millisecond) }), refuse.CodeInvalid, "dispatch.max_execute_deadline"},
		"if_exists on CREATE":      {typed(func(s *intake.Submission) { s.IfExists = true }), refuse.CodeInvalid, "DROP only"},
		"if_not_exists on REPLACE": {typed(func(s *intake.Submission) { s.IfNotExists, s.Mutation = true, mutation.Replace }), refuse.CodeInvalid, "CREATE only"},
		"type on DROP":             {typed(func(s *intake.Submission) { s.Mutation = mutation.Drop }), refuse.CodeInvalid, "DROP takes no"},
		"unknown mutation":         {typed(func(s *intake.Submission) { s.Mutation = 99 }), refuse.CodeInvalid, "CREATE, REPLACE, DROP"},
		"existing name": {typed(func(s *intake.Submission) {
			s.Table, s.IndexName = dataset(t, "indexed.lance"), "VEC_IVFPQ"
		}), refuse.CodeIndexExists, "Vec_IvfPq"},
		"existing name, another definition": {typed(func(s *intake.Submission) {
			s.Table, s.IndexName, s.IfNotExists = dataset(t, "indexed.lance"), "vec_ivfpq", true
		}), refuse.CodeIndexExists, "num_sub_vectors is 2, not 4"},
		"existing name, another column": {typed(func(s *intake.Submission) {
			s.Table, s.IndexName, s.IfNotExists = dataset(t, "indexed.lance"), "id_btree", true
		}), refuse.CodeIndexExists, "BTREE, not IVF_PQ"},
		"case twins": {typed(func(s *intake.Submission) {
			s.Table, s.IndexName, s.Mutation = dataset(t, "casetwins.lance"), "TWIN_IDX", mutation.Drop
			s.IndexType, s.Column, s.Properties = "", "", nil
		}), refuse.CodeIndexExists, "Twin_Idx"},
		"DROP of a missing name": {typed(func(s *intake.Submission) {
			s.Mutation, s.IndexType, s.Column, s.Properties = mutation.Drop, "", "", nil
		}), refuse.CodeIndexMissing, "if-exists"},
		"snapshot for a readable dataset": {typed(func(s *intake.Submission) {
			s.DatasetVersion, s.SchemaContract = 1, vecContract
		}), refuse.CodeInvalid, "reads file: tables itself"},
		"no snapshot":             {far(func(s *intake.Submission) { s.Table, s.DatasetVersion, s.SchemaContract = "az://bucket/t", 0, "" }), refuse.CodeDatasetUnreadable, "--dataset-version"},
		"no partitions":           {far(func(s *intake.Submission) { s.Properties = nil }), refuse.CodeInvalid, "num_partitions is missing"},
		"version 0":               {far(func(s *intake.Submission) { s.DatasetVersion = 0 }), refuse.CodeInvalid, "begin at 1"},
		"no contract":             {contract(""), refuse.CodeInvalid, "need one"},
		"contract is no JSON":     {contract("{"), refuse.CodeInvalid, "schema contract"},
		"contract with more":      {contract(vecContract + "{}"), refuse.CodeInvalid, "follows"},
		"contract, unknown key":   {contract(strings.Replace(vecContract, `"scv":1`, `"scv":1,"x":1`, 1)), refuse.CodeInvalid, "x"},
		"contract, version 2":     {contract(strings.Replace(vecContract, `"scv":1`, `"scv":2`, 1)), refuse.CodeInvalid, "scv"},
		"contract, other column":  {contract(strings.Replace(vecContract, `"vec"`, `"other"`, 1)), refuse.CodeInvalid, "other"},
		"contract, nullable":      {contract(strings.Replace(vecContract, `"nul":false`, `"nul":true`, 1)), refuse.CodeColumn, "nullable"},
		"contract, ven false":     {contract(strings.Replace(vecContract, `"ven":true`, `"ven":false`, 1)), refuse.CodeInvalid, "ven"},
		"contract, no dimension":  {contract(strings.Replace(vecContract, `"fsd":8,`, ``, 1)), refuse.CodeInvalid, "fsd"},
		"contract, double vector": {contract(strings.Replace(vecContract, `float32`, `float64`, 1)), refuse.CodeColumn, "float64"},
		"contract on DROP": {far(func(s *intake.Submission) {
			s.Mutation, s.IndexType, s.Column, s.Properties = mutation.Drop, "", "", nil
		}), refuse.CodeInvalid, "takes no schema contract"},
		"contract, type in other words": {far(func(s *intake.Submission) {
			s.IndexType, s.Properties = "bitmap", nil
			s.SchemaContract = `{"scv":1,"flds":[{"fid":1,"nn":"vec","nt":"string","nul":false}]}`
		}), refuse.CodeInvalid, "write utf8"},
		"stored name on CREATE": {far(func(s *intake.Submission) { s.StoredIndexName = "demo_vec" }), refuse.CodeInvalid, "CREATE takes no"},
		"stored name of another": {far(func(s *intake.Submission) {
			s.Mutation, s.StoredIndexName = mutation.Replace, "other"
		}), refuse.CodeInvalid, "another name"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.must(job.AddBackend{Header: job.Header{At: 1, Actor: "test"}, Address: job.Address{Host: "doris", BePort: 9060, HeartbeatPort: 9050}})
			before := c.Position
			tc.s.RequestID = "r1"
			_, err := c.service.Submit(t.Context(), tc.s)
			refusal, ok := refuse.As(err)
			if !ok || refusal.Code != tc.code {
				t.Fatalf("got %v, want a refusal with code %v", err, tc.code)
			}
			if !strings.Contains(refusal.Error(), tc.says) || strings.Contains(refusal.Error(), "hunter2") {
				t.Errorf("%q does not say %q", refusal.Error(), tc.says)
			}
			if refusal.Next == "" {
				t.Errorf("%q does not say what to do next", refusal.Error())
			}
			if c.Position != before || len(c.Records) != 0 {
				t.Error("the refusal left a trace in the journal")
			}
		})
	}
}

func TestCallerSuppliesWhatTheMasterCannotRead(t *testing.T) {
	c := newCluster(t)
	s := remote(t)
	s.SchemaContract = " " + strings.ReplaceAll(vecContract, ":", ": ") + "\n"
	out, err := c.service.Submit(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	if got := out.Job.Snapshot; got != (job.Snapshot{DatasetVersion: 7, SchemaContract: vecContract, Source: job.SnapshotCaller}) {
		t.Errorf("got %+v", got)
	}
	if got := out.Job.Target; got.Store != "https://store.example.org" || got.Locator != "s3://bucket/db/typed.lance" {
		t.Errorf("got %+v", got)
	}
	if c.reads != 0 {
		t.Error("the master read a dataset it cannot read")
	}
}

// The default name of an index, and so its lock, follows from the column.
func TestSpellingsOfAColumnAreOneJob(t *testing.T) {
	const contract = `{"scv":1,"flds":[{"fid":3,"nn":"%s","nt":"utf8","nul":false}]}`
	spellings := []string{"meta.source", "`meta`.`source`", "meta.`Source`", "`META`.source"}
	for _, first := range spellings {
		c := newCluster(t)
		submit := func(column, named string) (intake.SubmissionOutcome, error) {
			s := remote(t)
			s.IndexName, s.IndexType, s.Properties = "", "btree", nil
			s.Column, s.SchemaContract = column, fmt.Sprintf(contract, strings.ToLower(named))
			return c.service.Submit(t.Context(), s)
		}
		out, err := submit(first, first)
		if err != nil {
			t.Fatal(err)
		}
		if j := out.Job; j.Snapshot.SchemaContract != fmt.Sprintf(contract, "meta.source") || !strings.EqualFold(j.Spec.Column, "meta.source") {
			t.Errorf("%s is sent as %s with %s", first, j.Spec.Column, j.Snapshot.SchemaContract)
		}
		for _, second := range spellings {
			for _, named := range spellings {
				if _, err := submit(second, named); !refuse.Is(err, refuse.CodeFenceHeld) {
					t.Errorf("%s with the contract of %s, after %s: %v", second, named, first, err)
				}
			}
		}
	}
}

func TestNullableColumnsWhereAllowed(t *testing.T) {
	c := newCluster(t)
	c.set("admission.nullable_columns", "allow")
	s := ivf(t)
	s.IndexType, s.Column, s.Properties = "btree", "note", nil
	out, err := c.service.Submit(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	if want := `{"scv":1,"flds":[{"fid":11,"nn":"note","nt":"utf8","nul":true}]}`; out.Job.Snapshot.SchemaContract != want {
		t.Errorf("got %s, want %s", out.Job.Snapshot.SchemaContract, want)
	}
}

func TestTheGateIsCheckedBeforeTheDatasetIsRead(t *testing.T) {
	c := newCluster(t)
	c.set("admission.enabled", "false")
	_, err := c.service.Submit(t.Context(), ivf(t))
	if !refuse.Is(err, refuse.CodeGateClosed) || !strings.Contains(err.Error(), "admission.enabled=true") || c.reads != 0 {
		t.Errorf("got %v after %d reads", err, c.reads)
	}
}

func TestHeldNamesAndQuotas(t *testing.T) {
	c := newCluster(t)
	if _, err := c.service.Submit(t.Context(), ivf(t)); err != nil {
		t.Fatal(err)
	}
	s := ivf(t)
	s.IndexName = "DEMO_VEC"
	_, err := c.service.Submit(t.Context(), s)
	if r, ok := refuse.As(err); !ok || r.Code != refuse.CodeFenceHeld || r.Holder != 1 {
		t.Errorf("another spelling of a held name: %v", err)
	}
	c.set("admission.max_unresolved_per_table", "1")
	s.IndexName = "other"
	if _, err := c.service.Submit(t.Context(), s); !refuse.Is(err, refuse.CodeQuotaTable) {
		t.Errorf("the second job of a table: %v", err)
	}
	if len(c.Records) != 1 {
		t.Errorf("%d jobs", len(c.Records))
	}
}

// A dry run checks the request and the dataset like a submission, and says as
// advice what the cluster's state would refuse now.
func TestDryRun(t *testing.T) {
	c := newCluster(t)
	s := ivf(t)
	s.DryRun = true
	out, err := c.service.Submit(t.Context(), s)
	if err != nil || out.Kind != intake.SubmissionDryRun || len(out.Advice) != 0 || out.Job.ID != 0 || out.Job.Spec.Column != "vec" {
		t.Fatalf("%+v, %v", out, err)
	}
	c.must(job.Admit{
		Header: job.Header{At: 1, Actor: "x"}, Target: out.Job.Target, Spec: out.Job.Spec, Snapshot: out.Job.Snapshot,
	})
	c.set("admission.max_unresolved_global", "1")
	c.set("admission.enabled", "false")
	before := c.Position
	if out, err = c.service.Submit(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	var codes []refuse.Code
	for _, a := range out.Advice {
		codes = append(codes, a.Code)
	}
	if len(codes) != 3 || codes[0] != refuse.CodeFenceHeld || codes[1] != refuse.CodeQuotaGlobal || codes[2] != refuse.CodeGateClosed {
		t.Errorf("advice %v", out.Advice)
	}
	if c.Position != before || len(c.Records) != 1 {
		t.Error("a dry run left a trace")
	}
	s.Column = "nothing"
	if _, err := c.service.Submit(t.Context(), s); !refuse.Is(err, refuse.CodeColumn) {
		t.Errorf("a wrong column: %v", err)
	}
}

func TestLocalDatasets(t *testing.T) {
	for name, change := range map[string]func(*cluster){
		"not allowed":     func(c *cluster) { c.set("local_datasets.allowed", "false") },
		"several members": func(c *cluster) { c.members = 3 },
	} {
		c := newCluster(t)
		change(c)
		if _, err := c.service.Submit(t.Context(), ivf(t)); !refuse.Is(err, refuse.CodeLocalDataset) || c.reads != 0 {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := c.service.Submit(t.Context(), remote(t)); err != nil {
			t.Errorf("%s: a remote dataset: %v", name, err)
		}
	}
	c := newCluster(t)
	c.backend("10.0.0.1")
	if _, err := c.service.Submit(t.Context(), ivf(t)); err != nil {
		t.Errorf("one backend: %v", err)
	}
}

func (c *cluster) backend(host string) {
	c.t.Helper()
	c.must(job.AddBackend{Header: job.Header{At: 1, Actor: "test"}, Address: job.Address{Host: host, BePort: 9060, HeartbeatPort: 9050}})
}

// What the journal says is passed on as it is: a lost answer must stay ambiguous.
func TestTheJournalsErrorsPass(t *testing.T) {
	c := newCluster(t)
	for _, want := range []error{job.ErrNotAppended, errors.New("leadership lost"), &refuse.Refusal{Code: refuse.CodeQuotaGlobal}} {
		c.fails = want
		if _, err := c.service.Submit(t.Context(), ivf(t)); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestTheCallersContextIsHonoured(t *testing.T) {
	c := newCluster(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.service.Submit(ctx, ivf(t)); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
