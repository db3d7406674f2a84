package repeats_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/cli"
	"github.com/lancemaster/lancemaster/internal/cli/repeats"
	"github.com/lancemaster/lancemaster/internal/cli/stubcli"
)

var plainType = regexp.MustCompile(`^(bool|duration|float64|u?int\d*)$`)

// pairs are values to try on a flag, until it takes both.
var pairs = [][2]string{{"first", "second"}, {"1", "0"}, {"1s", "2s"}, {"0.8", "0.9"}, {"1MB", "2MB"}, {"lance-3.0", "lance-4.0"}}

func TestNoFlagDropsAValueSilently(t *testing.T) {
	for _, program := range []func() *cobra.Command{cli.Command, func() *cobra.Command { return stubcli.Command(io.Discard, io.Discard) }} {
		eachFlag(program(), func(path []string, name string) {
			flag, pair, said := giveTwice(t, program, path, name)

			named := strings.Contains(said, "--"+name+" takes one value")
			kept := flag.Value.String()
			switch {
			case plainType.MatchString(flag.Value.Type()), name == "output":
				if named {
					t.Errorf("%s --%s cannot be overridden quietly: %s", path, name, said)
				}
			case !named && !strings.Contains(kept, pair[0]+","+pair[1]):
				t.Errorf("%s --%s keeps only %q of %q", path, name, kept, pair)
			}
		})
	}
}

func eachFlag(cmd *cobra.Command, visit func(path []string, name string)) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { visit(strings.Fields(cmd.CommandPath())[1:], f.Name) })
	for _, sub := range cmd.Commands() {
		eachFlag(sub, visit)
	}
}

// giveTwice parses a flag with two values, and returns what the checks before the command say.
func giveTwice(t *testing.T, program func() *cobra.Command, path []string, name string) (*pflag.Flag, [2]string, string) {
	t.Helper()
	for _, pair := range pairs {
		cmd, _, err := program().Find(path)
		if err != nil {
			t.Fatal(err)
		}
		if cmd.ParseFlags([]string{"--" + name + "=" + pair[0], "--" + name + "=" + pair[1]}) != nil {
			continue
		}
		var warnings strings.Builder
		err = repeats.Check(cmd, slog.New(slog.NewTextHandler(&warnings, nil)))
		return cmd.Flag(name), pair, fmt.Sprint(warnings.String(), err)
	}
	t.Fatalf("%s --%s takes none of the pairs; add one", path, name)
	return nil, [2]string{}, ""
}

func TestRepeatedFlags(t *testing.T) {
	for line, want := range map[string]struct {
		status int
		says   string
	}{
		"token create ci --role read --tables a --tables b --addr unix:/none": {2, "--tables takes one value, and 2 were given; keep one"},
		"config show --node-id same --node-id same":                           {0, "same"},
		"config show --log-level debug --log-level warn -o wide -o json":      {0, `"value": "warn"`},
		"config show --node-id a --node-id b":                                 {0, "--node-id takes one value, and 2 were given; the last one counts"},
	} {
		var out bytes.Buffer

		status := cli.Run(t.Context(), strings.Fields(line), nil, cli.Streams{Out: &out, Err: &out})

		if status != want.status || !strings.Contains(out.String(), want.says) {
			t.Errorf("%s: exit status %d, want %d and %q:\n%s", line, status, want.status, want.says, &out)
		}
	}
}
