package rule

import (
	"slices"
	"strings"
	"testing"
)

func TestForgetting(t *testing.T) {
	rules := []Rule{
		{Tables: "local/**"}, {Tables: "local/logs/**"}, {Tables: "local/logs/a"}, {Tables: "local/logs/b", Never: []string{"cleanup"}},
		{Tables: "local/items"}, {Tables: "other/**"},
	}
	for patterns, want := range map[string]struct{ removed, kept string }{
		"local/**":                   {removed: "local/** local/items local/logs/** local/logs/a local/logs/b"},
		"local/logs/**":              {removed: "local/logs/** local/logs/a", kept: "local/logs/b"},
		"local/logs/** local/logs/b": {removed: "local/logs/** local/logs/a local/logs/b"},
		"local/*":                    {removed: "local/items"},
		"local/*/*":                  {removed: "local/logs/a", kept: "local/logs/b"},
		"local/none/*":               {removed: "local/none/*"},
	} {
		removed, kept := Forgetting(rules, strings.Fields(patterns))

		slices.Sort(removed)
		if strings.Join(removed, " ") != want.removed || strings.Join(kept, " ") != want.kept {
			t.Errorf("%s removes %q and keeps %q, want %+v", patterns, removed, kept, want)
		}
	}
}

func TestForgettingKeepsAProtectionAgainstARuleThatOverlaps(t *testing.T) {
	rules := []Rule{{Tables: "local/*/events"}, {Tables: "local/logs/*", Never: []string{"CLEANUP"}}}

	removed, kept := Forgetting(rules, []string{"local/logs/**"})

	if len(removed) > 0 || !slices.Equal(kept, []string{"local/logs/*"}) {
		t.Errorf("it removes %q and keeps %q", removed, kept)
	}
}
