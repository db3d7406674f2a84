package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/repeats"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Run runs one command line and returns the exit status. The arguments are without
// the program's name; env is as from os.Environ.
func Run(ctx context.Context, args, env []string, s Streams) int {
	return newCLI(s, env).run(ctx, args)
}

// Streams are what a command reads and writes.
type Streams = output.Streams

// cli is one run of the program.
type cli struct {
	*output.Console
	*local.Host
	access   access
	patience time.Duration // see [flow.Waiter]
	started  bool          // the arguments were fine, and the command itself has begun

	addr    string
	stale   bool
	trusted bool // the network to the masters is, so that a token may go without TLS
}

func newCLI(s Streams, env []string) *cli {
	a := &cli{Host: &local.Host{Env: env, Stdin: s.In}, patience: 3 * time.Second}
	a.Console = output.NewConsole(s, a.Getenv)
	a.Warn = a.Note
	return a
}

func (a *cli) run(ctx context.Context, args []string) int {
	root := a.root()
	root.SetArgs(append([]string{}, args...)) // nil would mean those of the process
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil && !a.started {
		var u *exit.UsageError
		if !errors.As(err, &u) || u.Command == "" {
			err = &exit.UsageError{Message: err.Error(), Command: cmd.CommandPath()}
		}
	}
	return a.Report(err)
}

const rootLong = `lancemaster keeps searches on Lance and LanceDB tables fast and accurate. By
default it only builds and updates indexes. With --keep-versions it also
compacts the tables, and deletes old versions. Each command has a --help.

Commands that take a folder need no running master, unless --addr or LANCEMASTER_ADDR names one. The other commands
call the master that "up" or "serve" runs.

Output is a table that fits the terminal. -o wide adds columns and truncates nothing, and -o json is for programs.
An error goes to stderr as "lancemaster: CODE: message", followed by a line "next: what to do".

Exit status: 0 done, 1 failed, 2 wrong usage. A command that has other statuses lists them in its help.`

func (a *cli) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "lancemaster",
		Short: "Keep searches on Lance and LanceDB tables fast and accurate",
		Long:  rootLong,
		Example: `  lancemaster learn ~/tables -- python3 app.py
  lancemaster run ~/tables
  lancemaster run ~/tables --index vector --keep-versions 7d
  lancemaster status ~/tables`,
		Version:                    versionText(),
		SilenceErrors:              true,
		PersistentPreRunE:          a.checkGlobals,
		SilenceUsage:               true,
		SuggestionsMinimumDistance: 2,
		Args:                       cobra.ArbitraryArgs,
		CompletionOptions:          cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return &exit.UsageError{Message: err.Error(), Command: cmd.CommandPath()}
	})
	f := root.PersistentFlags()
	f.StringVar(&a.addr, "addr", a.Getenv("LANCEMASTER_ADDR", local.DefaultAddress),
		"a master's host:port or unix:/path, or several with commas; also LANCEMASTER_ADDR")
	f.StringVarP(&a.Format, "output", "o", "table", "table, wide or json")
	a.accessFlags(f)
	a.complete(root, "output", forms...)
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return unknownCommand(cmd, args[0])
	}
	root.AddCommand(a.commands()...)
	root.SetHelpFunc(a.help)
	root.SetHelpCommand(a.helpCmd())
	root.InitDefaultHelpCmd()
	anySpelling(root)
	repeats.Guard(root)
	return root
}

// explained completes a command's help.
func explained(cmd *cobra.Command) {
	if cmd.Long == "" {
		cmd.Long = cmd.Short + "."
	}
	if !strings.Contains(cmd.Long, "Exit status: ") {
		cmd.Long = strings.TrimSpace(cmd.Long) + "\n\n" + exitPlain
	}
}

// group is a command that only has subcommands.
func (a *cli) group(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	explained(cmd)
	cmd.Args = cobra.ArbitraryArgs
	cmd.SuggestionsMinimumDistance = 2
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		var names []string
		for _, c := range cmd.Commands() {
			names = append(names, c.Name())
		}
		return &exit.UsageError{Message: fmt.Sprintf("%s needs one of: %s", cmd.CommandPath(), strings.Join(names, ", ")), Command: cmd.CommandPath()}
	}
	cmd.AddCommand(subcommands...)
	return cmd
}

// action is what a command does.
type action func(ctx context.Context, cmd *cobra.Command, args []string) error

