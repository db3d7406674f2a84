package planlog

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

const pylanceApplication = `
import os, sys
os.dup2(1, 2)
import lance, pyarrow as pa
vectors = pa.array([[1.0, 2.0]], pa.list_(pa.float32(), 2))
table = lance.write_dataset(pa.table({"meta": [{"source": "a"}], "vector": vectors}), sys.argv[1])
table.to_table(nearest={"column": "vector", "q": [1, 1], "k": 3, "metric": "dot"}, filter="meta.source = 'secret'", prefilter=True)
`

func TestPylance(t *testing.T) {
	folder, err := filepath.EvalSymlinks(t.TempDir())
	ok(t, err)
	table := filepath.Join(folder, "a b, é.lance")
	t.Setenv(PylanceVariable, Setting)

	got := readAll(string(pylance.Run(t, "-c", pylanceApplication, table)))

	equal(t, strings.Replace(got.String(), table[1:], "TABLE", 1), `{"table":"TABLE","kind":"search","read":["meta","vector"],"metric":"dot",`+
		`"min_limit":3,"max_limit":3,"pylance":true,"conditions":[{"column":"meta.source","operator":"equals"}],"count":1}`+"\n")
	equal(t, strings.Contains(got.rest, "secret"), false)
}

// Lance 15 lowers k to the rows of the table, and plans no limit at all for an empty one.
func TestASmallTableTeachesNoFalseLimit(t *testing.T) {
	const application = `
import os, sys
os.dup2(1, 2)
import lance, pyarrow as pa
for rows in 0, 2:
    vectors = pa.array([[1.0, 2.0]] * rows, pa.list_(pa.float32(), 2))
    table = lance.write_dataset(pa.table({"vector": vectors}), sys.argv[1], mode="overwrite")
    table.to_table(nearest={"column": "vector", "q": [1, 1], "k": 5}, limit=5)
`
	t.Setenv(PylanceVariable, Setting)

	got := readAll(string(pylance.Run(t, "-c", application, filepath.Join(t.TempDir(), "t.lance")))).queries

	if len(got) != 1 || got[0].Count != 2 || got[0].MinLimit != 5 || got[0].Pylance {
		t.Errorf("got %+v", got)
	}
}

func TestThePlanOfAnUpsertShowsItsColumns(t *testing.T) {
	const application = `
import os, sys
os.dup2(1, 2)
import lance, pyarrow as pa
rows = pa.table({"doc": [1], "my part": [2], "text": ["a"], "meta": [{"a": 1, "b": 2}]})
table = lance.write_dataset(rows, sys.argv[1])
def upsert(source, where=None):
    table.merge_insert(["doc", "my part"]).when_matched_update_all(where).when_not_matched_insert_all().execute(source)
    print("    the application's own line", flush=True)
upsert(rows)
upsert(rows, "target.text != 'a\nsecret\n\n\nsecret'")
upsert(rows.drop_columns("text"))
upsert(rows.set_column(3, "meta", pa.array([{"a": 5}])))
table.merge_insert("doc").when_not_matched_insert_all().execute(rows.select(["doc"]))
`
	t.Setenv(PylanceVariable, Setting)
	log := pylance.Run(t, "-c", application, filepath.Join(t.TempDir(), "t.lance"))

	for _, size := range []int{1, 100, len(log)} {
		var rest strings.Builder
		r := NewReader(&rest)
		for piece := range slices.Chunk(log, size) {
			_, _ = r.Write(piece)
		}
		ok(t, r.Close())

		var got []string
		for _, q := range r.Queries() {
			got = append(got, fmt.Sprint(q.Kind, q.Key, q.Partial, q.Count))
		}
		equal(t, strings.Join(got, "; "), "upsert[doc my part] false 2; upsert[doc my part] true 1")
		equal(t, rest.String(), strings.Repeat("    the application's own line\n", 4))
		equal(t, r.Stats().Unreadable, 0)
	}
}

func TestAFilterOnRowIDsIsAPrefilter(t *testing.T) {
	const application = `
import os, sys
os.dup2(1, 2)
import lance, pyarrow as pa
vectors = pa.array([[float(i), 2.0] for i in range(300)], pa.list_(pa.float32(), 2))
table = lance.write_dataset(pa.table({"vector": vectors}), sys.argv[1])
for indexed in False, True:
    if indexed:
        table.create_index("vector", "IVF_FLAT", num_partitions=1)
        table.insert(pa.table({"vector": vectors}))
    for limit, where in (1, None), (2, "_rowid IN (1, 5)"):
        table.to_table(nearest={"column": "vector", "q": [1, 1], "k": limit}, filter=where, prefilter=True)
`
	t.Setenv(PylanceVariable, Setting)

	got := readAll(string(pylance.Run(t, "-c", application, filepath.Join(t.TempDir(), "t.lance")))).queries

	searches := slices.DeleteFunc(got, func(q Query) bool { return q.Kind != Search })
	if len(searches) != 4 || slices.ContainsFunc(searches, func(q Query) bool { return q.HasPrefilter() != (q.MaxLimit == 2) }) {
		t.Errorf("got %+v", searches)
	}
}
