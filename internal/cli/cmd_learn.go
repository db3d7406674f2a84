package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/app/service"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/cli/watch"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

func (a *cli) learnCmd() *cobra.Command {
	var session localFlags
	var o flow.LearnOptions
	var flags ruleFlags
	var ruleFlagNames []string
	cmd := a.leaf(&cobra.Command{
		Use:   "learn DIR|URI [-- COMMAND...]",
		Short: "Watch an application, and find the indexes that it needs",
		Long: `Watch an application's queries, and find out which indexes they need. The next "lancemaster run", or a running
master, builds those indexes.

COMMAND is a Python or Node.js application. The application keeps its input, output, log, signals and exit status.
When it has ended, the report goes to stderr. Without COMMAND, the application's log is read from standard input.
The application must then run with:

  ` + planlog.Variable + `=` + planlog.Setting + `

The table's history also shows the keys of upserts and the columns of deletes. Only the shapes of queries are
stored, never their values. Run the command again to see which queries use an index, and why others still scan.

With --yes, the command can stay on around a service or an endless log. New findings are saved within ten seconds,
and "lancemaster status" shows whether the searches use their index. Your rule flags override what was learned.

Exit status: 0 done, 1 failed or no query was seen, 2 wrong usage, 5 timed out. With COMMAND, the exit status is
always that of COMMAND.`,
		Example: `  lancemaster learn ~/tables -- python app.py
  docker logs -f --tail 0 app 2>&1 | lancemaster learn ~/tables --yes`,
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
		o.Flagged = slices.ContainsFunc(ruleFlagNames, cmd.Flags().Changed)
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
	cmd.Flags().VisitAll(func(flag *pflag.Flag) { ruleFlagNames = append(ruleFlagNames, flag.Name) })
	cmd.Flags().BoolVar(&o.Yes, "yes", false, "save without asking, also while the application runs")
	a.addSessionFlags(cmd, &session, "the time limit, counted from the end of the application or the log")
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

// watch runs the application, which may make the folder only now, and reports once it has ended.
func (a *cli) watch(ctx context.Context, cmd *cobra.Command, s *flow.Session, o flow.LearnOptions, command []string) error {
	if _, err := a.ParseFolder(o.Folder); err != nil {
		if o.Folder == "" || strings.Contains(o.Folder, "://") {
			return err
		}
		a.Note("note: there is no folder %s yet; unless the application makes it, nothing will be learned", o.Folder)
	}
	o.Wrapped = true
	learner := flow.NewLearner(s, o)
	stop, release := func() {}, func() {}
	_, ended, err := watch.Run(ctx, command, a.In, a.Out, a.Err, func(log *planlog.Reader) {
		learner.Log = log
		if o.Yes {
			_, release = service.StopSignals(syscall.SIGHUP, syscall.SIGPIPE) // those of an impatient host must not cost the last save
		}
		stop = learner.Follow(ctx)
	})
	stop()
	if err != nil {
		return exit.With(ended.Code, "%v", err).Next("check the command after --")
	}
	a.Out = a.Err // stdout is the application's alone
	err = a.learn(ctx, learner)
	if usage, ok := errors.AsType[*exit.UsageError](err); ok {
		err = usage.Of(cmd)
	}
	a.Report(err)
	release()
	ended.Raise()
	return exit.Silently(ended.Code)
}

// readLog learns from standard input. At a terminal there is no log, and only the history counts.
func (a *cli) readLog(ctx context.Context, s *flow.Session, o flow.LearnOptions) error {
	if _, err := a.ParseFolder(o.Folder); err != nil { // before a log that may be endless
		return err
	}
	o.Log = planlog.NewReader(nil)
	learner := flow.NewLearner(s, o)
	if a.Interactive() {
		return a.learn(ctx, learner)
	}
	stop := learner.Follow(ctx)
	err := errors.Join(copyUntilSignal(ctx, o.Log, a.In), o.Log.Close())
	stop()
	if err != nil {
		return err
	}
	if output.IsTerminal(a.Err) {
		if keyboard, err := os.Open("/dev/tty"); err == nil {
			defer keyboard.Close()
			a.In = keyboard
		}
	}
	return a.learn(ctx, learner)
}

func (a *cli) learn(ctx context.Context, learner *flow.Learner) error {
	learner.Seen = func(result *flow.LearnResult) error {
		if a.JSON() {
			return nil
		}
		return a.Show(func(out *output.Page) { view.Seen(out, result) })
	}
	if a.Interactive() {
		learner.Agree = func(ctx context.Context, question string) bool { return a.agrees(ctx, "\n"+question) }
	}
	result, err := learner.Finish(ctx)
	if result == nil {
		return err
	}
	return cmp.Or(a.Print(result, func(out *output.Page) { view.Learned(out, result, learner.Session.Session) }), err)
}

// copyUntilSignal copies until the end of the input, or until Ctrl-C ends one that has none, such as that of docker logs -f.
func copyUntilSignal(ctx context.Context, to *planlog.Reader, from io.Reader) error {
	signals, end := service.StopSignals()
	defer end()
	pipe, input := net.Pipe() // unlike that of package io, it takes deadlines
	defer pipe.Close()
	failed := make(chan error, 1)
	go func() { // a read cannot be taken back, so it may be left to end with the process
		_, err := io.Copy(input, from)
		failed <- err
		_ = input.Close() // it does not fail
	}()
	for buffer := make([]byte, 32<<10); len(signals) == 0 && ctx.Err() == nil; {
		_ = pipe.SetReadDeadline(time.Now().Add(quietLog)) // if it is closed, the read says so
		n, err := pipe.Read(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			to.Pause()
		} else if err != nil {
			return <-failed
		} else if _, err := to.Write(buffer[:n]); err != nil {
			return err
		}
	}
	return nil
}

// quietLog is after how long without input the last plan of a log counts.
const quietLog = 200 * time.Millisecond
