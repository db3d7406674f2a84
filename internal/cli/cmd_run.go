package cli

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
)

func (a *cli) runCmd() *cobra.Command {
	o := flow.RunOptions{EditRules: a.editRules}
	var session localFlags
	var rules ruleFlags
	var ruleFlagNames, forget []string
	var dryRun, quiet bool
	cmd := a.leaf(&cobra.Command{
		Use:   "run DIR|URI",
		Short: "Run the maintenance that is due, and exit",
		Long: `Run the maintenance that is due in a folder, and exit. The command builds the indexes that you ask for, and indexes
new rows. With --keep-versions, it also compacts the tables and deletes their older versions.

The flags create or change a rule, which later runs follow. --never adds to the rule's list, and --never '' clears
that list. If a master already serves the folder, that master does the work. A second run waits for the first.

The output has a line for each job, with the job number that "lancemaster undo" takes. Each piece of advice appears
only once. "lancemaster status DIR" shows what earlier runs did.

Exit status: 0 done, 1 failed, 2 wrong usage, 3 a job failed or a table needs attention, 5 timed out.`,
		Example: `  lancemaster run ~/tables --index vector --keep-versions 7d
  lancemaster run ~/tables --dry-run
  lancemaster run s3://lake/db --rules rules.yaml --timeout 50m --quiet
  lancemaster run https://catalog.example.com --option rest.header.x-api-key=env:CATALOG_KEY`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		s, err := a.session(cmd, &session)
		if err != nil {
			return err
		}
		s.Quiet = quiet
		o.Flagged = slices.ContainsFunc(ruleFlagNames, cmd.Flags().Changed)
		if o.Edit, err = rules.read(cmd.Flags()); err != nil {
			return err
		}
		if cmd.Flags().Changed("rules") {
			if o.Rules, err = a.readRules(o.File); err != nil {
				return err
			}
		}
		if s.Folder, err = a.ParseFolder(args[0]); err != nil {
			return err
		}
		return a.runOn(ctx, s, o, forget, dryRun)
	})
	a.addRuleFlags(cmd, &rules)
	f := cmd.Flags()
	f.VisitAll(func(flag *pflag.Flag) { ruleFlagNames = append(ruleFlagNames, flag.Name) })
	f.StringArrayVar(&o.Tables, "tables", nil, "the tables that the flags apply to, such as items or 'logs/*'; may be repeated; default: all")
	f.StringArrayVar(&forget, "forget", nil, "only remove the rules and learned queries of these tables, such as items or '**'")
	f.StringVarP(&o.File, "rules", "f", "", "a file of rules, as for lancemaster apply")
	f.BoolVar(&dryRun, "dry-run", false, "show what would be done, but change no table and no rule")
	f.BoolVarP(&quiet, "quiet", "q", false, "print only what needs your attention, and each warning once")
	a.addSessionFlags(cmd, &session, "the time limit; the next run resumes the work")
	for _, other := range append(ruleFlagNames, "tables", "rules", "dry-run") {
		cmd.MarkFlagsMutuallyExclusive("forget", other)
	}
	return cmd
}

func (a *cli) runOn(ctx context.Context, s *flow.Session, o flow.RunOptions, forget []string, dryRun bool) error {
	shown := &view.Run{Console: a.Console, Session: s.Session}
	switch {
	case len(forget) > 0:
		removed, err := flow.Forget(ctx, s, forget)
		if err != nil {
			return err
		}
		shown.ServedBy()
		return a.Print(removed.After, func(out *output.Page) { view.Forgotten(out, removed) })
	case dryRun:
		plan, err := flow.Preview(ctx, s, o)
		if plan == nil {
			return err
		}
		shown.ServedBy()
		return cmp.Or(view.PrintPlan(a.Console, *plan, true), err)
	case s.Quiet:
		s.Waiter = a.waiter(view.NoProgress)
	default:
		s.Waiter = a.waiter(view.OnlyBars)
	}
	result, err := flow.Run(ctx, s, o, shown)
	return cmp.Or(shown.Result(result), err)
}
