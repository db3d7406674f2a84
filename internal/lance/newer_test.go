package lance_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

var nextLance = readers.CurrentLance + readers.Lance(1, 0)

func writtenBy(m lancetest.Msg, v readers.LanceVersion) lancetest.Msg {
	return m.Raw(13, lancetest.Msg{}.Text(1, "lance").Text(2, v.Number()+".1"))
}

func TestNovelty(t *testing.T) {
	index := func(name, details string, version uint64) []byte {
		return lancetest.File(lancetest.OneColumn(), lancetest.Msg{}.Raw(1, lancetest.Msg{}.Int(2, 0).Text(3, name).Raw(6, lancetest.Msg{}.Text(1, details)).Num(7, version)))
	}
	dataFile := func(major, minor, flags uint64) []byte {
		return lancetest.File(lancetest.OneColumn().Raw(2, lancetest.Msg{}.Raw(2, lancetest.Msg{}.Num(4, major).Num(5, minor)).Num(4, 1)).Num(9, flags).Num(10, flags), nil)
	}
	format := func(version string, writer readers.LanceVersion) []byte {
		return lancetest.File(writtenBy(lancetest.OneColumn().Raw(15, lancetest.Msg{}.Text(2, version)), writer), nil)
	}
	oneUnstableFile := lancetest.OneColumn().Raw(2, lancetest.Msg{}.Raw(2, lancetest.Msg{}.Num(4, 2).Num(5, 3)).Num(4, 1)).Num(9, 1<<lance.MixedFileFormats)
	newestTree, _ := readers.NewestIndex("BTreeIndexDetails")
	for name, c := range map[string]struct {
		manifest []byte
		says     string
		cleans   bool
	}{
		"reader flag":              {manifest: lancetest.File(writtenBy(lancetest.OneColumn().Num(9, 1<<40), nextLance), nil), says: "by Lance " + nextLance.Number() + ", has feature flag 40,"},
		"writer flag":              {manifest: lancetest.File(lancetest.OneColumn().Num(10, 1<<40|1<<41|1), nil), says: "the table has feature flag 40, 41,"},
		"experimental flag":        {manifest: lancetest.File(lancetest.OneColumn().Num(9, 1<<6), nil), says: "feature flag 6,"},
		"fields of a newer kind":   {manifest: lancetest.File(writtenBy(lancetest.OneColumn().Raw(1, lancetest.Column(-2, "x", "int8")).Num(9, 1<<40), nextLance), nil), says: "feature flag 40,"},
		"file format":              {manifest: lancetest.File(lancetest.OneColumn().Raw(15, lancetest.Msg{}.Text(2, "9.9")), nil), says: "file format 9.9"},
		"one file in a new format": {manifest: dataFile(9, 9, 1<<lance.MixedFileFormats), says: "file format 9.9"},
		"unstable, next major":     {manifest: format("2.3", nextLance), says: "unstable file format 2.3 of a later release"},
		"unstable, next minor":     {manifest: format("2.3", readers.CurrentLance+1), says: "unstable file format 2.3 of a later release"},
		"unstable, older":          {manifest: format("2.3", readers.Lance(14, 0)), says: "differs between its application's Lance 14.0"},
		"one unstable file":        {manifest: lancetest.File(writtenBy(oneUnstableFile, nextLance), nil), says: "unstable file format 2.3"},
		"index version":            {manifest: index("x", "/lance.table.BTreeIndexDetails", uint64(newestTree)+1), says: "index x in version", cleans: true},
		"index type":               {manifest: index("x", "/lance.table.OtherIndexDetails", 0), says: "index x in the format OtherIndexDetails", cleans: true},
		"new index of Lance's own": {manifest: index("__lance_x", "/lance.table.OtherIndexDetails", 0), says: "index __lance_x", cleans: true},

		"all flags of pylance":  {manifest: lancetest.File(lancetest.OneColumn().Num(9, readers.AcceptedFlags()).Num(10, readers.AcceptedFlags()), nil)},
		"only a newer writer":   {manifest: lancetest.File(writtenBy(lancetest.OneColumn(), nextLance), nil)},
		"unstable, same Lance":  {manifest: format("2.3", readers.CurrentLance)},
		"stable, newer Lance":   {manifest: format("2.2", nextLance)},
		"files in known forms":  {manifest: dataFile(0, 3, 1<<lance.MixedFileFormats)},
		"newest index version":  {manifest: index("x", "/lance.table.BTreeIndexDetails", uint64(newestTree))},
		"older package":         {manifest: index("x", "/lance.index.VectorIndexDetails", 1)},
		"index without details": {manifest: index("x", "", 0)},
		"index of Lance's own":  {manifest: index("__lance_mem_wal", "/lance.table.MemWalIndexDetails", 7)},
	} {
		d, err := openBytes(t, c.manifest)
		got := lance.NoveltyOf(err)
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
	_, err := openBytes(t, lancetest.File(writtenBy(lancetest.OneColumn().Raw(1, lancetest.Column(-2, "x", "int8")).Num(9, 1<<40), readers.CurrentLance), nil))
	lancetest.WantCode(t, err, lance.ManifestDamaged, "negative")
}

func TestCoveringFields(t *testing.T) {
	for flags, keys := range map[uint64][]int32{1 << 7: {3}, 1<<7 | 1<<lance.IndependentCovering: {3, 4}} {
		d, err := openBytes(t, lancetest.File(lancetest.OneColumn().Num(9, flags), lancetest.Msg{}.Raw(1, lancetest.Msg{}.Raw(2, []byte{3, 4}).Raw(11, []byte{4}))))
		if err != nil || !slices.Equal(d.Indexes[0].FieldIDs, keys) || !d.Indexes[0].Covering {
			t.Errorf("with the flags %b: %+v, %v", flags, d, err)
		}
	}
}
