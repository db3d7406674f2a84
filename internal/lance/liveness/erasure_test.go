package liveness

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

const heldTables = `
import json, pathlib, sys, lance, pyarrow as pa
def tagged(name):
    ds = lance.write_dataset(pa.table({"id": range(20), "more": range(20)}), f"{sys.argv[1]}/{name}.lance", max_rows_per_file=10)
    ds.tags.create("run", 1)
    ds.insert(pa.table({"id": [98, 99], "more": [0, 0]}))
    return ds
def note(ds, path, **more):
    file = pathlib.Path(ds.uri, path)
    file.parent.mkdir(exist_ok=True)
    file.write_text(json.dumps(json.loads(file.read_text() if file.exists() else "{}") | more))
tagged("grown").optimize.compact_files()
tagged("deleted").delete("id = 3")
tagged("later").delete("id = 99")
tagged("dropped").drop_columns(["more"])
ds = tagged("compacted"); ds.delete("id = 3"); ds.optimize.compact_files()
ds = tagged("erased"); ds.delete("id = 3"); ds.optimize.compact_files()
ds.tags.create("since", ds.version)
note(ds, "_lancemaster/erasure.json", version=ds.version, removals=[{"at": 1, "free_from": ds.version}])
ds = tagged("all")
for name, year in (("short", 2001), ("long", 2003)):
    ds.tags.create(name, 1)
    note(ds, f"_refs/tags/{name}.json", metadata={"lancemaster.pin.expires": f"{year}-01-01T00:00:00Z"})
ds.create_branch("my/trial")
ds.shallow_clone(f"{sys.argv[1]}/clone.lance", 2)
ds.delete("id = 3")
`

func TestWhatWillKeepRemovedValues(t *testing.T) {
	folder := t.TempDir()
	pylance.Run(t, "-c", heldTables, folder)
	clones := discover.NewFinder(new(inspect.Reader)).Clones(t.Context(), "file://"+folder, nil).Clones
	const tag = "the tag run may keep removed values"
	for table, want := range map[string]string{
		"grown": "", "later": "", "deleted": tag, "dropped": tag, "compacted": tag, "erased": tag,
		"all": "the tag run and the pin long and the branch my/trial and the clone or permutation " + folder + "/clone.lance may keep removed values",
	} {
		until := time.Date(2002, 1, 1, 0, 0, 0, 0, time.UTC)

		why, err := ErasureHolders(t.Context(), new(tablefs.FS), "file://"+folder+"/"+table+".lance", nil, clones, until)

		if err != nil || why.Detail != want {
			t.Errorf("%s: %q, want %q: %v", table, why.Detail, want, err)
		}
	}
}
