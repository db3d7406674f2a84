package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/holder"
	"github.com/lancemaster/lancemaster/internal/cli/watch"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// holdVariable has the ids of the holds under which a command runs, so that it waits for no job that waits for them.
const holdVariable = "LANCEMASTER_HOLD"

func (a *cli) holdCmd() *cobra.Command {
	var name string
	var limit time.Duration
	cmd := a.leaf(&cobra.Command{
		Use:        "hold TABLES... -- COMMAND...",
		SuggestFor: []string{"lock", "lease"},
		Short:      "Run a batch job while no maintenance can harm it",
		Long: `Run COMMAND, and keep maintenance from harming it. Compactions, erasures, cleanups, repairs and undos of the tables
wait until COMMAND has ended. Index builds and checks continue.

COMMAND starts once no such job is committing. COMMAND keeps its input, output, signals and exit status. If this
process is killed, COMMAND is killed too, and the hold ends within 30 seconds.

TABLES is a table's path, a folder of tables, a URI such as s3://lake/db, or a pattern in quotes. Each table gets a
lease file, which all workers respect. If a master runs, TABLES may also be CATALOG/NAME, or a pattern such as
'lake/**'. This form needs the role operate but no access to the store, and only that master's workers respect it. A
table need not exist yet.

Exit status: 0 or the status of COMMAND. If COMMAND was not started: 1 failed, 2 wrong usage, 5 timed out. If the
hold has lapsed: 7 maintenance committed during the lapse, 4 unknown whether it did.`,
		Example: `  lancemaster hold ~/tables/items.lance -- python backfill.py
  lancemaster hold s3://lake/db -- spark-submit merge.py
  lancemaster hold lake/items 'lake/logs_*' --addr master:8030 --holder 'nightly merge' -- spark-submit merge.py`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if limit <= 0 {
			return exit.Usagef("--timeout must be more than 0")
		}
		command := args[cmd.ArgsLenAtDash():]
		request := api.NewHold{ID: api.NewHoldID(), Holder: cmp.Or(name, holderOf(command[0])), Tables: args[:cmd.ArgsLenAtDash()]}
		if refusal := hold.CheckHolder(request.Holder); refusal != nil {
			return exit.Usagef("--holder: %s", refusal.Message)
		}
		h, err := holder.New(ctx, a.Host, a.remote(), request, limit)
		if err != nil {
			return err
		}
		return a.runHeld(ctx, h, request.ID, command)
	})
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if dash := cmd.ArgsLenAtDash(); dash < 1 || dash == len(args) {
			return exit.Usagef("name the tables, and then -- and a command, as in: lancemaster hold ~/tables -- python job.py").Of(cmd)
		}
		return nil
	}
	cmd.Flags().StringVar(&name, "holder", "", "the holder's name in status; default: the program's name and this machine")
	cmd.Flags().DurationVar(&limit, "timeout", 10*time.Minute, "how long to wait for the hold, even through an outage; COMMAND has no time limit")
	return cmd
}

// holderOf names a program without its arguments, which may be secret. A whole command line in quotes has them in its first word.
func holderOf(program string) string {
	program, _, _ = strings.Cut(program, " ")
	host, _ := os.Hostname()
	const part = hold.MaxHolder / 3
	clean := func(s string) string { return safetext.Cut(safetext.WithoutControls(s), part) }
	if strings.Contains(program, "=") {
		program = "a program"
	}
	return fmt.Sprintf("%s on %s (pid %d)", clean(filepath.Base(program)), clean(host), os.Getpid())
}

// ownHolds returns the ids of the holds under which this command runs.
func (a *cli) ownHolds() []string { return strings.Fields(a.Getenv(holdVariable, "")) }

// runHeld runs a command between the grant and the release of a hold.
func (a *cli) runHeld(ctx context.Context, h *holder.Hold, id string, command []string) error {
	waiting, end := untilStopped(ctx)
	defer end() // only after the release, which no signal is to cut short
	if err := h.Take(waiting); err != nil {
		h.Release(ctx)
		return err
	}
	variable := holdVariable + "=" + strings.Join(append(a.ownHolds(), id), " ")
	ended, err := watch.Plain(ctx, command, []string{variable}, a.In, a.Out, a.Err)
	if err != nil {
		h.Release(ctx)
		return exit.With(ended.Code, "%v", err).Next("check the command after --")
	}
	verdict := h.Verdict(ctx)
	h.Release(ctx)
	return a.conclude(ended, verdict)
}

// untilStopped returns a context that a signal ends. Until end is called, none ends this process, nor does a warning that nobody reads.
func untilStopped(ctx context.Context) (_ context.Context, end func()) {
	stops := []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP}
	ctx, cancel := signal.NotifyContext(ctx, slices.DeleteFunc(stops, signal.Ignored)...)
	closed := make(chan os.Signal, 1)
	signal.Notify(closed, syscall.SIGPIPE)
	return ctx, func() {
		signal.Stop(closed)
		cancel()
	}
}

// conclude ends as a command has, unless the hold or the pin under which it ran has failed it.
func (a *cli) conclude(ended watch.Exit, verdict *exit.Error) error {
	switch {
	case verdict == nil:
	case ended.Code == exit.OK:
		return verdict
	case verdict.Status == exit.HoldBroken:
		verdict.Why.Detail += fmt.Sprintf("; the command has ended with %d", ended.Code)
		return verdict
	default:
		a.Report(verdict)
	}
	ended.Raise()
	return exit.Silently(ended.Code)
}
