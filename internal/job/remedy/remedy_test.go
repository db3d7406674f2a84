package remedy

import (
	"slices"
	"testing"
)

func TestAStepKeepsItsArgumentsAndQuotesItsLine(t *testing.T) {
	const table = "lake/it's; mine"
	step := Run("rebuild it with", Lancemaster("index", "create", Table, Table)).For(table).For("lake/other")

	if want := (Command{"lancemaster", "index", "create", table, "TABLE"}); !slices.Equal(step.Command, want) {
		t.Errorf("the command is %q, want %q", step.Command, want)
	}
	const want = `it is wrong; rebuild it with: lancemaster index create 'lake/it'\''s; mine' TABLE`
	if got := step.After("it is wrong"); got != want {
		t.Errorf("the line is %s, want %s", got, want)
	}
}

func TestTwoStepsKeepOneCommand(t *testing.T) {
	retry := Run("once it is fixed", Lancemaster("job", "retry", "7"))
	for want, first := range map[string]Step{
		"once it is fixed: lancemaster job retry 7": {},
		"make room, then: lancemaster job retry 7":  Do("make room"),
		"lancemaster doctor":                        Run("", Lancemaster("doctor")),
	} {
		if got := first.Before(retry).Next; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