// leaf is a command that does something. The usage line names its arguments after the command's name. One in brackets
// may be left out; one with dots may be repeated.
func (a *cli) leaf(cmd *cobra.Command, run action) *cobra.Command {
	explained(cmd)
	cmd.Args = namedArgs(strings.Fields(cmd.Use)[1:])
	cmd.DisableFlagsInUseLine = false
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a.started = true
		err := run(cmd.Context(), cmd, args)
		if unclear, ok := errors.AsType[api.NameError](err); ok {
			err = exit.Usagef("%v", unclear)
		}
		var u *exit.UsageError
		if errors.As(err, &u) && u.Command == "" {
			u.Command = cmd.CommandPath()
		}
		return err
	}
	return cmd
}

func namedArgs(names []string) cobra.PositionalArgs {
	least, most := 0, len(names)
	for _, n := range names {
		if !strings.HasPrefix(n, "[") {
			least++
		}
		if strings.Contains(n, "...") {
			most = -1
		}
	}
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return exit.Usagef("%s is missing", names[len(args)]).Of(cmd)
		case most >= 0 && len(args) > most:
			return exit.Usagef("unexpected argument %q", args[most]).Of(cmd)
		}
		return nil
	}
}

func unknownCommand(cmd *cobra.Command, name string) error {
	u := exit.Usagef("unknown command %q for %s", name, cmd.CommandPath()).Of(cmd)
	if s := cmd.SuggestionsFor(name); len(s) > 0 {
		u.Message += fmt.Sprintf("; did you mean %s?", strings.Join(s, " or "))
	}
	return u
}

// forms are what -o may be.
var forms = []string{"table", "wide", "json"}

func (a *cli) checkGlobals(cmd *cobra.Command, _ []string) error {
	format := a.Getenv("LANCEMASTER_LOG_FORMAT", "")
	if flag := cmd.Flag("log-format"); flag != nil && flag.Changed {
		format = flag.Value.String()
	}
	if err := repeats.Check(cmd, a.warningLog(format)); err != nil {
		return err
	}
	if !slices.Contains(forms, a.Format) {
		return exit.Usagef("-o %q is not table, wide or json", a.Format).Of(cmd)
	}
	// A mistyped LANCEMASTER_ADDR would leave the default in effect, which may be another cluster.
	if name, meant := config.Mistyped(a.Env, variables); name != "" {
		return exit.Usagef("the variable %s is not known; did you mean %s? Rename or unset it", name, meant).Of(cmd)
	}
	a.warnOfIgnoredVariables(cmd)
	if err := a.expandPathFlags(cmd); err != nil {
		return err
	}
	if remedy.Command(strings.Fields(cmd.CommandPath())).CallsMaster() {
		a.Complete = a.forSameMaster
	}
	return nil
}

// variables are those of the environment that commands read, beside those of the configuration's keys.
var variables = []string{
	"LANCEMASTER_ADDR", "LANCEMASTER_CLIENT_NAME", "LANCEMASTER_CONFIG", "LANCEMASTER_HEALTH_PORT", "LANCEMASTER_TLS_CA", "LANCEMASTER_TLS_CERT",
	"LANCEMASTER_TLS_KEY", "LANCEMASTER_TLS_SERVER_NAME", "LANCEMASTER_TOKEN", "LANCEMASTER_TOKEN_FILE", holdVariable,
	pinVariable, pinVersionVariable, pinURIVariable,
}

// commands are the commands of the root, in no order: help sorts them.
func (a *cli) commands() []*cobra.Command {
	return []*cobra.Command{
		a.upCmd(), a.runCmd(), a.learnCmd(), a.statusCmd(), a.serveCmd(), a.workerCmd(),
		a.indexCmd(), a.tableCmd(), a.keepCmd(), a.ruleCmd(), a.planCmd(), a.applyCmd(), a.jobCmd(), a.catalogCmd(), a.backendCmd(), a.settingsCmd(),
		a.verifyCmd(), a.repairCmd(), a.undoCmd(), a.reclaimCmd(), a.holdCmd(), a.pinCmd(),
		a.clusterCmd(), a.snapshotCmd(), a.tokenCmd(),
		a.healthCmd(), a.doctorCmd(), a.scanCmd(), a.configCmd(), a.tlsCmd(), a.versionCmd(), a.completionCmd(),
	}
}

// What help says of the exit statuses.
const (
	exitPlain = "Exit status: 0 done, 1 failed, 2 wrong usage."
	exitWait  = `Exit status: 0 committed or nothing to do, 1 failed, 2 wrong usage, 3 not committed, 4 unknown, 5 timed out.`
)

// Command is the whole command line, for making reference pages, man pages and completions. Do not run it: its defaults
// are those of an empty environment.
func Command() *cobra.Command { return newCLI(Streams{}, nil).root() }
