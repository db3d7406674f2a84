package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// jargon finds words that have a better-known term, and the codes of the backend protocol.
var jargon = regexp.MustCompile(`(?i:\b(care|anew|datasets?|tend(s|ed|ing)?|upkeep|fold(s|ed|ing)?|worn|teller|fence[sd]?|` +
	`makes? way|pass(es|ed) on|in force|chores?|setbacks?|hopeless|does no harm|(is|are) well|holds? (an |its )?index names?|locators?|epochs?|invocations?)\b)|` +
	`\b(NATIVE_|PRE_INVOCATION|CHILD_REAPED|NO_TRUSTED_RESULT|NOT_ENQUEUED|NOT_REQUIRED|IF_CONDITION|MARK_RUNNING|[A-Z]+_BEFORE_DISPATCH|HOLDS|REFRESH  )`)

// released finds the flags, settings and pages whose names have such words, and stay.
var released = regexp.MustCompile(`--[a-z-]+|\b[a-z_]+\.[a-z_]+\b`)

func checkWords(t *testing.T, where, text string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if word := jargon.FindString(released.ReplaceAllString(line, "")); word != "" {
			t.Errorf("%s says %q: %s", where, word, strings.TrimSpace(line))
		}
	}
}

func TestHelpHasNoJargon(t *testing.T) {
	eachCommand(t, func(cmd *cobra.Command, _ []string) {
		checkWords(t, "the help of "+cmd.CommandPath(), strings.Join([]string{cmd.Short, cmd.Long, cmd.LocalFlags().FlagUsages()}, "\n"))
	})
}

// TestGolden makes sure that the stories have what the commands print.
func TestDefaultOutputHasNoJargon(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, path := range files {
		story, err := os.ReadFile(path)
		ok(t, err)
		command := ""
		for line := range strings.Lines(string(story)) {
			switch {
			case strings.HasPrefix(line, "$ "):
				command = strings.TrimSpace(line)
			case strings.HasPrefix(line, "#"), strings.HasPrefix(line, "@ "):
			case !strings.Contains(command, "-o json") && !strings.Contains(command, "-o wide"):
				checkWords(t, path+": "+command, line)
			}
		}
	}
}

func TestEachCommandBelongsToATask(t *testing.T) {
	for _, cmd := range Command().Commands() {
		grouped := slices.ContainsFunc(tasks, func(g helpGroup) bool { return slices.Contains(g.names, cmd.Name()) })
		if !grouped && !cmd.Hidden {
			t.Errorf("%s is in no group of the help: add it to tasks", cmd.Name())
		}
	}
}

func TestEachFlagOfRunHasAGroup(t *testing.T) {
	_, help, _ := newSession(t).lancemaster(t, "run", "--help")
	if !regexp.MustCompile(`\nOther Flags:\n  -h, --help.*\n\n`).MatchString(help) {
		t.Errorf("add the other flags to ruleFlagGroups:\n%s", help)
	}
}
