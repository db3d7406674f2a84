package discover

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

// Registries are read as pylance reads them, in a folder and in a bucket. One that cannot be read is named.
func TestRegistries(t *testing.T) {
	folder, s := t.TempDir(), s3test.NewServer(t)
	var want map[string]map[string]string
	if err := json.Unmarshal(pylance.Run(t, "testdata/registries.py", folder), &want); err != nil || len(want) != 3 {
		t.Fatal(want, err)
	}
	s.PutFolder(folder)
	trusting := Effort{Trust: func(string) bool { return true }}
	for version, rows := range want {
		for _, root := range []string{"file://" + folder + "/" + version, "s3://lake/" + version} {
			found, err := NewFinder(new(inspect.Reader)).List(t.Context(), root, root+"/shop", s.Options(), trusting)
			got := map[string]string{}
			for _, table := range found {
				name := strings.TrimSuffix(strings.TrimPrefix(table.Alias, root+"/shop/"), lance.Suffix)
				got["shop$"+uri.UnescapePath(name)] = uri.UnescapePath(strings.TrimPrefix(table.Locator, root+"/"))
			}
			if err != nil || !maps.Equal(got, rows) {
				t.Errorf("%s has %v, and for pylance %v: %v", root, got, rows, err)
			}
		}
	}

	root := "file://" + folder + "/2.2"
	files, _ := filepath.Glob(folder + "/2.2/__manifest/data/*")
	for _, path := range append(files, folder+"/2.2/0123abcd_shop$t0/_versions/1.manifest", folder+"/2.2/plain.lance/_versions/1.manifest") {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil || os.WriteFile(path, lancetest.File(lancetest.OneColumn(), nil), 0o644) != nil {
			t.Fatal(path, err)
		}
	}
	found, err := NewFinder(new(inspect.Reader)).List(t.Context(), root, root, nil, Thorough())
	if lance.CodeOf(err) != lance.Unsupported || len(found) != 2 || !strings.Contains(found[0].Aside.Line(), "its namespace cannot be read") || found[1].Aside.Code != "" || found[1].Doubt == "" {
		t.Errorf("beside a damaged registry there are %+v: %v", found, err)
	}
	_, err = NewFinder(new(inspect.Reader)).Resolve(t.Context(), root, root+"/shop/t0.lance", nil)
	lancetest.WantCode(t, err, lance.Unsupported, "__manifest", "column object_id")
	if table, err := NewFinder(new(inspect.Reader)).Resolve(t.Context(), root, root+"/plain.lance", nil); err != nil || table.Locator != found[1].Locator || table.Doubt == "" {
		t.Errorf("a plain table beside it is %+v: %v", table, err)
	}
}
