package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/holder"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/cli/watch"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
)

// The variables that tell a pin's command what to open.
const pinVariable, pinVersionVariable, pinURIVariable = "LANCEMASTER_PIN_NAME", "LANCEMASTER_PIN_VERSION", "LANCEMASTER_PIN_URI"

const pinTableHelp = `TABLE is a path, a URI such as s3://lake/db/train.lance, or URL/NAMESPACE/NAME.lance in a REST catalog. A path, a
URI or a URL needs no master. If a master runs, TABLE may also be CATALOG/NAME.`

const exitPin = "Exit status: 0 done, 1 failed, 2 wrong usage, 3 refused, 5 timed out."

// pinFlags are those of the commands on pins.
type pinFlags struct {
	localFlags
	pin.Request
	span, version, holder string
}

func (f *pinFlags) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().DurationVar(&f.limit, "timeout", 10*time.Minute, "how long to wait for a running commit, or through an outage")
	restOptionFlag(cmd, &f.localFlags)
	return cmd
}

func (a *cli) pinCmd() *cobra.Command {
	var f pinFlags
	cmd := a.leaf(&cobra.Command{
		Use:        "pin TABLE [-- COMMAND...]",
		SuggestFor: []string{"tag"},
		Short:      "Keep one version of a table while maintenance goes on",
		Long: `Keep one version of a table, as for a training run, while all maintenance continues. A pin is a Lance tag with an
expiry, so any client can open it by name, and every cleanup keeps its files. If the pin already exists, it keeps
its version, and lasts at least as long as --for says.

COMMAND finds the pin in LANCEMASTER_PIN_NAME, LANCEMASTER_PIN_VERSION and LANCEMASTER_PIN_URI, and keeps its input,
output, signals and exit status. The pin does not expire while COMMAND runs, and this machine needs write access to
the table. If this process is killed, COMMAND is killed too, and the pin lapses. The next run, poll or pin removes a
lapsed pin, unless a clone or a branch needs it.

` + pinTableHelp + `

Exit status: 0 or the status of COMMAND. If nothing was pinned: 1 failed, 2 wrong usage, 3 refused, 5 timed out.
Afterwards: 7 the version was lost while COMMAND ran, 4 unknown whether it was.`,
		Example: `  lancemaster pin ~/tables/train.lance --as run-42 --for 90d -- python train.py
  lancemaster pin s3://lake/db/train.lance --as baseline --version 17 --for 30d
  lancemaster pin list ~/tables/train.lance`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		command := args[1:]
		if err := cmp.Or(filled(cmd, "as", "for", "version", "holder"), f.complete(command)); err != nil {
			return err
		}
		if len(command) == 0 {
			return a.takePin(ctx, args[0], &f)
		}
		return a.runPinned(ctx, args[0], &f, command)
	})
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if dash := cmd.ArgsLenAtDash(); dash == -1 && len(args) == 1 || dash == 1 && len(args) > 1 {
			return nil
		}
		return exit.Usagef("name one table, and then maybe -- and a command; or give one of list, extend and release").Of(cmd)
	}
	flags := cmd.Flags()
	flags.StringVar(&f.Name, "as", "", "the name of the pin and its tag; default with COMMAND: a random one")
	flags.StringVar(&f.span, "for", "", "how long to keep the version from now, such as 90d; default: while COMMAND runs")
	flags.StringVar(&f.version, "version", "", "the number of a version, or the name of a tag or a pin; default: the newest")
	flags.BoolVar(&f.AcceptClientBugs, "accept-client-bugs", false, "pin even if the application calls optimize() with lancedb 0.40 or older, which fails on an old tag")
	flags.StringVar(&f.holder, "holder", "", "the holder's name in pin list; default: the program's name and this machine")
	cmd.AddCommand(a.pinListCmd(), a.pinExtendCmd(), a.pinReleaseCmd())
	return f.addTo(cmd)
}

// complete makes the request of the flags.
func (f *pinFlags) complete(command []string) error {
	if err := readSpan("--for", f.span, &f.For); err != nil {
		return err
	}
	if len(command) == 0 && (f.For == 0 || f.Name == "") {
		return exit.Usagef("a pin without a command needs a name and --for, as in: --as run-42 --for 90d")
	}
	if len(command) > 0 {
		f.Name = cmp.Or(f.Name, "pin-"+api.NewHoldID())
		f.holder = cmp.Or(f.holder, holderOf(command[0]))
	}
	number, err := strconv.ParseInt(f.version, 10, 64)
	switch {
	case err != nil:
		f.Tag = f.version
	case number < 1:
		return exit.Usagef("--version is %d; versions begin at 1", number)
	default:
		f.Version = number
	}
	return asUsage(f.Check())
}

func asUsage(refusal *refuse.Refusal) error {
	if refusal == nil {
		return nil
	}
	return exit.Usagef("%v", refusal)
}

func (a *cli) pinListCmd() *cobra.Command {
	var f pinFlags
	return f.addTo(a.leaf(&cobra.Command{
		Use:   "list TABLE",
		Short: "List the pins of a table",
		Long: `List the pins of a table. A pin is "active" until it expires, and "running" while a command keeps it. A "lapsed" pin
awaits removal, or stays for a clone or a branch. A pin is "lost" if its version is gone.

` + pinTableHelp + "\n\n" + exitPin,
		Example: `  lancemaster pin list ~/tables/train.lance`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		table, err := a.pinned(ctx, args[0], &f)
		if err != nil {
			return err
		}
		list, err := table.List(ctx)
		if err != nil {
			return err
		}
		return a.Print(list, func(out *output.Page) { view.Pins(out, list) })
	}))
}

