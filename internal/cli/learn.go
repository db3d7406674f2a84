package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

func (a *cli) learnCmd() *cobra.Command {
	l := &learner{folderSession: &folderSession{cli: a, resumes: "run it again"}}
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
	}, func(ctx context.Context, cmd *cobra.Command, args []string) (err error) {
		if err := l.checkFlags(); err != nil {
			return err
		}
		if l.flags, err = flags.read(cmd.Flags()); err != nil {
			return err
		}
		if err := checkEdit(l.flags); err != nil {
			return err
		}
		if len(args) > 1 {
			return l.wrap(ctx, args[0], args[1:])
		}
		return l.readLog(ctx, args[0])
	})
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if dash := cmd.ArgsLenAtDash(); dash == -1 && len(args) == 1 || dash == 1 && len(args) > 1 {
			return nil
		}
		return usagef("name the folder, and then a log as < app.log, or -- and a command, as in: lancemaster learn ~/tables -- python app.py").of(cmd)
	}
	a.addRuleFlags(cmd, &flags)
	cmd.Flags().BoolVar(&l.yes, "yes", false, "save the rule without asking")
	l.addFlags(cmd, "the time limit, from the end of the application or the log on")
	return cmd
}

// checkEdit refuses wrong flags before the application runs, since what it logs cannot be read again.
func checkEdit(flags rule.Edit) error {
	flags.Tables = "CATALOG/**"
	flags.Columns = append(slices.Clip(flags.Columns), "COLUMN")
	if _, refusal := rule.Merge(nil, []rule.Edit{flags}, rule.Lookups{}); refusal != nil {
		return usagef("the flags make no valid rule: %v", refusal)
	}
	return nil
}

// wrap runs the application, and learns once it has ended. It may make the folder only now, and no run is kept waiting meanwhile.
func (l *learner) wrap(ctx context.Context, dir string, command []string) error {
	if _, err := l.folderArg(dir); err != nil {
		if l.expandHome(dir) == "" || strings.Contains(dir, "://") {
			return err
		}
		l.note("note: there is no folder %s yet; unless the application makes it, nothing will be learned", dir)
	}
	log, exit, err := planlog.Watch(ctx, command, l.In, l.Out, l.Err)
	if err != nil {
		return &statusError{status: exit.Code, message: err.Error(), next: "check the command after --"}
	}
	l.Out = l.Err // stdout is the application's alone
	l.wrapped = true
	err = l.learnFrom(ctx, dir, log)
	if wrong, is := errors.AsType[*usageError](err); is {
		err = wrong.of(l.cmd)
	}
	l.report(err)
	exit.Raise()
	return &statusError{status: exit.Code}
}

// readLog learns from standard input. At a terminal there is no log, and only the history counts.
func (l *learner) readLog(ctx context.Context, dir string) error {
	if _, err := l.folderArg(dir); err != nil { // before a log that may be endless
		return err
	}
	log := planlog.NewReader(nil)
	if l.interactive() {
		return l.learnFrom(ctx, dir, log)
	}
	if err := errors.Join(copyUntilSignal(ctx, log, l.In), log.Close()); err != nil {
		return err
	}
	if isTerminal(l.Err) {
		if keyboard, err := os.Open("/dev/tty"); err == nil {
			defer keyboard.Close()
			l.In = keyboard
		}
	}
	return l.learnFrom(ctx, dir, log)
}

// copyUntilSignal copies until the end of the input, or until Ctrl-C ends one that has none, such as that of docker logs -f.
func copyUntilSignal(ctx context.Context, to io.Writer, from io.Reader) error {
	signals, end := notify()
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
