package liveness

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

// heldTable has rows of 1 kB. Each of its first versions has files of its own, and the tag "now" keeps the present ones.
const heldTable = `
import lance, os, pyarrow as pa, sys
uri = sys.argv[1] + "/train.lance"
def rows(count): return pa.table({"id": range(count), "image": [os.urandom(1000) for _ in range(count)]})
for count in 100, 200, 300, 400, 500, 600, 1000: ds = lance.write_dataset(rows(count), uri, mode="overwrite")
for name, version in {"alone": 1, "one": 2, "other": 2, "pinned": 3}.items(): ds.tags.create(name, version)
ds.tags.replace_metadata("pinned", {"lancemaster.pin.expires": "2031-02-03T04:05:06Z"})
ds.tags.replace_metadata("alone", {"lancemaster.pin.expires": "soon"})
ds.create_branch("team/trial", 4).insert(rows(50))
ds.shallow_clone(sys.argv[1] + "/copy.lance", 5)
ds = lance.dataset(uri)
ds.create_scalar_index("id", "BTREE")
ds.tags.create("now", ds.version)
ds.insert(rows(80))
ds.delete("id < 40")
for path, size in {"_lancemaster/note": 7000, "_blobs/x.blob": 9000, "README": 11000}.items():
    os.makedirs(os.path.dirname(f"{uri}/{path}"), exist_ok=True)
    with open(f"{uri}/{path}", "wb") as file: file.write(bytes(size))`

