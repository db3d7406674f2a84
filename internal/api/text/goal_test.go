package text

import (
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestARetentionIsNotRounded(t *testing.T) {
	for keep, want := range map[time.Duration]string{0: "all", time.Duration(times.Forever): "forever", 48 * time.Hour: "2d", 71 * time.Hour: "71h", 36*time.Hour + 30*time.Minute: "36h30m"} {
		if got := Retention(rule.Rule{KeepVersions: times.Duration(keep)}); got != want {
			t.Errorf("%s: got %s, want %s", keep, got, want)
		}
	}
}

func TestColumns(t *testing.T) {
	for s, want := range map[string][]string{
		"": {}, " , ": {}, "a, b ,c": {"a", "b", "c"}, `"a,b", c`: {"a,b", "c"}, `in"ch`: {`in"ch`}, `"""a"""`: {`"a"`},
	} {
		if got := ParseColumns(s); got == nil || !slices.Equal(got, want) || !slices.Equal(ParseColumns(FormatColumns(want)), want) {
			t.Errorf("%s is read as %q, and written as %s", s, got, FormatColumns(want))
		}
	}
}
