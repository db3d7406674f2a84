package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// runOptions are what the command run is told.
type runOptions struct {
	flags          ruleFlags
	edit           rule.Edit // that the flags make
	flagged        bool      // one of them was given
	tables, forget []string
	file           string
	rules          []rule.Rule // of the file
	dryRun         bool
}

func (a *cli) runCmd() *cobra.Command {
	var o runOptions
	s := &folderSession{cli: a, needs: newJournal, resumes: "the next run goes on from here"}
	var ruleFlagNames []string
	cmd := a.leaf(&cobra.Command{
		Use:   "run DIR|URI",
		Short: "Do what the tables in a folder need now, and exit",
		Long: `Do what the tables in a folder need now, and exit. It builds the indexes that you ask for, indexes new rows, compacts,
and removes versions older than 7 days, from a day after its first run on.

The flags make or change a rule, which later runs follow. --never adds to what it forbids, and --never '' ends that.
If a master serves the folder, that one does the work. A second run waits for the first.

Each job gets a line with its number, by which lancemaster undo takes back a build or a repair. Advice comes once, and
-o wide adds the details. To look back, use: lancemaster status DIR

Exit status: 0 done, 1 failed, 2 wrong usage, 3 a job failed or a table needs attention, 5 timed out.`,
		Example: `  lancemaster run ~/tables --index vector
  lancemaster run ~/tables --dry-run
  lancemaster run s3://lake/db --rules rules.yaml --timeout 50m --quiet`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) (err error) {
		o.flagged = slices.ContainsFunc(ruleFlagNames, cmd.Flags().Changed)
		if err := s.checkFlags(); err != nil {
			return err
		}
		if o.edit, err = o.flags.read(cmd.Flags()); err != nil {
			return err
		}
		if cmd.Flags().Changed("rules") {
			if o.rules, err = a.readRules(o.file); err != nil {
				return err
			}
		}
		if s.folder, err = a.folderArg(args[0]); err != nil {
			return err
		}
		if !o.dryRun && len(o.forget) == 0 && !s.access.namesMaster() && s.folder.isEmptyTable() {
			return s.folder.emptyTableError() // a journal in it would make it a database
		}
		if o.dryRun {
			s.needs = previewJournal
		}
		r := &runner{folderSession: s, runOptions: o, began: a.now()}
		return s.run(ctx, s.findMaster, r.work)
	})
	a.addRuleFlags(cmd, &o.flags)
	f := cmd.Flags()
	f.VisitAll(func(flag *pflag.Flag) { ruleFlagNames = append(ruleFlagNames, flag.Name) })
	f.StringArrayVar(&o.tables, "tables", nil, "the tables in the folder that the flags are for, as items or 'logs/*'; may be repeated; default: all")
	f.StringArrayVar(&o.forget, "forget", nil, "remove the rule for these tables, and do nothing else")
	f.StringVarP(&o.file, "rules", "f", "", "a file of rules, as for lancemaster apply")
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be done, but change no table and no rule")
	f.BoolVarP(&s.quiet, "quiet", "q", false, "print only what needs a person, and each warning once")
	s.addFlags(cmd, "the time limit; the next run goes on where this one stopped")
	f.DurationVar(&s.limit, "time-limit", runLimit, "the same as --timeout")
	_ = f.MarkHidden("time-limit") // it is there
	for _, other := range append(ruleFlagNames, "tables", "rules", "dry-run") {
		cmd.MarkFlagsMutuallyExclusive("forget", other)
	}
	return cmd
}

// runner is one run.
type runner struct {
	*folderSession
	runOptions
	began time.Time

	edits     []rule.Edit // that the flags and the file ask for
	allTables string      // the pattern of the folder
	first     bool        // no rule was about the folder before
	result    runResult
	shown     noticeLog
}

func (r *runner) work(ctx context.Context) error {
	r.result.Master = r.address
	if r.own == nil && !r.quiet {
		r.note("the master at %s serves these tables, and does the work", r.result.Master)
	}
	if len(r.forget) > 0 {
		return r.removeRules(ctx)
	}
	standing, err := r.chooseEdits(ctx)
	if err != nil {
		return err
	}
	if r.dryRun {
		return r.preview(ctx, standing)
	}
	r.result.Folder = r.folder.String()
	r.result.Jobs = []api.Job{}
	if err := r.applyEdits(ctx, standing); err != nil {
		return err
	}
	return r.end(ctx, r.catchUp(ctx))
}
