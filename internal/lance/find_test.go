package lance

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
)

// find returns what is found below a locator, or the code of its error.
func find(t *testing.T, locator string, options map[string]string, sizes bool) (map[string]string, error) {
	t.Helper()
	var mu sync.Mutex
	all := map[string]string{}
	err := (&Reader{Whole: true}).Find(t.Context(), locator, options, sizes, func(f Found) {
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
			all[name] = string(CodeOf(f.Err))
			return
		}
		all[name] = fmt.Sprintf("%d, %d bytes", f.Dataset.Version, f.Stored)
	})
	return all, err
}

// The same tree in a folder and in a bucket.
func TestFind(t *testing.T) {
	s := newStore(t)
	root := t.TempDir()
	manifest := file(one(), nil)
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
		"tree.lance/_versions/1.manifest":           file(one().num(9, 1<<fragmentTree), nil),
		"%41 b;'c.lance/_versions/1.manifest":       manifest,
		"deep/.hidden/x.lance/_versions/1.manifest": manifest,
	}
	for name, data := range tree {
		s.put("lake/"+name, data)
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
		"/deep/broken.lance": string(ManifestDamaged), "/deep/hollow.lance": string(DatasetMissing), "/tree.lance": string(TooNew),
	}
	for _, locator := range []string{"s3://lake/lake", "file://" + root} {
		if got, err := find(t, locator, s.options(), true); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\ngot  %v\nwant %v", locator, err, got, want)
		}
		reader := new(Reader)
		if got, err := reader.List(t.Context(), locator, locator, s.options(), Thorough()); err != nil || len(got) != len(want) {
			t.Errorf("listed below %s: %v, %v", locator, got, err)
		}
		for version, want := range map[int64]bool{1: true, 2: false} {
			if got, err := reader.Written(t.Context(), locator+"/a.lance", s.options(), version, V1); err != nil || got.IsZero() == want {
				t.Errorf("%s/a.lance has version %d: %v, %v", locator, version, got, err)
			}
		}
		if got, err := find(t, locator+"/a.lance", s.options(), false); err != nil || !reflect.DeepEqual(got, map[string]string{"": "1, 0 bytes"}) {
			t.Errorf("a table itself: %v, %v", got, err)
		}
		if got, err := find(t, locator+"/deep/er/plain", s.options(), false); err != nil || !reflect.DeepEqual(got, map[string]string{"": "1, 0 bytes"}) {
			t.Errorf("a table without the suffix: %v, %v", got, err)
		}
	}
	if got, err := find(t, "s3://lake", s.options(), false); err != nil || len(got) != len(want) {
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
	for locator, code := range map[string]Code{"file://" + root + "/none": DatasetMissing, "s3://sea/x": DatasetMissing} {
		if got, err := find(t, locator, s.options(), false); err != nil || got[""] != string(code) {
			t.Errorf("%s: %v, %v", locator, got, err)
		}
	}
	if _, err := find(t, "hdfs://lake", nil, false); CodeOf(err) != NotLocal {
		t.Errorf("another store: %v", err)
	}
}

// A folder with more tables than a page lists.
func TestFindPages(t *testing.T) {
	s := newStore(t)
	manifest := file(one(), nil)
	const tables = 1100
	for i := range tables {
		s.put(fmt.Sprintf("t%d.lance/_versions/%s", i, v2Name(1)), manifest)
	}
	got, err := find(t, "s3://lake", s.options(), false)
	if requests := s.requests.Load(); err != nil || len(got) != tables || requests != 3+2*tables { // one is for a namespace
		t.Errorf("%d tables in %d requests, %v", len(got), requests, err)
	}
}

func TestFindIsCancelled(t *testing.T) {
	s := newStore(t)
	s.put("a.lance/_versions/1.manifest", nil)
	ctx, cancel := context.WithCancel(t.Context())
	s.front = func(_ http.ResponseWriter, r *http.Request) bool {
		cancel()
		<-r.Context().Done()
		return true
	}
	err := new(Reader).Find(ctx, "s3://lake", s.options(), false, func(f Found) { t.Errorf("found %+v", f) })
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestManifestNames(t *testing.T) {
	for _, scheme := range []NamingScheme{V1, V2} {
		for _, version := range []int64{1, 2, 1 << 40} {
			if m, ok, err := parseManifestName(scheme.manifest(version)); !ok || err != nil || m.version != version || m.scheme != scheme {
				t.Errorf("%v version %d has the name %s, which reads %+v", scheme, version, scheme.manifest(version), m)
			}
		}
	}
}
