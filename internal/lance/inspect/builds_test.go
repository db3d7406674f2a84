package inspect

import (
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// The commits have the shapes that these releases write for create_index and for optimize().
func TestAnOptimizeOfAnOlderLanceIsNoBuild(t *testing.T) {
	text := func(version int64, tails int, fragments ...uint32) lance.Segment {
		covers := roaring.BitmapOf(append(fragments, uint32(version))...)
		return lance.Segment{Name: "text", BuiltFrom: version, FullText: true, Tails: tails, Bytes: 1000 * uint64(version), Covers: covers}
	}
	sized := func(s lance.Segment, bytes uint64) []lance.Segment {
		s.Bytes = bytes
		return []lance.Segment{s}
	}
	key := func(version int64) lance.Segment { return lance.Segment{Name: "key", BuiltFrom: version} }
	commit := func(major int32, version int64, added, removed []lance.Segment) *lance.Outline {
		return &lance.Outline{Version: version, Writer: readers.Lance(major, 0), Operation: lance.OpCreateIndex, Added: added, Removed: removed}
	}
	list := func(s ...lance.Segment) []lance.Segment { return s }
	for name, c := range map[string]struct {
		commits []*lance.Outline
		builds  int
	}{
		"Lance 2 replaces":         {[]*lance.Outline{commit(2, 4, list(text(3, 0, 1)), nil)}, 1},
		"Lance 2 optimizes":        {[]*lance.Outline{commit(2, 4, list(text(3, 0, 1)), list(text(1, 0)))}, 0},
		"Lance 7 replaces":         {[]*lance.Outline{commit(7, 4, list(text(3, 1, 1)), list(text(1, 1)))}, 1},
		"after an optimize":        {[]*lance.Outline{commit(7, 4, list(text(3, 1, 1)), list(text(1, 2)))}, 1},
		"all old rows are gone":    {[]*lance.Outline{commit(7, 4, list(text(3, 1)), list(text(1, 1)))}, 0},
		"Lance 7 optimizes again":  {[]*lance.Outline{commit(7, 4, list(text(3, 2, 1)), list(text(1, 2)))}, 0},
		"Lance 7 optimizes":        {[]*lance.Outline{commit(7, 4, list(text(3, 2, 1)), list(text(1, 1)))}, 0},
		"new rows without text":    {[]*lance.Outline{commit(7, 4, sized(text(3, 1, 1), 1000), list(text(1, 1)))}, 0},
		"the same merges two":      {[]*lance.Outline{commit(7, 4, sized(text(3, 1, 1), 1100), list(text(1, 2)))}, 0},
		"old rows without text":    {[]*lance.Outline{commit(7, 4, list(text(3, 1, 1)), sized(text(1, 0), 0))}, 0},
		"the same rows again":      {[]*lance.Outline{commit(7, 4, sized(text(3, 1, 1), 1000), list(text(1, 1, 3)))}, 1},
		"Lance 10 replaces":        {[]*lance.Outline{commit(10, 4, sized(text(3, 1, 1), 1000), list(text(1, 1)))}, 1},
		"two indexes at once":      {[]*lance.Outline{commit(7, 4, list(text(3, 1, 1), key(3)), list(text(1, 1), key(1)))}, 0},
		"a scalar index alone":     {[]*lance.Outline{commit(7, 4, list(key(3)), list(key(1)))}, 1},
		"the same beside optimize": {[]*lance.Outline{commit(7, 4, list(key(3)), list(key(1))), {Version: 7, Operation: lance.OpRewrite}, commit(7, 8, list(key(7)), list(key(3)))}, 0},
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
