//go:build real

package real

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/objectstore"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// The scripts go through the store's API, so that a bucket keeps versions.
const (
	withFiles = `import pyarrow as pa, pyarrow.fs as fs
store = fs.LocalFileSystem()
if "://" in db:
    store = fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT"], region="us-east-1")
top = db.removeprefix("s3://")
def write(name):
    for first in 0, 100:
        lance.write_dataset(pa.table({"id": range(first, first + 100)}), f"{db}/{name}.lance", mode="append")
def files(name, folder, suffix=""):
    found = store.get_file_info(fs.FileSelector(f"{top}/{name}.lance/{folder}", recursive=True))
    return sorted(f.path for f in found if f.is_file and f.path.endswith(suffix))
def cut(path, size):
    kept = store.open_input_file(path).read(size)
    with store.open_output_stream(path) as out:
        out.write(kept)
def whole(name):
    return sorted(lance.dataset(f"{db}/{name}.lance").to_table()["id"].to_pylist()) == list(range(200))
`
	exitDamaged = 6
)

// newFolder returns a table that is not written yet, and the folder around it.
func newFolder(t *testing.T, s3 *programs.S3) (tb *table, db string) {
	t.Helper()
	tb = &table{t: t}
	db = t.TempDir() + "/db"
	if s3 != nil {
		db = s3.Bucket + "/db"
		tb.lanceEnv = append(s3.Env(), "AWS_EC2_METADATA_DISABLED=true")
	}
	tb.address = db + "/items.lance"
	tb.env = append([]string{"XDG_STATE_HOME=" + t.TempDir()}, tb.lanceEnv...)
	return tb, db
}

// ends runs a command that starts its own master, checks its exit status and a text, and returns its output.
func (tb *table) ends(status int, want string, args ...string) string {
	tb.t.Helper()
	p := programs.Launch(tb.t, args[0], tb.env, programs.Path(tb.t, "lancemaster"), append(args, "--python", python)...)
	p.Wait(patience)
	if p.ExitCode() != status || !strings.Contains(p.Out(), want) {
		tb.t.Fatalf("%q has ended with %d; want %d and %q:\n%s", args, p.ExitCode(), status, want, p.Out())
	}
	return p.Out()
}

// undoOf returns the arguments of the undo that a repair has printed.
func undoOf(output string) []string {
	return strings.Fields(regexp.MustCompile(`undo \d+ \S+`).FindString(output))
}

func TestRepairFromObjectVersions(t *testing.T) {
	t.Parallel()
	tb, db := newFolder(t, programs.LaunchVersionedS3(t))
	tb.script(withFiles + `
for name in "deleted", "overwritten", "cut":
    write(name)
store.delete_file(files("deleted", "data")[0])
for size in 100, 50:  # the newest earlier version is damaged, too
    cut(files("overwritten", "data")[0], size)
cut(files("cut", "_versions", ".manifest")[0], 10)
store.delete_file(files("cut", "_transactions")[-1])`)
	tb.ends(0, "3 repaired", "repair", db, "--yes")
	tb.script(withFiles + `assert whole("deleted") and whole("overwritten") and whole("cut")`)
	tb.ends(0, "3 healthy", "verify", db, "--read-data")
}

func TestRepairFromAFolderOfCopies(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"files", "s3"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			var s3 *programs.S3
			if store == "s3" {
				s3 = programs.LaunchS3(t)
			}
			tb, db := newFolder(t, s3)
			tb.script(withFiles + `
write("items")
write("shop/items")
for path in files("shop/items", ""):
    copied = path.replace(top, top + "-backup", 1)
    store.create_dir(os.path.dirname(copied))
    store.copy_file(path, copied)
for name in "items", "shop/items":
    store.delete_file(files(name, "data")[0])`)
			tb.ends(3, "--from COPY", "run", db, "--verify", "1d")
			tb.ends(2, "the copy of one table", "repair", db, "--from", db+"-backup/shop/items.lance", "--yes")
			tb.ends(exitDamaged, "no row is known to be lost", "verify", db+"/shop/items.lance", "--from", db+"-backup")
			tb.ends(0, "none found in "+db+"-backup", "repair", db, "--from", db+"-backup", "--yes")
			tb.script(withFiles + `assert whole("shop/items") and not whole("items")`)
		})
	}
}

