package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestTheHelpOfLearnShowsTheCommonFlagsAndWhereTheOthersAre(t *testing.T) {
	_, help, _ := newSession(t).lancemaster(t, "learn", "--help")
	_, helpOfRun, _ := newSession(t).lancemaster(t, "run", "--help")
	const page = "docs/reference/cli/learn.md"
	reference, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}

	if strings.Count(help, "\n      --") != 5 || !strings.Contains(help, page) {
		t.Errorf("the help is %s", help)
	}
	eachCommand(t, func(cmd *cobra.Command, _ []string) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			listed := " --" + f.Name + " "
			if cmd.Name() == "learn" && !f.Hidden && f.Name != "help" &&
				(!strings.Contains(help+helpOfRun, listed) || !strings.Contains(string(reference), listed)) {
				t.Errorf("--%s is not where the help says", f.Name)
			}
		})
	})
}
