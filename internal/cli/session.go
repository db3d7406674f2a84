package cli

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// sessionLimit is how long a session may take, if nothing else is said.
const sessionLimit = 12 * time.Hour

const readHelp = `With DIR or URI, the command reads that folder's journal, so it needs no master and starts no job. If --addr or
LANCEMASTER_ADDR is set, the command calls that master instead.`

// localFlags are those of a master and a worker in this process.
type localFlags struct {
	local.Options
	memory  int64 // MiB
	level   string
	limit   time.Duration
	catalog []string // KEY=VALUE
}

func (a *cli) addLocalFlags(cmd *cobra.Command, o *localFlags) {
	f := cmd.Flags()
	f.StringVar(&o.Data, "data", "", "folder of the journal and the state; default: DIR/.lancemaster")
	f.StringVar(&o.Python, "python", "", "the Python to build indexes with; default: python3 beside this program, else in PATH")
	f.Int64Var(&o.memory, "job-memory", 0, "MiB of memory that a job may use; default: half of the memory, divided by the slots")
	f.BoolVar(&o.StopWithStdin, "stop-with-stdin", false, "stop when standard input is closed, as when the parent program exits")
	restOptionFlag(cmd, o)
	slotFlags(cmd, &o.Slots, &o.ShortSlots)
	a.logLevelFlag(cmd, &o.level, "")
	f.Lookup("log-level").Usage += "; default: warnings and errors, as plain text"
}

func restOptionFlag(cmd *cobra.Command, o *localFlags) {
	cmd.Flags().StringArrayVar(&o.catalog, "option", nil, "KEY=VALUE, an option of a REST catalog; may be repeated")
}

func (a *cli) addSessionFlags(cmd *cobra.Command, o *localFlags, timeoutHelp string) {
	cmd.Flags().DurationVar(&o.limit, "timeout", sessionLimit, timeoutHelp)
	a.addLocalFlags(cmd, o)
}

// localOptions checks the flags. Without --log-level, the log is plain text and leaves out warnings with the reported attributes.
func (a *cli) localOptions(f *localFlags, reported ...string) (o local.Options, err error) {
	o = f.Options
	if o.JobMemory, err = jobMemory(f.memory); err != nil {
		return o, err
	}
	if o.Catalog, err = parseOptions(f.catalog); err != nil {
		return o, err
	}
	level, err := logLevel(cmp.Or(f.level, "warn"))
	o.LogLevel = new(slog.LevelVar)
	o.LogLevel.Set(level)
	if a.Wide() {
		reported = nil
	}
	o.Log = a.Logger(o.LogLevel, reported...)
	if f.level != "" {
		o.Log = config.NewLogger(a.Err, o.LogLevel, "text")
	}
	return o, err
}

// session returns one that has not yet found its master.
func (a *cli) session(cmd *cobra.Command, f *localFlags) (*flow.Session, error) {
	if f.limit <= 0 {
		return nil, exit.Usagef("--timeout must be more than 0")
	}
	options, err := a.localOptions(f, "job", "table", "below") // the command reports on its jobs and tables
	s := &local.Session{Host: a.Host, Options: options, Remote: a.remote(), Limit: f.limit}
	s.Flags = slices.Concat(a.masterFlags(), given(cmd.Flags(), "data", "python", "job-memory"), optionFlags(f.catalog))
	return &flow.Session{Session: s, Waiter: a.waiter(view.SlowJobs)}, err
}

func optionFlags(options []string) (args []string) {
	for _, o := range options {
		args = append(args, "--option", o)
	}
	return args
}

// given returns those of some flags that are on the command line, with their values.
func given(f *pflag.FlagSet, names ...string) (args []string) {
	for _, name := range names {
		if f.Changed(name) {
			args = append(args, "--"+name, f.Lookup(name).Value.String())
		}
	}
	return args
}

// masterFlags are those of the command line that say which master to call, and as whom.
func (a *cli) masterFlags() []string {
	return slices.Concat(a.remote().Flags, given(a.access.flags, "token-file", "tls-ca", "tls-cert", "tls-key", "tls-server-name"))
}

// forSameMaster adds the master flags that a suggested command lacks. Without them, it could act on another master's job.
func (a *cli) forSameMaster(c remedy.Command) remedy.Command {
	if !c.CallsMaster() {
		return c
	}
	for flag := range slices.Chunk(a.masterFlags(), 2) {
		if !slices.Contains(c, flag[0]) {
			c = c.With(flag...)
		}
	}
	return c
}

func (a *cli) remote() local.Remote {
	addresses, _ := client.ParseAddresses(a.addr) // connect checks them; a URL may have a password
	r := local.Remote{Address: strings.Join(addresses, ","), Connect: a.connect}
	r.ConnectLocal = func(address string) (*client.Client, error) {
		cfg := a.clientConfig(address)
		cfg.Dial = local.DialUnnamed
		return client.New(cfg)
	}
	if a.access.namesMaster() {
		r.NamedBy = a.access.source("addr")
	}
	if a.access.flags.Changed("addr") {
		r.Flags = []string{"--addr", r.Address}
	}
	return r
}

func (a *cli) waiter(detail view.Detail) flow.Waiter {
	return flow.Waiter{Observer: view.Progress{Console: a.Console, Detail: detail}, Now: a.Now, Patience: a.patience, Live: a.HasBars(), Holds: a.ownHolds()}
}

func dataFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().String("data", "", "folder of DIR's journal; default: DIR/.lancemaster")
	return cmd
}

// read is [show] for a command with a [dataFlag], which may name a folder in place of a master.
func read[T any](a *cli, cmd *cobra.Command, folder []string, call func(context.Context, *flow.Session) (T, error), render func(*output.Page, *local.Session, T)) error {
	s, err := a.session(cmd, &localFlags{Options: local.Options{Data: cmd.Flag("data").Value.String()}, limit: sessionLimit})
	if err != nil {
		return err
	}
	answer, err := flow.Read(cmd.Context(), s, folder, func(ctx context.Context) (T, error) { return call(ctx, s) })
	if err != nil {
		return err
	}
	if root := local.Folder(s.Catalog.Root); root != s.Folder {
		a.Note("note: this covers all tables in %s", root)
	}
	return a.Print(answer, func(out *output.Page) { render(out, s.Session, answer) })
}

// keepCommand changes a rule, on the master that this command calls.
func (a *cli) keepCommand(tables string) remedy.Command {
	return remedy.Lancemaster("keep", tables).With(a.remote().Flags...)
}

// plain adapts a page that suggests no command to [read].
func plain[T any](render func(*output.Page, T)) func(*output.Page, *local.Session, T) {
	return func(out *output.Page, _ *local.Session, answer T) { render(out, answer) }
}
