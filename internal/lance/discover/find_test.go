package discover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
)

// find returns what is found below a locator, or the code of its error.
func find(t *testing.T, locator string, options map[string]string, sizes bool) (map[string]string, error) {
	t.Helper()
	var mu sync.Mutex
	all := map[string]string{}
	err := NewFinder(&inspect.Reader{Whole: true}).Find(t.Context(), locator, options, sizes, func(f Found) {
		mu.Lock()
		defer mu.Unlock()
		name := strings.TrimPrefix(f.Locator, locator)
		if _, twice := all[name]; twice {
			t.Errorf("%s was found twice", f.Locator)
		}
		if f.Aside.Code != "" {
			all[name] = f.Aside.Line()
			return
		}
		if f.Err != nil {
			all[name] = string(lance.CodeOf(f.Err))
			return
		}
		all[name] = fmt.Sprintf("%d, %d bytes", f.Dataset.Version, f.Stored)
	})
	return all, err
}

// The same tree in a folder and in a bucket.
func TestFind(t *testing.T) {
	s := s3test.NewServer(t)
	root := t.TempDir()
	manifest := lancetest.File(lancetest.OneColumn(), nil)
	tree := map[string][]byte{
		"a.lance/_versions/1.manifest":              manifest,
		"a.lance/data/part.lance":                   make([]byte, 1000),
		"a.lance/_blobs/managed.blob":               make([]byte, 1000),
		"a.lance/data/part/large.blob":              make([]byte, 1000),
		"a.lance/tree/branch/_versions/1.manifest":  manifest,
		"deep/er/plain/_versions/1.manifest":        manifest,
		"a.lance/inner.lance/_versions/x":           nil, // nobody looks into a table
		"deep/broken.lance/_versions/1.manifest":    []byte("no manifest"),
		"deep/hollow.lance/data/x":                  nil,
		"file.lance":                                nil,
		"deep/notes/read.me":                        nil,
		"tree.lance/_versions/1.manifest":           lancetest.File(lancetest.OneColumn().Num(9, 1<<lance.FragmentTree), nil),
		"%41 b;'c.lance/_versions/1.manifest":       manifest,
		"deep/.hidden/x.lance/_versions/1.manifest": manifest,
	}
	for name, data := range tree {
		s.Put("lake/"+name, data)
		path := filepath.Join(root, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	size := fmt.Sprintf("1, %d bytes", len(manifest))
	want := map[string]string{
		"/a.lance": fmt.Sprintf("1, %d bytes", len(manifest)+2000), "/deep/er/plain": size, "/%2541 b;'c.lance": size, "/deep/.hidden/x.lance": size,
		"/deep/broken.lance": string(lance.ManifestDamaged), "/deep/hollow.lance": string(lance.DatasetMissing), "/tree.lance": string(lance.TooNew),
	}
	for _, locator := range []string{"s3://lake/lake", "file://" + root} {
		if got, err := find(t, locator, s.Options(), true); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\ngot  %v\nwant %v", locator, err, got, want)
		}
		reader := new(inspect.Reader)
		if got, err := NewFinder(reader).List(t.Context(), locator, locator, s.Options(), Thorough()); err != nil || len(got) != len(want) {
			t.Errorf("listed below %s: %v, %v", locator, got, err)
		}
		for version, want := range map[int64]bool{1: true, 2: false} {
			if got, err := reader.Written(t.Context(), locator+"/a.lance", s.Options(), version, lance.V1); err != nil || got.IsZero() == want {
				t.Errorf("%s/a.lance has version %d: %v, %v", locator, version, got, err)
			}
		}
		if got, err := find(t, locator+"/a.lance", s.Options(), false); err != nil || !reflect.DeepEqual(got, map[string]string{"": "1, 0 bytes"}) {
			t.Errorf("a table itself: %v, %v", got, err)
		}
		if got, err := find(t, locator+"/deep/er/plain", s.Options(), false); err != nil || !reflect.DeepEqual(got, map[string]string{"": "1, 0 bytes"}) {
			t.Errorf("a table without the suffix: %v, %v", got, err)
		}
	}
	if got, err := find(t, "s3://lake", s.Options(), false); err != nil || len(got) != len(want) {
		t.Errorf("a whole bucket: %v, %v", got, err)
	}
	if err := os.Symlink(root+"/a.lance", root+"/deep/linked.lance"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(root, root+"/deep/loop"); err != nil {
		t.Fatal(err)
	}
	want["/deep/linked.lance"], want["/deep/loop"] = want["/a.lance"], linkedFolder.Line()
	if got, err := find(t, "file://"+root, nil, true); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("with links: %v, %v", got, err)
	}
	for locator, code := range map[string]lance.Code{"file://" + root + "/none": lance.DatasetMissing, "s3://sea/x": lance.DatasetMissing} {
		if got, err := find(t, locator, s.Options(), false); err != nil || got[""] != string(code) {
			t.Errorf("%s: %v, %v", locator, got, err)
		}
	}
	if _, err := find(t, "hdfs://lake", nil, false); lance.CodeOf(err) != lance.NotLocal {
		t.Errorf("another store: %v", err)
	}
}

// A folder with more tables than a page lists.
func TestFindPages(t *testing.T) {
	s := s3test.NewServer(t)
	manifest := lancetest.File(lancetest.OneColumn(), nil)
	const tables = 1100
	for i := range tables {
		s.Put(fmt.Sprintf("t%d.lance/_versions/%s", i, lancetest.V2Name(1)), manifest)
	}
	got, err := find(t, "s3://lake", s.Options(), false)
	if requests := s.Requests.Load(); err != nil || len(got) != tables || requests != 3+2*tables { // one is for a namespace
		t.Errorf("%d tables in %d requests, %v", len(got), requests, err)
	}
}

func TestFindIsCancelled(t *testing.T) {
	s := s3test.NewServer(t)
	s.Put("a.lance/_versions/1.manifest", nil)
	ctx, cancel := context.WithCancel(t.Context())
	s.Front = func(_ http.ResponseWriter, r *http.Request) bool {
		cancel()
		<-r.Context().Done()
		return true
	}
	err := NewFinder(new(inspect.Reader)).Find(ctx, "s3://lake", s.Options(), false, func(f Found) { t.Errorf("found %+v", f) })
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