func (a *cli) pinExtendCmd() *cobra.Command {
	f := pinFlags{Request: pin.Request{Extend: true}}
	cmd := a.leaf(&cobra.Command{
		Use:   "extend TABLE PIN",
		Short: "Keep a pin for longer",
		Long: `Keep a pin for at least the time of --for, counted from now. This also works for a lapsed pin that has not been
removed yet.

` + pinTableHelp + "\n\n" + exitPin,
		Example: `  lancemaster pin extend ~/tables/train.lance run-42 --for 180d`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		f.Name = args[1]
		if f.span == "" {
			return exit.Usagef("--for is missing; say how long to keep the pin from now, as in --for 90d")
		}
		if err := f.complete(nil); err != nil {
			return err
		}
		return a.takePin(ctx, args[0], &f)
	})
	cmd.Flags().StringVar(&f.span, "for", "", "how long to keep the version from now, such as 90d (required)")
	return f.addTo(cmd)
}

func (a *cli) pinReleaseCmd() *cobra.Command {
	var f pinFlags
	cmd := a.leaf(&cobra.Command{
		Use:        "release TABLE PIN",
		SuggestFor: []string{"remove", "delete"},
		Short:      "Remove a pin before it expires",
		Long: `Remove a pin before it expires, so that a cleanup may delete its version. The command refuses ordinary tags, and
pins whose command still runs.

` + pinTableHelp + "\n\n" + exitPin,
		Example: `  lancemaster pin release ~/tables/train.lance run-42`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		f.Name = args[1]
		if err := asUsage(pin.CheckName(f.Name)); err != nil {
			return err
		}
		ctx, end := untilStopped(ctx)
		defer end()
		table, err := a.pinned(ctx, args[0], &f)
		if err == nil && table.Master != nil {
			_, err = a.pinJob(ctx, table, mutation.Unpin, f.Request)
		} else if err == nil {
			err = table.Release(ctx, f.Request)
		}
		if err != nil {
			return err
		}
		return a.Done(map[string]string{"released": f.Name}, "released the pin %s", f.Name)
	})
	cmd.Flags().BoolVar(&f.Force, "force", false, "release the pin even if a clone or a branch needs its version")
	return f.addTo(cmd)
}

// pinned finds the table of a command.
func (a *cli) pinned(ctx context.Context, arg string, f *pinFlags) (*holder.Pinned, error) {
	if f.limit <= 0 {
		return nil, exit.Usagef("--timeout must be more than 0")
	}
	name := cmp.Or(f.holder, holderOf(os.Args[0]))
	if refusal := hold.CheckHolder(name); refusal != nil {
		return nil, exit.Usagef("--holder: %s", refusal.Message)
	}
	options, err := parseOptions(f.catalog)
	if err != nil {
		return nil, err
	}
	s := &local.Session{Host: a.Host, Options: local.Options{Catalog: options}, Remote: a.remote(), Limit: f.limit}
	return holder.FindPinned(ctx, s, arg, name)
}

// takePin creates or extends a pin without a command.
func (a *cli) takePin(ctx context.Context, arg string, f *pinFlags) error {
	ctx, end := untilStopped(ctx)
	defer end()
	table, err := a.pinned(ctx, arg, f)
	if err != nil {
		return err
	}
	if table.Master == nil {
		taken, err := table.Take(ctx, f.Request)
		if err != nil {
			return err
		}
		return a.Done(taken.Pin, "%s", taken)
	}
	done, err := a.pinJob(ctx, table, mutation.Pin, f.Request)
	if err != nil {
		return err
	}
	list, err := table.List(ctx)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(list.Pins, func(p pins.Pin) bool { return p.Name == f.Name })
	if at < 0 {
		return exit.With(exit.Failed, "job %d has made the pin %s, but it is gone already", done.ID, f.Name).Next("pin it for longer")
	}
	return a.Done(list.Pins[at], "%s", done.Result.Message)
}

// pinJob has a worker change a pin, and waits for that.
func (a *cli) pinJob(ctx context.Context, table *holder.Pinned, kind mutation.Kind, r pin.Request) (j api.Job, _ error) {
	request := intake.Submission{Mutation: kind, Table: table.Name, RequestID: client.NewRequestID(), Options: job.Options{Pin: r}}
	err := table.Retry(ctx, func(ctx context.Context) error {
		answer, err := table.Master.Submit(ctx, request)
		if answer.Job != nil {
			j = *answer.Job
		}
		return err
	})
	if err == nil {
		err = a.waiter(view.SlowJobs).Follow(ctx, table.Master, &j, table.Left())
	}
	if err != nil || j.Result != nil && j.WentWell() {
		return j, err
	}
	failure := &exit.Error{Status: exit.NotCommitted, Why: j.Why}
	failure.Why.Detail = fmt.Sprintf("job %d: %s", j.ID, cmp.Or(j.Why.Detail, text.Happened(j)))
	return j, failure
}

// runPinned runs a command while a pin stands.
func (a *cli) runPinned(ctx context.Context, arg string, f *pinFlags, command []string) error {
	waiting, end := untilStopped(ctx)
	defer end() // only after the pin's end, which no signal is to cut short
	table, err := a.pinned(waiting, arg, f)
	if err != nil {
		return err
	}
	run, err := table.Begin(waiting, f.Request)
	if err != nil {
		return err
	}
	if run.Existed {
		a.Note("note: the pin %s exists, so the command gets its version %d", run.Name, run.Version)
	}
	variables := []string{pinVariable + "=" + run.Name, fmt.Sprintf("%s=%d", pinVersionVariable, run.Version), pinURIVariable + "=" + table.URI()}
	ended, err := watch.Plain(ctx, command, variables, a.In, a.Out, a.Err)
	verdict := run.End(ctx)
	if err != nil {
		return exit.With(ended.Code, "%v", err).Next("check the command after --")
	}
	return a.conclude(ended, verdict)
}
