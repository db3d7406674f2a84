package indextype_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// FuzzChooseIndex: a chosen index has one stored form within the bounds. Asking for that form chooses it again.
func FuzzChooseIndex(f *testing.F) {
	f.Add("", "fixed_size_list of float32", int32(768), int64(1000), "num_partitions", "2", "metric", "L2")
	f.Add("IVF_PQ", "fixed_size_list of float16", int32(8), int64(-1), "NUM_SUB_VECTORS", "4", "num_partitions", "09")
	f.Add("fts", "utf8", int32(0), int64(1), "language", "german", "", "\"}")
	f.Add("btree", "int64", int32(0), int64(0), "", "", "", "")
	f.Add("", strings.Repeat("\x18", 1000), int32(0), int64(-1), "", "", "", "")
	f.Add("fts", "utf8", int32(0), int64(88), "language", "german", strings.Repeat("\xc1", 100), "")
	f.Add("fts", "utf8", int32(0), int64(88), "language", "german", strings.Repeat(`\`, 100), "")
	settings, _ := settings.New(nil)
	f.Fuzz(func(t *testing.T, asked, kind string, dimension int32, rows int64, key1, value1, key2, value2 string) {
		vector := strings.HasPrefix(kind, "fixed_size_list")
		if vector != (dimension > 0) || rows < indextype.RowsUnknown {
			return // no column is like that
		}
		c := indextype.Column{Name: "c", Type: kind, Dimension: dimension, Rows: rows}
		given := map[string]string{key1: value1, key2: value2}
		if key1 == "" && key2 == "" {
			given = nil
		}
		got, text, refusal := indextype.Choose(asked, given, c, settings, true)
		if refusal != nil {
			if text != "" || got != "" && refusal.Code != refuse.CodeInvalid && refusal.Code != refuse.CodeColumn || len(refusal.Error()) > 500 {
				t.Errorf("%q, %q, %v", got, text, refusal)
			}
			return
		}
		i := slices.IndexFunc(indextype.All(), func(d indextype.Def) bool { return d.Name == got })
		if i < 0 || len(text) > indextype.MaxProperties || text == "" && given != nil {
			t.Fatalf("%q: %q", got, text)
		}
		if text == "" {
			return
		}
		var stored map[string]string
		if err := json.Unmarshal([]byte(text), &stored); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		lacks := func(p indextype.Param) bool {
			return !p.Optional && stored[p.Name] == "" && (p.Name != "num_partitions" || stored["target_partition_size"] == "")
		}
		if stored["index_type"] != string(got) || slices.ContainsFunc(indextype.All()[i].Params, lacks) {
			t.Errorf("%s of %s", text, got)
		}
		delete(stored, "index_type")
		if _, again, refusal := indextype.Choose(string(got), stored, c, settings, true); refusal != nil || again != text {
			t.Errorf("%s becomes %s, %v", text, again, refusal)
		}
	})
}
