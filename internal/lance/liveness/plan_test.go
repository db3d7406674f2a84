package liveness

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

// store is a local folder that is read as one in an object store is, and that can hide files.
type store struct {
	tablefs.Dir
	unlisted func(path string) bool
	lost     string // the files in this folder are listed, but not found
}

func (s *store) Walk(ctx context.Context, sub string, visit func(tablefs.Entry) bool) error {
	return s.Dir.Walk(ctx, sub, func(f tablefs.Entry) bool { return s.unlisted != nil && s.unlisted(f.Path) || visit(f) })
}

func (s *store) OpenFile(ctx context.Context, f tablefs.Entry) (lance.Object, error) {
	if s.lost != "" && strings.HasPrefix(f.Path, s.lost) {
		return nil, fs.ErrNotExist
	}
	return s.Dir.OpenFile(ctx, f)
}

// overwritten returns a table each of whose versions has files of its own. The first has a tag.
func overwritten(t *testing.T, versions string) tablefs.Dir {
	t.Helper()
	table := filepath.Join(t.TempDir(), "items.lance")
	pylance.Run(t, "-c", `
import lance, pyarrow as pa, sys
for number in range(int(sys.argv[2])): ds = lance.write_dataset(pa.table({"id": [number]}), sys.argv[1], mode="overwrite")
ds.tags.create("first", 1)`, table, versions)
	return tablefs.Dir(table)
}

func manifestOf(version int64) string { return lance.VersionsDir + "/" + lance.V2.Manifest(version) }

func TestAPlanTrustsNoSingleListing(t *testing.T) {
	table := overwritten(t, "5")
	terms := Terms{At: time.Now(), JobsFrom: 3, Opened: 3}

	t.Run("a tag that is listed and not found", func(t *testing.T) {
		_, err := Make(t.Context(), &store{Dir: table, lost: lance.RefsDir}, terms)

		if err == nil || !strings.Contains(err.Error(), "is listed, but was not found") {
			t.Errorf("the tag was taken for deleted: %v", err)
		}
	})
	for name, missed := range map[string]int64{"a commit before the newest": 4, "the newest commit": 5} {
		t.Run(name, func(t *testing.T) {
			listings := 0
			in := &store{Dir: table, unlisted: func(path string) bool {
				if path == manifestOf(missed) {
					listings++
				}
				return path == manifestOf(missed) && listings == 1
			}}

			p, err := Make(t.Context(), in, terms)

			if err != nil {
				t.Fatal(err)
			}
			if len(p.Versions()) != 5 || len(p.Dead().Unnamed) > 0 || !slices.Equal(p.Going(), []int64{2}) {
				t.Errorf("of %d versions %v go, and no version names %v", len(p.Versions()), p.Going(), p.Dead().Unnamed)
			}
		})
	}
	t.Run("a version that comes back", func(t *testing.T) {
		in := &store{Dir: table, unlisted: func(path string) bool { return path == manifestOf(2) }}
		p, err := Make(t.Context(), in, terms)
		if err != nil || len(p.Dead().Unnamed) != 2 {
			t.Fatalf("the files of the lost version are not unnamed: %v", err)
		}

		err = p.Recheck(t.Context(), table, time.Now())

		if err != nil || len(p.Dead().Unnamed) > 0 {
			t.Errorf("no version names %v: %v", p.Dead().Unnamed, err)
		}
	})
}

func TestAPlanEndsWithItsTable(t *testing.T) {
	table, another := overwritten(t, "3"), overwritten(t, "4")
	p, err := Make(t.Context(), table, Terms{At: time.Now(), Opened: 3})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.RemoveAll(string(table)), os.Rename(string(another), string(table))); err != nil {
		t.Fatal(err)
	}

	if err := p.Recheck(t.Context(), table, time.Now()); !errors.Is(err, ErrChanged) {
		t.Errorf("the plan goes on with another table: %v", err)
	}
}

func TestAPreviewCountsNothingBehindAUsersLink(t *testing.T) {
	table, photos := overwritten(t, "3"), t.TempDir()
	terms := Terms{At: time.Now(), sample: previewSample}
	_, want, err := preview(t.Context(), table, terms)
	err = errors.Join(err, os.WriteFile(photos+"/one.jpg", []byte("pixels"), 0o644),
		os.Symlink(photos, string(table)+"/photos"), os.Symlink(".", string(table)+"/current"))
	if err != nil {
		t.Fatal(err)
	}

	_, got, err1 := preview(t.Context(), table, terms)
	p, err2 := Make(t.Context(), table, Terms{At: terms.At})

	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	if got.Stored != want.Stored || got.Expired != want.Expired || len(p.Roots()) > 0 {
		t.Errorf("it counts %+v and not %+v, and the plan has the roots %v", got, want, p.Roots())
	}
}

func TestAPlanKeepsAFileWhoseNameAStoreHasEscaped(t *testing.T) {
	table := filepath.Join(t.TempDir(), "items.lance")
	pylance.Run(t, "-c", `
import lance, os, pyarrow as pa, sys
ds = lance.write_dataset(pa.table({"id": [1]}), sys.argv[1])
(fragment,) = lance.fragment.write_fragments(pa.table({"id": [2]}), ds.uri)
os.rename(f"{ds.uri}/data/{fragment.files[0].path}", f"{ds.uri}/data/part%231.lance")
fragment.files[0]._path = "part#1.lance"
lance.LanceDataset.commit(ds.uri, lance.LanceOperation.Append([fragment]), read_version=1)`, table)

	p, err := Make(t.Context(), &store{Dir: tablefs.Dir(table)}, Terms{At: time.Now()})

	if err != nil || !p.IsNamed("data/part%231.lance") {
		t.Errorf("the file is taken for an orphan: %v", err)
	}
}

func TestAPreviewOfASampleSaysWhatThePlanDoes(t *testing.T) {
	table := overwritten(t, "120")
	whole, _, err := preview(t.Context(), table, Terms{At: time.Now()})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for name, terms := range map[string]Terms{
		"all":         {At: now},
		"a retention": {At: now, Retention: now.Sub(whole.version(47).stamp)},
		"jobs":        {At: now, JobsFrom: 61, Lent: []int64{33}},
		"handles":     {At: now, HandlesFrom: 77},
	} {
		exact, want, err1 := preview(t.Context(), table, terms)
		terms.sample = 5
		estimate, got, err2 := preview(t.Context(), &store{Dir: table}, terms)

		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		if read := estimate.numbers(func(v *Version) bool { return v.wasRead }); len(read) > 40 {
			t.Errorf("%s: the sample has %d versions", name, len(read))
		}
		// Files that were written within one tick of the file system's clock may count for a neighbor.
		perVersion := want.Stored / 120
		if difference := got.Removable() - want.Removable(); !slices.Equal(estimate.Going(), exact.Going()) || max(difference, -difference) > 10*perVersion {
			t.Errorf("%s: the estimate is %+v, and the plan %+v", name, got, want)
		}
	}
}