func TestRepairCreatesManifestsInABucket(t *testing.T) {
	t.Parallel()
	s3 := programs.LaunchS3(t)
	tb, db := newFolder(t, s3)
	tb.script(withFiles + `
write("items")
cut(files("items", "_versions", ".manifest")[0], 0)
store.delete_file(files("items", "_transactions")[-1])`)
	tb.ends(0, "repaired", "repair", db, "--yes")
	tb.script(withFiles + `assert (lance.dataset(uri).version, lance.dataset(uri).count_rows()) == (3, 100)`)

	options := map[string]string{}
	for _, variable := range s3.Env() {
		name, value, _ := strings.Cut(variable, "=")
		options[strings.ToLower(name)] = value
	}
	late := objectstore.NewObject{Folder: tb.address, File: "_versions/18446744073709551612.manifest", Content: []byte("late")}
	if err := new(objectstore.Client).Create(t.Context(), late, options); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second writer of version 3: %v", err)
	}
	tb.ends(0, "no damage found", "verify", db)
}

func TestRepairKnowsTheVersionsOfClones(t *testing.T) {
	t.Parallel()
	tb, db := newFolder(t, nil)
	tb.script(withFiles + `
write("items")
lance.dataset(uri).shallow_clone(f"{db}/clone.lance", 2)
lance.write_dataset(pa.table({"id": [7]}), uri, mode="overwrite")
cut(files("items", "_versions", ".manifest")[1], 0)
cut(files("items", "_transactions")[1], 0)`)
	tb.ends(3, "lancemaster repair", "run", db, "--repair")
	tb.ends(exitDamaged, "give that clone to --from", "verify", db)
	tb.ends(0, "repaired", "repair", tb.address, "--from", db+"/clone.lance", "--yes")
	tb.script(withFiles + `assert whole("clone") and lance.dataset(uri, 2).count_rows() == 200`)
}

func TestRepairOfAnEmptyFolder(t *testing.T) {
	t.Parallel()
	tb, db := newFolder(t, nil)
	tb.script(withFiles + `write("other"); os.mkdir(uri)`)
	advice := "lancemaster repair " + tb.address
	tb.says(advice, "scan", db)
	tb.says(advice, "scan", tb.address)
	tb.ends(0, advice, "run", db, "--repair")
	tb.ends(1, advice, "run", tb.address)
	for _, tables := range []string{tb.address, db} {
		tb.ends(exitDamaged, advice, "verify", tables)
		undo := undoOf(tb.ends(0, "lancemaster undo", "repair", tables, "--yes"))
		tb.ends(0, `"effect": "the damage comes back`, append(undo, "--dry-run", "-o", "json")...)
		tb.ends(0, "other.lance: no damage found", "verify", db)
		tb.ends(0, "", undo...)
		if _, err := os.Stat(tb.address); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRunSaysWhatItsRepairCosts(t *testing.T) {
	t.Parallel()
	tb, db := newFolder(t, nil)
	tb.script(withFiles + `
write("items")
lance.write_dataset(lance.dataset(uri).head(1), uri, mode="append")
cut(files("items", "_versions", ".manifest")[0], 0)
cut(files("items", "_transactions")[-1], 0)`)
	tb.ends(1, "lancemaster repair "+tb.address, "run", db, "--repair", "--dry-run")
	tb.ends(0, "lost in a repair: ", "run", db, "--repair")
}

func TestRepairOfATableThatACrashHasEmptied(t *testing.T) {
	t.Parallel()
	for _, target := range []string{".", "items.lance"} {
		tb, db := newFolder(t, nil)
		tb.script(withFiles + `
write("items")
for path in files("items", ""):
    cut(path, 0)`)
		undo := undoOf(tb.ends(0, "lancemaster undo", "run", path.Join(db, target), "--repair"))
		tb.script(`assert not os.path.exists(uri)`)
		tb.ends(0, "", undo...)
		tb.ends(exitDamaged, "is empty", "verify", db)
	}
}
