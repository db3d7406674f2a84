package output

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func TestWrappingKeepsWordsAndCommandsWhole(t *testing.T) {
	prose := rapid.StringMatching(`([a-z]{1,9}('s|,|;)? ){2,30}`)
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringOf(rapid.RuneFrom([]rune("ab ;,:'\"()\\\nü"))).Draw(t, "name")
		command := remedy.Lancemaster("index", "create", name, "vector", "--replace", "--recall", "0.95")
		before := prose.Draw(t, "before") + "run:"
		page := &Page{width: rapid.IntRange(20, 60).Draw(t, "width")}

		page.Printf("%s %v", before, command)

		lines := strings.Split(page.String(), "\n")
		if lines[len(lines)-1] != "  "+command.String() {
			t.Fatalf("the command is broken: %q", lines)
		}
		lines = lines[:len(lines)-1]
		if !slices.Equal(strings.Fields(strings.Join(lines, " ")), strings.Fields(before)) ||
			slices.ContainsFunc(lines, func(line string) bool { return len(line) > page.width }) {
			t.Fatalf("the prose is %q", lines)
		}
	})
}

func TestALongTextGetsALineOfItsOwnOnANarrowTerminal(t *testing.T) {
	for width, want := range map[int]string{
		30: "JOB  STATE\n1    NOT_COMMITTED\n  a file is damaged; restore …\n2    PENDING\n",
		70: "JOB  STATE          WHY\n1    NOT_COMMITTED  a file is damaged; restore it\n2    PENDING        -\n",
	} {
		out := &Page{width: width}
		table := out.Table("JOB", "STATE").Last("WHY")
		table.Row(1, "NOT_COMMITTED", "a file is damaged; restore it")
		table.Row(2, "PENDING", "")
		if table.End(); out.text.String() != want {
			t.Errorf("with %d columns:\n%s", width, &out.text)
		}
	}
}
