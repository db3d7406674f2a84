package inspect

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

func TestStoredWidthsAreThoseOfLancesStatistics(t *testing.T) {
	const write = `
import json, os, sys, lance, pyarrow as pa
rows = pa.table({"image": [os.urandom(999) for _ in range(500)], "doc": [{"text": os.urandom(40).hex()} for _ in range(500)]})
widths = {}
for version in ("2.0", "2.2"):
    ds = lance.write_dataset(rows, f"{sys.argv[1]}/{version}", data_storage_version=version, max_rows_per_file=300)
    ds.add_columns({"later": "concat(doc.text, doc.text)"})
    sizes = {field.id: field.bytes_on_disk for field in ds.stats.data_stats().fields}
    widths[ds.uri] = {name: sizes[ds.lance_schema.field(name).id()] / 500 for name in ("image", "doc.text", "later")}
print(json.dumps(widths))`
	var tables map[string]map[string]float64
	if err := json.Unmarshal(pylance.Run(t, "-c", write, t.TempDir()), &tables); err != nil || len(tables) != 2 {
		t.Fatal(tables, err)
	}
	for path, widths := range tables {
		widths["missing"] = 0
		for column, want := range widths {
			if got := new(Reader).StoredWidth(t.Context(), "file://"+path, nil, column); math.Abs(got-want) > 0.01 {
				t.Errorf("%s of %s: got %v, want %v", column, path, got, want)
			}
		}
	}
}
