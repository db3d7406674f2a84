package inspect

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
)

const visited = "s3://lake/t"

// putVersion writes one with a column, and a data file that it does not write.
func putVersion(s *s3test.Server, version uint64, column string) {
	file := lancetest.Msg{}.Text(1, fmt.Sprint(version, ".lance"))
	m := lancetest.Msg{}.Raw(1, lancetest.Column(0, column, "int64")).Raw(2, lancetest.Msg{}.Raw(2, file).Num(4, 1)).Num(3, version)
	s.Put("t/_versions/"+lancetest.V2Name(version), lancetest.File(m, nil))
}

func cachingReader() *Reader { return &Reader{Whole: true, FS: tablefs.FS{Cache: new(tablefs.Cache)}} }

// visit reads all that a plan needs, and returns the table's column and the number of requests.
func visit(t *testing.T, r *Reader, s *s3test.Server) (column string, requests int64) {
	t.Helper()
	before := s.Requests.Load()
	ctx := tablefs.WithOneListing(t.Context(), visited)
	d, err := r.Open(ctx, visited, s.Options())
	if err != nil {
		t.Fatal(err)
	}
	if loss, err := r.Missing(ctx, visited, s.Options()); err != nil || loss.Files > 0 {
		t.Fatalf("got %+v, %v", loss, err)
	}
	if h, err := r.History(ctx, visited, s.Options(), History{}); err != nil || h.Version != d.Version {
		t.Fatalf("got %+v, %v", h, err)
	}
	if _, err := r.Marks(ctx, visited, s.Options()); err != nil {
		t.Fatal(err)
	}
	return d.Fields[0].Name, s.Requests.Load() - before
}

func TestAVisitListsOnceAndReadsEachManifestOnce(t *testing.T) {
	const versions = 20
	s := s3test.NewServer(t)
	r := cachingReader()
	s.Put(fmt.Sprintf("t/data/%d.lance", versions), []byte("rows"))
	for _, column := range []string{"old", "new"} { // the table is created again, with files of the same names and sizes
		for version := range uint64(versions) {
			putVersion(s, version+1, column)
		}
		for _, want := range []int64{1 + versions, 1} {
			if got, requests := visit(t, r, s); got != column || requests != want {
				t.Errorf("got column %s in %d requests, want %s in %d", got, requests, column, want)
			}
		}
	}

	for i := range 300 {
		s.Put(fmt.Sprintf("t/_transactions/%d.txn", i), nil)
	}
	if _, requests := visit(t, r, s); requests != 7 {
		t.Errorf("a large table took %d listings, want one in vain and six of its folders", requests)
	}
}

func TestTheCacheServesOnlyTheSameKey(t *testing.T) {
	s := s3test.NewServer(t)
	r := cachingReader()
	putVersion(s, 1, "id")
	if _, err := r.Open(t.Context(), visited, s.Options()); err != nil {
		t.Fatal(err)
	}
	s.Front = func(w http.ResponseWriter, r *http.Request) bool {
		read := !r.URL.Query().Has("prefix")
		if read {
			w.WriteHeader(http.StatusForbidden)
		}
		return read
	}
	other := s.Options()
	other["aws_access_key_id"] = "one who may only list"
	if _, err := r.Open(t.Context(), visited, other); !lance.AccessDenied(err) {
		t.Errorf("got %v, want a denial", err)
	}
}

// A store lists one folder after the other, so a listing can have a manifest without the files that were written before it.
func TestASharedListingProvesNoLoss(t *testing.T) {
	s := s3test.NewServer(t)
	r := cachingReader()
	putVersion(s, 1, "id")
	ctx := tablefs.WithOneListing(t.Context(), visited)
	lost := func(ctx context.Context) int {
		loss, err := r.Missing(ctx, visited, s.Options())
		if err != nil {
			t.Fatal(err)
		}
		return loss.Files
	}
	if n := lost(tablefs.WithOneListing(t.Context(), visited)); n != 1 {
		t.Errorf("%d files are missing, want 1", n)
	}
	if _, err := r.Open(ctx, visited, s.Options()); err != nil {
		t.Fatal(err)
	}
	s.Put("t/data/1.lance", []byte("rows"))
	if n := lost(ctx); n != 0 {
		t.Errorf("%d files are missing, want none", n)
	}
}
