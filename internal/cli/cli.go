package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/compat"
	"github.com/lancemaster/lancemaster/internal/config"
)

// Streams are what a command reads and writes.
type Streams struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
}

// Run runs one command line and returns the exit status. The arguments are without
// the program's name; env is as from os.Environ.
func Run(ctx context.Context, args, env []string, s Streams) int {
	return (&cli{Streams: s, env: env, now: time.Now, patience: 3 * time.Second}).run(ctx, args)
}

// cli is one run of the program.
type cli struct {
	Streams
	env []string
	// became is the user for whom this process has given up root, or 0.
	became int
	now    func() time.Time
	// patience is how long nothing may happen to a job until it is said what it waits for.
	patience time.Duration
	started  bool // the arguments were fine, the command itself has begun

	addr   string
	output string
	stale  bool
	// trusted: the network between this machine and the masters is, so that a token may go without TLS.
	trusted bool
	// plain: the master is one of up or run, which wants no token and no TLS, whatever is given for others.
	plain  bool
	access access
	typed  *bufio.Reader // what is typed in, once somebody was asked
	line   compat.Line   // knows the forms of the first release
}

func (a *cli) run(ctx context.Context, args []string) int {
	root := a.root()
	root.SetArgs(append([]string{}, args...)) // nil would mean those of the process
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil && !a.started {
		var u *usageError
		if !errors.As(err, &u) || u.command == "" {
			err = &usageError{message: err.Error(), command: cmd.CommandPath()}
		}
	}
	return a.report(err)
}

const rootLong = `lancemaster keeps searches on Lance and LanceDB tables fast and right, by itself. It builds each index to the recall
that you ask for, indexes new rows as they come, compacts small files, and removes old versions.

Commands that take a folder need no master. The others call one, such as that of "up". Each command has a --help.

Output is a table that fits the terminal; -o wide has more columns and cuts nothing; -o json is for
programs. An error goes to stderr as "lancemaster: CODE: message", and below it "next: what to do".

Exit status: 0 done, 1 failed, 2 wrong usage. Commands that wait for a job also use
3 not committed, 4 unknown, 5 timed out, 6 damage or wrong rows; their help says so.`

func (a *cli) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "lancemaster",
		Short: "Keep searches on Lance and LanceDB tables fast and right, automatically",
		Long:  rootLong,
		Example: `  lancemaster run ~/tables --index vector
  lancemaster status ~/tables
  lancemaster up ~/tables`,
		Version:                    versionText(),
		SilenceErrors:              true,
		SilenceUsage:               true,
		SuggestionsMinimumDistance: 2,
		Args:                       cobra.ArbitraryArgs,
		CompletionOptions:          cobra.CompletionOptions{DisableDefaultCmd: true},
		PersistentPreRunE:          a.checkGlobals,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return &usageError{message: err.Error(), command: cmd.CommandPath()}
	})
	f := root.PersistentFlags()
	f.StringVar(&a.addr, "addr", a.getenv("LANCEMASTER_ADDR", defaultAddress),
		"a master's host:port or unix:/path, or several with commas; LANCEMASTER_ADDR gives the default")
	f.StringVarP(&a.output, "output", "o", "table", "table, wide or json")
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
	a.line.Attach(root, a.program())
	anySpelling(root)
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
		return &usageError{message: fmt.Sprintf("%s needs one of: %s", cmd.CommandPath(), strings.Join(names, ", ")), command: cmd.CommandPath()}
	}
	cmd.AddCommand(subcommands...)
	return cmd
}

// leaf is a command that does something. The usage line names its arguments after the command's name. One in brackets
// may be left out; one with dots may be repeated.
func (a *cli) leaf(cmd *cobra.Command, run func(ctx context.Context, cmd *cobra.Command, args []string) error) *cobra.Command {
	explained(cmd)
	cmd.Args = namedArgs(strings.Fields(cmd.Use)[1:])
	cmd.DisableFlagsInUseLine = false
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a.started = true
		err := a.line.Run(cmd.Context(), args, func(args []string) error { return run(cmd.Context(), cmd, args) })
		if unclear, ok := errors.AsType[api.NameError](err); ok {
			err = usagef("%v", unclear)
		}
		var u *usageError
		if errors.As(err, &u) && u.command == "" {
			u.command = cmd.CommandPath()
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
			return usagef("%s is missing", names[len(args)]).of(cmd)
		case most >= 0 && len(args) > most:
			return usagef("unexpected argument %q", args[most]).of(cmd)
		}
		return nil
	}
}

