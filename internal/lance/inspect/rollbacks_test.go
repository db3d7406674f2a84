package inspect

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

func TestWhichVersionsRollbacksDiscard(t *testing.T) {
	for name, c := range map[string]struct {
		rollbacks []Rollback
		discarded []int64
	}{
		"none":                 {nil, nil},
		"one":                  {[]Rollback{{Version: 5, To: 2}}, []int64{3, 4}},
		"two":                  {[]Rollback{{Version: 4, To: 2}, {Version: 8, To: 6}}, []int64{3, 7}},
		"one that is undone":   {[]Rollback{{Version: 7, To: 4}, {Version: 5, To: 2}}, []int64{5, 6}},
		"one of another's end": {[]Rollback{{Version: 5, To: 2}, {Version: 8, To: 5}}, []int64{3, 4, 6, 7}},
	} {
		var list Rollbacks
		for _, r := range slices.Concat(c.rollbacks, c.rollbacks) {
			list = list.with(r)
		}

		discarded := slices.DeleteFunc([]int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, func(version int64) bool { return !list.Discard(version) })

		if !slices.Equal(discarded, c.discarded) || len(list) != len(c.rollbacks) {
			t.Errorf("%s: %v discard %v, want %v", name, list, discarded, c.discarded)
		}
	}
}

// backfill rewrites 1.2 MB in few rows as version 3, and a few labels as version 4. Version 5 restores version 2.
const backfill = `
import os, sys, lance, pyarrow as pa
def rows(ids): return pa.table({"id": ids, "label": [1] * len(ids), "image": [os.urandom(4000) for _ in ids]})
ds = lance.write_dataset(rows(range(300)), sys.argv[1])
ds.create_scalar_index("id", "BTREE")
for column in ("image", "label"):
    ds.merge_insert("id").when_matched_update_all().execute(rows([7]).select(["id", column]))
ds.checkout_version(2).restore()
`

func TestAHistoryHasRewritesByTheirBytesAndRollbacks(t *testing.T) {
	folder := t.TempDir()
	pylance.Run(t, "-c", backfill, folder)

	h, err := new(Reader).History(t.Context(), "file://"+folder, nil, History{})

	if err != nil || h.Rewrite.Version != 3 || len(h.Rollbacks) != 1 || h.Rollbacks.Last() == 0 {
		t.Fatalf("the history is %+v: %v", h, err)
	}
	if r := h.Rollbacks[0]; r.Version != 5 || r.To != 2 {
		t.Errorf("the rollback is %+v", r)
	}
}
