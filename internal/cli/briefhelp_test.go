package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestTheHelpOfLearnShowsTheCommonFlagsAndWhereTheOthersAre(t *testing.T) {
	_, help, _ := newSession(t).lancemaster(t, "learn", "--help")
	_, helpOfRun, _ := newSession(t).lancemaster(t, "run", "--help")
	const page = "docs/reference/cli/learn.md"

	if strings.Count(help, "\n      --") != 5 || !strings.Contains(help, page) {
		t.Errorf("the help is %s", help)
	}
	eachCommand(t, func(cmd *cobra.Command, _ []string) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if cmd.Name() == "learn" && !f.Hidden && !strings.Contains(help+helpOfRun, " --"+f.Name+" ") {
				t.Errorf("--%s is not where the help says", f.Name)
			}
		})
	})
}

func TestTheFirstScreenOfTheHelpIsForOneFolder(t *testing.T) {
	_, help, _ := newSession(t).lancemaster(t, "--help")
	lines := strings.Split(help, "\n")[:24]
	screen := strings.Join(lines, "\n")

	for _, line := range lines {
		if len(line) > 80 {
			t.Errorf("this line does not fit 80 columns: %s", line)
		}
	}
	for _, name := range []string{"scan", "learn", "run", "up", "status", "reclaim", "verify", "repair", "undo"} {
		if !strings.Contains(screen, "\n  "+name+" ") {
			t.Errorf("the first screen lacks the command %s", name)
		}
	}
	if word := regexp.MustCompile(`(?i)\b(master|worker|cluster|catalog|backend|certificate|token|tls)`).FindString(screen); word != "" {
		t.Errorf("the first screen says %q:\n%s", word, screen)
	}
	if !regexp.MustCompile(`(?s)\n  completion .*\n  cluster .*\n  backend .*\n  tls .*\nConnection Flags:\n +--addr `).MatchString(help) {
		t.Errorf("clusters, backends, certificates and the connection flags do not come last:\n%s", help)
	}
}
