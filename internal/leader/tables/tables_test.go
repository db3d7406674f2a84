package tables_test

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

type state struct{ *jobtest.State }

func (s state) Read(show func(*job.Live)) { show(s.Live) }

func TestOpensWithTheCatalogsOptions(t *testing.T) {
	backend := s3mem.New()
	server := httptest.NewServer(gofakes3.New(backend, gofakes3.WithAutoBucket(true)).Server())
	defer server.Close()
	const name = "_versions/18446744073709551614.manifest"
	manifest, err := os.Open(filepath.Join("..", "..", "..", "testdata", "lance", "typed.lance", name))
	if err != nil {
		t.Fatal(err)
	}
	defer manifest.Close()
	info, err := manifest.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if err := backend.CreateBucket("lake"); err != nil {
		t.Fatal(err)
	}
	if _, err := backend.PutObject("lake", "db/typed.lance/"+name, map[string]string{}, manifest, info.Size(), nil); err != nil {
		t.Fatal(err)
	}

	s := state{jobtest.Formed()}
	if _, refusal := s.Apply(job.PutCatalog{Header: job.Header{At: 1, Actor: "ann"}, Catalog: catalog.Catalog{
		Name: "lake", Root: "s3://lake/db", Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
		Options: []catalog.Option{
			{Key: "allow_http", Value: "true"}, {Key: "aws_access_key_id", Value: "ann"},
			{Key: "aws_secret_access_key", Ref: "env:LAKE_SECRET"}, {Key: "endpoint", Value: server.URL},
		},
	}}); refusal != nil {
		t.Fatal(refusal)
	}
	reader := tables.New(s, dispatch.NewReferences())
	table := job.Target{Catalog: "lake", Locator: "s3://lake/db/typed.lance"}

	if _, err := reader.Open(t.Context(), table); lance.CodeOf(err) != lance.Unreadable || !strings.Contains(err.Error(), "LAKE_SECRET") {
		t.Errorf("without its secret: %v", err)
	}
	t.Setenv("LAKE_SECRET", "hunter2")
	if d, err := reader.Open(t.Context(), table); err != nil || d.Version != 1 || d.Rows != 256 {
		t.Errorf("got %+v, %v", d, err)
	}
	table.Locator = "s3://lake/db/tpyed.lance"
	if _, err := reader.Open(t.Context(), table); lance.CodeOf(err) != lance.DatasetMissing || !strings.Contains(err.Error(), "the nearest names are typed") {
		t.Errorf("with a wrong name: %v", err)
	}
	table.Catalog = "sea"
	if _, err := reader.Open(t.Context(), table); lance.CodeOf(err) != lance.Unreadable {
		t.Errorf("in a catalog that is not there: %v", err)
	}
}

// Names are told of a catalog's tables only: whoever gives another path learns nothing of its folder.
func TestAWrongNameInAFolder(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"items.lance", "items2.lance", "orders.lance", "users.lance", "notes"} {
		if err := os.MkdirAll(filepath.Join(root, name, "_versions"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	s := state{jobtest.Formed()}
	for name, at := range map[string]string{"local": root, "other": "/other"} {
		if _, refusal := s.Apply(job.PutCatalog{Header: job.Header{At: 1, Actor: "ann"}, Catalog: catalog.Catalog{
			Name: name, Root: "file://" + at, Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
		}}); refusal != nil {
			t.Fatal(refusal)
		}
	}
	for catalog, want := range map[string]string{"local": "; the nearest names are items, items2, orders", "other": "there is no such folder", "": "there is no such folder"} {
		_, err := tables.New(s, nil).Open(t.Context(), job.Target{Catalog: catalog, Locator: "file://" + root + "/itmes.lance"})
		if lance.CodeOf(err) != lance.DatasetMissing || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("in the catalog %q: %v", catalog, err)
		}
	}
}
