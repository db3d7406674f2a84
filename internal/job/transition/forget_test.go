package transition

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/usage"
)

func TestAForgottenPatternIsJournaledAsNames(t *testing.T) {
	observed := usage.Tables{{Name: "local/a*"}, {Name: "local/ab"}, {Name: "local/sub/c"}, {Name: "other/d"}}
	for given, want := range map[string][]string{
		"local/**":   {"local/a*", "local/ab", "local/sub/c"},
		"local/a*":   {"local/a*"},
		`local/a\*`:  {"local/a*"},
		"local/none": {"local/none"},
	} {
		if got := spellForgotten(observed, []string{given}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", given, got, want)
		}
	}
}
