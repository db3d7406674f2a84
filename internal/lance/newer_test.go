package lance

import (
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

var nextLance = readers.CurrentLance + readers.Lance(1, 0)

func writtenBy(m msg, v readers.LanceVersion) msg {
	return m.raw(13, msg{}.text(1, "lance").text(2, v.Number()+".1"))
}

func TestNovelty(t *testing.T) {
	index := func(name, details string, version uint64) []byte {
		return file(one(), msg{}.raw(1, msg{}.int(2, 0).text(3, name).raw(6, msg{}.text(1, details)).num(7, version)))
	}
	dataFile := func(major, minor, flags uint64) []byte {
		return file(one().raw(2, msg{}.raw(2, msg{}.num(4, major).num(5, minor)).num(4, 1)).num(9, flags).num(10, flags), nil)
	}
	newestTree, _ := readers.NewestIndex("BTreeIndexDetails")
	for name, c := range map[string]struct {
		manifest []byte
		says     string
		cleans   bool
	}{
		"reader flag":              {manifest: file(writtenBy(one().num(9, 1<<40), nextLance), nil), says: "by Lance " + nextLance.Number() + ", has feature flag 40,"},
		"writer flag":              {manifest: file(one().num(10, 1<<40|1<<41|1), nil), says: "the table has feature flag 40, 41,"},
		"experimental flag":        {manifest: file(one().num(9, 1<<6), nil), says: "feature flag 6,"},
		"fields of a newer kind":   {manifest: file(writtenBy(one().raw(1, column(-2, "x", "int8")).num(9, 1<<40), nextLance), nil), says: "feature flag 40,"},
		"file format":              {manifest: file(one().raw(15, msg{}.text(2, "9.9")), nil), says: "file format 9.9"},
		"one file in a new format": {manifest: dataFile(9, 9, 1<<mixedFileFormats), says: "file format 9.9"},
		"index version":            {manifest: index("x", "/lance.table.BTreeIndexDetails", uint64(newestTree)+1), says: "index x in version", cleans: true},
		"index type":               {manifest: index("x", "/lance.table.OtherIndexDetails", 0), says: "index x in the format OtherIndexDetails", cleans: true},
		"new index of Lance's own": {manifest: index("__lance_x", "/lance.table.OtherIndexDetails", 0), says: "index __lance_x", cleans: true},

		"all flags of pylance":  {manifest: file(one().num(9, readers.AcceptedFlags()).num(10, readers.AcceptedFlags()), nil)},
		"only a newer writer":   {manifest: file(writtenBy(one(), nextLance), nil)},
		"files in known forms":  {manifest: dataFile(0, 3, 1<<mixedFileFormats)},
		"newest index version":  {manifest: index("x", "/lance.table.BTreeIndexDetails", uint64(newestTree))},
		"older package":         {manifest: index("x", "/lance.index.VectorIndexDetails", 1)},
		"index without details": {manifest: index("x", "", 0)},
		"index of Lance's own":  {manifest: index("__lance_mem_wal", "/lance.table.MemWalIndexDetails", 7)},
	} {
		d, err := openBytes(t, c.manifest)
		got := NoveltyOf(err)
		if err == nil {
			got = d.Novelty()
		} else if got.Code == "" {
			t.Errorf("%s: %v", name, err)
		}
		fine := c.says == ""
		if !strings.Contains(got.Detail, c.says) || got.Allows(mutation.Optimize) != fine || got.Allows(mutation.Cleanup) != (fine || c.cleans) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// Garbage can set any flag, so a manifest that makes no sense is damaged unless it names a newer writer, too.
func TestUnknownFlagsAloneExcuseNoDamage(t *testing.T) {
	_, err := openBytes(t, file(writtenBy(one().raw(1, column(-2, "x", "int8")).num(9, 1<<40), readers.CurrentLance), nil))
	wantCode(t, err, ManifestDamaged, "negative")
}

func TestCoveringFields(t *testing.T) {
	for flags, keys := range map[uint64][]int32{1 << 7: {3}, 1<<7 | 1<<independentCovering: {3, 4}} {
		d, err := openBytes(t, file(one().num(9, flags), msg{}.raw(1, msg{}.raw(2, []byte{3, 4}).raw(11, []byte{4}))))
		if err != nil || !slices.Equal(d.Indexes[0].FieldIDs, keys) || !d.Indexes[0].Covering {
			t.Errorf("with the flags %b: %+v, %v", flags, d, err)
		}
	}
}
