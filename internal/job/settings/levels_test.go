package settings

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// TestLevelBringsSettings: a level's settings come with the command that raises it
// and are refused before. The test has those of level 1, and adds one.
func TestLevelBringsSettings(t *testing.T) {
	known := defs
	t.Cleanup(func() { defs = known })
	before := slices.DeleteFunc(slices.Clone(known), func(d Def) bool { return d.Level > 1 })
	var newer bool
	added := flag("zz.newer", "a setting of level 3", func(*Settings) *bool { return &newer })
	added.Level = 3
	defs = append(slices.Clone(before), added)

	all := Defaults()
	levelOne := all[:len(before)]
	off := all[len(before):]
	on := []Value{{Name: added.Name, Value: "true"}}
	for _, d := range []struct {
		above, upTo int32
		want        []Value
	}{{0, 1, levelOne}, {0, 2, levelOne}, {0, 3, all}, {1, 2, nil}, {3, 4, nil}, {1, 3, off}, {2, 3, off}} {
		if got := LevelDefaults(d.above, d.upTo); !slices.Equal(got, d.want) {
			t.Errorf("the levels above %d up to %d bring %v, not %v", d.above, d.upTo, got, d.want)
		}
	}
	for _, c := range []struct {
		from, to int32
		values   []Value
		good     bool
	}{
		{0, 1, all, false}, {0, 1, levelOne, true}, {1, 2, on, false}, {1, 2, nil, true},
		{2, 3, nil, false}, {2, 3, []Value{{Name: added.Name, Value: "perhaps"}}, false}, {2, 3, on, true},
	} {
		got, refusal := CheckLevelValues(c.values, c.from, c.to)
		if (refusal == nil) != c.good || c.good && !slices.Equal(got, c.values) {
			t.Errorf("from level %d to %d, %v became %v, %v", c.from, c.to, c.values, got, refusal)
		}
	}
	newer = false
	var s Settings
	if _, refusal := SetAt(&s, 2, on[0]); refusal == nil || refusal.Code != refuse.CodeUnsupportedLevel || newer {
		t.Errorf("at level 2: %v, and the setting is %v", refusal, newer)
	}
	if _, refusal := SetAt(&s, 3, on[0]); refusal != nil || !newer {
		t.Errorf("at level 3: %v, and the setting is %v", refusal, newer)
	}
}
