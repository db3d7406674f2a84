package lance

import (
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// The commits have the shapes that these releases write for create_index and for optimize().
func TestAnOptimizeOfAnOlderLanceIsNoBuild(t *testing.T) {
	text := func(version int64, tails int, fragments ...uint32) segment {
		return segment{name: "text", builtFrom: version, fullText: true, tails: tails, covers: roaring.BitmapOf(append(fragments, uint32(version))...)}
	}
	key := func(version int64) segment { return segment{name: "key", builtFrom: version} }
	commit := func(lance int32, version int64, added, removed []segment) *outline {
		return &outline{version: version, writer: readers.Lance(lance, 0), operation: opCreateIndex, added: added, removed: removed}
	}
	list := func(s ...segment) []segment { return s }
	for name, c := range map[string]struct {
		commits []*outline
		builds  int
	}{
		"Lance 2 replaces":         {[]*outline{commit(2, 4, list(text(3, 0, 1)), nil)}, 1},
		"Lance 2 optimizes":        {[]*outline{commit(2, 4, list(text(3, 0, 1)), list(text(1, 0)))}, 0},
		"Lance 7 replaces":         {[]*outline{commit(7, 4, list(text(3, 1, 1)), list(text(1, 1)))}, 1},
		"after an optimize":        {[]*outline{commit(7, 4, list(text(3, 1, 1)), list(text(1, 2)))}, 1},
		"all old rows are gone":    {[]*outline{commit(7, 4, list(text(3, 1)), list(text(1, 1)))}, 0},
		"Lance 7 optimizes again":  {[]*outline{commit(7, 4, list(text(3, 2, 1)), list(text(1, 2)))}, 0},
		"Lance 7 optimizes":        {[]*outline{commit(7, 4, list(text(3, 2, 1)), list(text(1, 1)))}, 0},
		"two indexes at once":      {[]*outline{commit(7, 4, list(text(3, 1, 1), key(3)), list(text(1, 1), key(1)))}, 0},
		"a scalar index alone":     {[]*outline{commit(7, 4, list(key(3)), list(key(1)))}, 1},
		"the same beside optimize": {[]*outline{commit(7, 4, list(key(3)), list(key(1))), {version: 7, operation: opRewrite}, commit(7, 8, list(key(7)), list(key(3)))}, 0},
	} {
		finder := newBuildFinder()
		for _, o := range c.commits {
			finder.add(o)
		}
		if builds, _ := finder.builds(); len(builds) != c.builds {
			t.Errorf("%s: the builds are %v, want %d", name, builds, c.builds)
		}
	}
}
