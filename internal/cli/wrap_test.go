package cli

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

func TestWrappingKeepsWordsAndCommandsWhole(t *testing.T) {
	prose := rapid.StringMatching(`([a-z]{1,9}('s|,|;)? ){2,30}`)
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringOf(rapid.RuneFrom([]rune("ab ;,:'\"()\\\nü"))).Draw(t, "name")
		command := "lancemaster index create " + safetext.Quoted(name) + " vector --replace --recall 0.95"
		before := prose.Draw(t, "before") + "run:"
		after := prose.Draw(t, "after")
		width := rapid.IntRange(20, 60).Draw(t, "width")

		lines := strings.Split(wrapped(before+" "+command+"; "+after, width), "\n")
		at := slices.Index(lines, "  "+command)
		if at < 0 {
			t.Fatalf("the command is broken: %q", lines)
		}
		lines = slices.Delete(lines, at, at+1)
		if !slices.Equal(strings.Fields(strings.Join(lines, " ")), strings.Fields(before+" "+after)) ||
			slices.ContainsFunc(lines, func(line string) bool { return len(line) > width }) {
			t.Fatalf("the prose is %q", lines)
		}
		if got := clauses("it fails; " + command + "; or not"); len(got) != 3 || got[1] != command {
			t.Fatalf("the clauses are %q", got)
		}
	})
}