func unknownCommand(cmd *cobra.Command, name string) error {
	u := usagef("unknown command %q for %s", name, cmd.CommandPath()).of(cmd)
	if s := cmd.SuggestionsFor(name); len(s) > 0 {
		u.message += fmt.Sprintf("; did you mean %s?", strings.Join(s, " or "))
	}
	return u
}

// forms are what -o may be.
var forms = []string{"table", "wide", "json"}

func (a *cli) checkGlobals(cmd *cobra.Command, args []string) error {
	if !slices.Contains(forms, a.output) && !compat.IsOldOutput(a.output) {
		return usagef("-o %q is not table, wide or json", a.output).of(cmd)
	}
	// A mistyped LANCEMASTER_ADDR would leave the default in force, which may be another cluster.
	if name, meant := config.Mistyped(a.env, variables); name != "" {
		return usagef("the variable %s is not known; did you mean %s? Rename or unset it", name, meant).of(cmd)
	}
	a.warnOfIgnoredVariables(cmd)
	if err := a.expandPathFlags(cmd); err != nil {
		return err
	}
	return a.line.Check(cmd, args)
}

// variables are those of the environment that commands read, beside those of the configuration's keys.
var variables = []string{
	"LANCEMASTER_ADDR", "LANCEMASTER_CLIENT_NAME", "LANCEMASTER_CONFIG", "LANCEMASTER_TLS_CA", "LANCEMASTER_TLS_CERT", "LANCEMASTER_TLS_KEY",
	"LANCEMASTER_TLS_SERVER_NAME", "LANCEMASTER_TOKEN", "LANCEMASTER_TOKEN_FILE",
}

func (a *cli) getenv(name, otherwise string) string {
	if v := getenv(a.env, name); v != "" {
		return v
	}
	return otherwise
}

func getenv(env []string, name string) string {
	for _, kv := range env {
		if v, ok := strings.CutPrefix(kv, name+"="); ok && v != "" {
			return v
		}
	}
	return ""
}

// complete lets the shell complete a flag's words.
func (a *cli) complete(cmd *cobra.Command, flag string, words ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // the flag is not there: a mistake in this package that any run shows
	}
}

// staleRead lets a read be answered by one master from its own state.
func (a *cli) staleRead(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.stale, "stale", false, "have the first master that answers do so from its own state, which may be behind")
	return cmd
}

// connect makes a client for the addresses given; the caller closes it.
func (a *cli) connect() (*client.Client, error) {
	addresses, err := client.ParseAddresses(a.addr)
	if err != nil {
		return nil, usagef("%s: %v", a.access.source("addr"), err)
	}
	cfg := client.Config{Addresses: addresses, Stale: a.stale, TrustedNetwork: a.trusted, Timeout: a.line.CallTimeout()}
	cfg.Alias = a.line.ClientName(a.getenv)
	if a.plain {
		return client.New(cfg)
	}
	if cfg.Token, err = a.token(); err != nil {
		return nil, err
	}
	if cfg.TLS, err = a.access.tls(); err != nil {
		return nil, err
	}
	if a.addr == defaultAddress && !a.access.namesMaster() {
		cfg.Addresses[0] = compat.DefaultAddress(context.Background(), defaultAddress, config.FormerAdminListen, cfg.TLS)
	}
	return client.New(cfg)
}

// show calls a master and prints its answer: as JSON, or as people writes it for people.
func show[T any](a *cli, call func(*client.Client) (T, error), people func(*page, T)) error {
	return a.withClient(func(c *client.Client) error {
		answer, err := call(c)
		if err != nil {
			return err
		}
		return a.print(answer, func(out *page) { people(out, answer) })
	})
}

// withClient runs f with a client.
func (a *cli) withClient(f func(*client.Client) error) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}
