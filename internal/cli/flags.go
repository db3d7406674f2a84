package cli

import (
	"context"
	"log/slog"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
)

func parseID[ID ~int64](what, s string) (ID, error) {
	id, err := strconv.ParseInt(s, 10, 64)
	if err != nil || id <= 0 {
		return 0, exit.Usagef("%q is not the id of a %s: a whole number from 1", s, what)
	}
	return ID(id), nil
}

// filled refuses flags with an empty value, which usually come from an unset variable in a script. The command would
// take them as "any", which is hardly what was meant.
func filled(cmd *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && (f.Value.String() == "" || f.Value.String() == "[]") {
			return exit.Usagef("--%s is empty; give it a value or leave it out", name)
		}
	}
	return nil
}

// parsePairs reads KEY=VALUE arguments.
func parsePairs(flag string, list []string) (map[string]string, error) {
	out := map[string]string{}
	for i, s := range list {
		key, value, ok := strings.Cut(s, "=")
		if !ok || key == "" {
			return nil, exit.Usagef("%s number %d is not KEY=VALUE", flag, i+1) // it may be a secret
		}
		if _, twice := out[key]; twice {
			return nil, exit.Usagef("%s %s is given twice", flag, key)
		}
		out[key] = value
	}
	return out, nil
}

const maxArgumentFile = 64 << 10

// textOrFile returns the text itself, or with @ in front the content of a file.
func textOrFile(flag, s string) (string, error) {
	path, isFile := strings.CutPrefix(s, "@")
	if !isFile {
		return s, nil
	}
	b, err := local.ReadFile(flag, path, maxArgumentFile)
	return strings.TrimSpace(string(b)), err
}

// complete lets the shell complete a flag's words.
func (a *cli) complete(cmd *cobra.Command, flag string, words ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // the flag is not there: a mistake in this package that any run shows
	}
}

// staleRead lets a read be answered by one master from its own state.
func (a *cli) staleRead(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.stale, "stale", false, "let any master answer from its own state, which may lag behind the leader's")
	return cmd
}

func yesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVar(yes, "yes", false, "do it without asking")
}

// pathFlags name files or folders of this machine.
var pathFlags = []string{"data", "data-dir", "config", "python", "rules", "queries", "folder", "out", "ca", "token-file", "tls-ca", "tls-cert", "tls-key"}

// expandPathFlags leaves a path that exists as it is written: a journal in a folder named ~ has rules that protect tables.
func (a *cli) expandPathFlags(cmd *cobra.Command) error {
	for _, name := range pathFlags {
		flag := cmd.Flag(name)
		if flag == nil || !strings.HasPrefix(flag.Value.String(), "~") {
			continue
		}
		if _, err := os.Lstat(flag.Value.String()); err == nil {
			continue
		}
		if err := flag.Value.Set(a.ExpandHome(flag.Value.String())); err != nil {
			return err
		}
	}
	return nil
}

func catalogFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "catalog", "", "the catalog to use for a URI that is outside all catalogs' roots")
}

const tableHelp = `TABLE is CATALOG/NAME, a URI such as s3://lake/db/items.lance, or a path. NAME alone is enough if it is unique.`

// table returns what the master calls the table that an argument stands for.
func (a *cli) table(ctx context.Context, arg string) (table string, err error) {
	err = a.withClient(func(c *client.Client) error {
		table, err = flow.Namer(c).Table(ctx, arg)
		return err
	})
	return table, err
}

// callsNobody refuses flags of the root that mean nothing to a command that calls no master.
func callsNobody(cmd *cobra.Command) error {
	for _, name := range []string{"addr", "token-file", "tls-ca", "tls-cert", "tls-key"} {
		if cmd.Flags().Changed(name) {
			return exit.Usagef("%s calls no master: --%s means nothing to it", cmd.CommandPath(), name)
		}
	}
	return nil
}

func (a *cli) logLevelFlag(cmd *cobra.Command, level *string, otherwise string) {
	cmd.Flags().StringVar(level, "log-level", otherwise, "debug, info, warn or error")
	a.complete(cmd, "log-level", "debug", "info", "warn", "error")
}

func logLevel(name string) (level slog.Level, err error) {
	if err := level.UnmarshalText([]byte(name)); err != nil {
		return level, exit.Usagef("--log-level %q is not debug, info, warn or error", name)
	}
	return level, nil
}

func timeoutFlag(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, "timeout", defaultWait, "how long to wait")
}

func slotFlags(cmd *cobra.Command, builds, short *int) {
	cmd.Flags().IntVar(builds, "slots", 0, "how many index builds run at once; default: one per 16 processors and 64 GB of job memory, at least 1")
	cmd.Flags().IntVar(short, "short-slots", 0, "how many other jobs run at once; default: 8 per processor, as memory allows, at most 32")
}

// jobMemory returns the bytes that --job-memory stands for.
func jobMemory(mb int64) (int64, error) {
	if mb < 0 || mb > math.MaxInt64>>20 {
		return 0, exit.Usagef("--job-memory %d is out of range; give it in MiB, as 4096", mb)
	}
	return mb << 20, nil
}
