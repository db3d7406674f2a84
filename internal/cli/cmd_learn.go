package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app/service"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/cli/watch"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

func (a *cli) learnCmd() *cobra.Command {
	var session localFlags
	var o flow.LearnOptions
	var flags ruleFlags
	cmd := a.leaf(&cobra.Command{
		Use:   "learn DIR|URI [-- COMMAND...]",
		Short: "Watch an application's queries, and make the rule that indexes for them",
		Long: `Watch an application's queries, and make the rule that indexes for them. The next run builds what it asks for.

With a COMMAND, this runs the application with LanceDB's plan log, and reports on stderr once it has ended. The
application keeps its input, output, other log lines, signals and exit status. Without one, a log is read from standard
input. It must have been written with:

  ` + planlog.Variable + `=` + planlog.Setting + `

The table's history adds the keys of upserts and the columns of deletes, also without a log. Only the shapes of queries
are kept, and none of their values. Run it again to see which queries use which index, and why others still scan.

Each table gets a rule of its own, which keeps all that its present rule says, and what was learned before. Flags win.

Exit status: 0 done, 1 failed or nothing was seen, 2 wrong usage, 5 timed out. With a COMMAND, it is always that one's.`,
		Example: `  lancemaster learn ~/tables -- python app.py
  docker logs app 2>&1 | lancemaster learn ~/tables --yes`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		s, err := a.session(cmd, &session)
		if err != nil {
			return err
		}
		if o.Edit, err = flags.read(cmd.Flags()); err != nil {
			return err
		}
		if err := checkEdit(o.Edit); err != nil {
			return err
		}
		o.Folder = args[0]
		if len(args) > 1 {
			return a.watch(ctx, cmd, s, o, args[1:])
		}
		return a.readLog(ctx, s, o)
	})
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if dash := cmd.ArgsLenAtDash(); dash == -1 && len(args) == 1 || dash == 1 && len(args) > 1 {
			return nil
		}
		return exit.Usagef("name the folder, and then a log as < app.log, or -- and a command, as in: lancemaster learn ~/tables -- python app.py").Of(cmd)
	}
	a.addRuleFlags(cmd, &flags)
	cmd.Flags().BoolVar(&o.Yes, "yes", false, "save the rule without asking")
	a.addSessionFlags(cmd, &session, "the time limit, from the end of the application or the log on")
	return cmd
}

// checkEdit refuses wrong flags before the application runs, since what it logs cannot be read again.
func checkEdit(flags rule.Edit) error {
	flags.Tables = "CATALOG/**"
	flags.Columns = append(slices.Clip(flags.Columns), "COLUMN")
	if _, refusal := rule.Merge(nil, []rule.Edit{flags}, rule.Lookups{}); refusal != nil {
		return exit.Usagef("the flags make no valid rule: %v", refusal)
	}
	return nil
}

// watch runs the application, and learns once it has ended. It may make the folder only now, and no run is kept waiting meanwhile.
func (a *cli) watch(ctx context.Context, cmd *cobra.Command, s *flow.Session, o flow.LearnOptions, command []string) error {
	if _, err := a.ParseFolder(o.Folder); err != nil {
		if o.Folder == "" || strings.Contains(o.Folder, "://") {
			return err
		}
		a.Note("note: there is no folder %s yet; unless the application makes it, nothing will be learned", o.Folder)
	}
	log, ended, err := watch.Run(ctx, command, a.In, a.Out, a.Err)
	if err != nil {
		return exit.With(ended.Code, "%v", err).Next("check the command after --")
	}
	a.Out = a.Err // stdout is the application's alone
	o.Log = log
	o.Wrapped = true
	err = a.learn(ctx, s, o)
	if usage, ok := errors.AsType[*exit.UsageError](err); ok {
		err = usage.Of(cmd)
	}
	a.Report(err)
	ended.Raise()
	return exit.Silently(ended.Code)
}

// readLog learns from standard input. At a terminal there is no log, and only the history counts.
func (a *cli) readLog(ctx context.Context, s *flow.Session, o flow.LearnOptions) error {
	if _, err := a.ParseFolder(o.Folder); err != nil { // before a log that may be endless
		return err
	}
	o.Log = planlog.NewReader(nil)
	if a.Interactive() {
		return a.learn(ctx, s, o)
	}
	if err := errors.Join(copyUntilSignal(ctx, o.Log, a.In), o.Log.Close()); err != nil {
		return err
	}
	if output.IsTerminal(a.Err) {
		if keyboard, err := os.Open("/dev/tty"); err == nil {
			defer keyboard.Close()
			a.In = keyboard
		}
	}
	return a.learn(ctx, s, o)
}

func (a *cli) learn(ctx context.Context, s *flow.Session, o flow.LearnOptions) error {
	o.Seen = func(result *flow.LearnResult) error {
		if a.JSON() {
			return nil
		}
		return a.Show(func(out *output.Page) { view.Seen(out, result) })
	}
	if a.Interactive() {
		o.Agree = func(ctx context.Context) bool {
			reply, err := a.Ask(ctx, "\nSave this? Type yes or no: ")
			return err == nil && slices.Contains([]string{"yes", "y"}, safetext.Lower(reply))
		}
	}
	result, err := flow.Learn(ctx, s, o)
	if result == nil {
		return err
	}
	return cmp.Or(a.Print(result, func(out *output.Page) { view.Learned(out, result, s.Session) }), err)
}

// copyUntilSignal copies until the end of the input, or until Ctrl-C ends one that has none, such as that of docker logs -f.
func copyUntilSignal(ctx context.Context, to io.Writer, from io.Reader) error {
	signals, end := service.StopSignals()
	defer end()
	pipe, input := io.Pipe()
	defer pipe.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // a read cannot be taken back, so it may be left to end with the process
		_, err := io.Copy(input, from)
		input.CloseWithError(err)
	}()
	go func() {
		select {
		case <-signals:
		case <-ctx.Done():
		}
		_ = input.Close() // it does not fail
	}()
	_, err := io.Copy(to, pipe)
	return err
}