func sizeOnDisk(t *testing.T, folder string) (sum int64) {
	t.Helper()
	err := filepath.WalkDir(folder, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			sum += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

func partOf(b *Breakdown, kind PartKind, name string) Part {
	if at := slices.IndexFunc(b.Parts, func(p Part) bool { return p.Kind == kind && p.Name == name }); at >= 0 {
		return b.Parts[at]
	}
	return Part{Bytes: -1e6}
}

func TestWhatHoldersKeep(t *testing.T) {
	folder := t.TempDir()
	pylance.Run(t, "-c", heldTable, folder)
	table := folder + "/train.lance"
	r := &inspect.Reader{Whole: true}
	clones := discover.NewFinder(r).Clones(t.Context(), "file://"+folder, nil).Clones
	breakDown := func(t *testing.T) *Breakdown {
		t.Helper()
		b, err := BreakDown(t.Context(), r, "file://"+table, nil, clones)
		if err != nil {
			t.Fatal(err)
		}
		if want := sizeOnDisk(t, table); b.Stored != want {
			t.Errorf("the parts add up to %d bytes of %d: %+v", b.Stored, want, b.Parts)
		}
		return b
	}
	measure := func(t *testing.T) Space {
		t.Helper()
		s, err := Measure(t.Context(), r, "file://"+table, nil, Keep{At: time.Now(), FreshHandles: true, Clones: clones})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	near := func(bytes, kilobytes int64) bool { return bytes >= 980*kilobytes && bytes < 1020*kilobytes+6000 }

	t.Run("the parts", func(t *testing.T) {
		b := breakDown(t)

		for _, want := range []Part{
			{Kind: PartRows, Bytes: 1000}, {Kind: PartWaste, Bytes: 40}, {Kind: PartKeptWaste, Bytes: 40}, {Kind: PartIndexes, Bytes: 5},
			{Kind: PartTag, Name: "alone", Bytes: 100}, {Kind: PartTag, Name: "one"}, {Kind: PartTag, Name: "other"}, {Kind: PartTag, Name: "now"},
			{Kind: PartShared, Bytes: 200}, {Kind: PartPin, Name: "pinned", Bytes: 300}, {Kind: PartBranch, Name: "team/trial", Bytes: 450},
			{Kind: PartClone, Name: "file://" + folder + "/copy.lance", Bytes: 500}, {Kind: PartOldVersions, Bytes: 600},
			{Kind: PartOwn, Bytes: 7}, {Kind: PartManagedBlobs, Bytes: 9}, {Kind: PartOther, Bytes: 11},
		} {
			if got := partOf(b, want.Kind, want.Name); !near(got.Bytes, want.Bytes) {
				t.Errorf("%s %s has %d bytes, and not about %d kB", want.Kind, want.Name, got.Bytes, want.Bytes)
			}
		}
		if pin := partOf(b, PartPin, "pinned"); pin.Version != 3 || pin.Expires.Time().UTC().Format(time.RFC3339) != "2031-02-03T04:05:06Z" {
			t.Errorf("the pin is %+v", pin)
		}
		if b.Partial || !near(b.Reclaimable, 640) {
			t.Errorf("%d bytes are reclaimable, and partial is %v", b.Reclaimable, b.Partial)
		}
	})
	t.Run("what a plan is told", func(t *testing.T) {
		k, err := ReadKept(t.Context(), new(tablefs.FS), "file://"+table, nil, clones)

		if err != nil || len(k.Fragments) != 1 || len(k.Segments) != 1 || !near(k.Stranded, 1500) || k.Room != 0 || !near(4*k.Charged(), 1085) {
			t.Errorf("they keep %+v: %v", k, err)
		}
	})
	t.Run("a reclaim promises only the deleted rows that nobody keeps", func(t *testing.T) {
		s := measure(t)

		s.CompactionSaves = true
		if !s.Wasteful || !near(s.KeptWaste, 40) || !near(s.Compactable(), 40) {
			t.Errorf("it promises %d bytes of %+v", s.Compactable(), s)
		}
	})
	t.Run("a release frees what was said", func(t *testing.T) {
		said, before := partOf(breakDown(t), PartPin, "pinned").Bytes, measure(t).Removable()
		if err := os.Remove(table + "/_refs/tags/pinned.json"); err != nil {
			t.Fatal(err)
		}

		if freed := measure(t).Removable() - before; freed != said {
			t.Errorf("a cleanup would free %d more bytes, and not %d", freed, said)
		}
	})
	t.Run("many tags, and a damaged one", func(t *testing.T) {
		for i := range mostHolders + 1 {
			content := `{"version": 6, "metadata": "odd"}`
			if i == 0 {
				content = "{"
			}
			if err := os.WriteFile(fmt.Sprintf("%s/_refs/tags/t%d.json", table, i), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}

		b := breakDown(t)

		few := &Breakdown{Parts: b.Limited(2)}
		if !b.Partial || partOf(b, PartMoreHolders, "").Holders != 6 || !near(partOf(b, PartShared, "").Bytes, 800) {
			t.Errorf("partial is %v, and the last parts are %+v", b.Partial, b.Parts[mostHolders:])
		}
		if rest := partOf(few, PartMoreHolders, ""); rest.Holders != mostHolders+4 || !near(rest.Bytes, 100) {
			t.Errorf("beside two holders, the rest is %+v", rest)
		}
	})
}

func TestATagOnABranchSharesItsFilesWithIt(t *testing.T) {
	table := t.TempDir() + "/train.lance"
	pylance.Run(t, "-c", `
import lance, os, pyarrow as pa, sys
def rows(count): return pa.table({"image": [os.urandom(1000) for _ in range(count)]})
branch = lance.write_dataset(rows(1), sys.argv[1]).create_branch("trial", 1)
branch.insert(rows(100))
branch.tags.create("best", ("trial", 2))
branch.insert(rows(200))`, table)

	b, err := BreakDown(t.Context(), &inspect.Reader{Whole: true}, "file://"+table, nil, nil)

	if err != nil {
		t.Fatal(err)
	}
	if partOf(b, PartShared, "").Bytes/10_000 != 10 || partOf(b, PartBranch, "trial").Bytes/10_000 != 20 || partOf(b, PartTag, "best").Bytes != 0 {
		t.Errorf("the parts are %+v", b.Parts)
	}
}
