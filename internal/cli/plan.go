package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (a *cli) planCmd() *cobra.Command {
	var prune bool
	cmd := a.leaf(&cobra.Command{
		Use:   "plan FILE",
		Short: "Say what the rules in a file would change, and which jobs would follow",
		Long: `Say what the rules in a file would change, and which jobs would follow at once, the most expensive first. Nothing is
changed.

` + ruleFileHelp(),
		Example: `  lancemaster plan rules.yaml`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return a.applyFile(ctx, args[0], prune, true)
	})
	cmd.Flags().BoolVar(&prune, "prune", false, "also say which indexes apply --prune would drop")
	return cmd
}

func (a *cli) applyCmd() *cobra.Command {
	var prune bool
	cmd := a.leaf(&cobra.Command{
		Use:   "apply FILE",
		Short: "Apply the rules in a file, all of them or none",
		Long: `Apply the rules in a file, all of them or none, and show which jobs follow. It is idempotent. See first
what will happen with: lancemaster plan FILE

` + ruleFileHelp(),
		Example: `  lancemaster apply rules.yaml`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return a.applyFile(ctx, args[0], prune, false)
	})
	cmd.Flags().BoolVar(&prune, "prune", false, "once, drop the indexes that a rule with indexes does not name")
	return cmd
}

// applyFile applies the rules of a file, and shows what follows. With prune it also drops what no rule names.
func (a *cli) applyFile(ctx context.Context, path string, prune, dryRun bool) error {
	rules, err := a.readRules(path)
	if err != nil {
		return err
	}
	return a.withClient(func(c *client.Client) error {
		body := api.EditRulesBody{Prune: prune}
		names := namer(c)
		for _, r := range rules {
			if r.Tables, err = names.RulePattern(ctx, r.Tables); err != nil {
				return err
			}
			body.Rules = append(body.Rules, rule.Edit{Rule: r, Replace: true})
		}
		edited, err := c.EditRules(ctx, body, dryRun)
		if err == nil && !dryRun {
			err = submitDrops(ctx, c, edited.Plan)
		}
		if err != nil {
			return err
		}
		return a.printPlan(planResult{Plan: edited.Plan, Unprotected: withCommands(edited.Unprotected, body.Rules, a.protectCommand)}, dryRun)
	})
}

func submitDrops(ctx context.Context, c *client.Client, plan report.Plan) error {
	for _, w := range plan.Work {
		if w.Mutation != mutation.Drop || w.Stuck {
			continue
		}
		s := job.Submission{RequestID: client.NewRequestID(), Table: w.Locator, Mutation: mutation.Drop, IndexName: w.Index, IfExists: true}
		if _, err := c.Submit(ctx, s); err != nil {
			return fmt.Errorf("the rules were applied, but index %s of %s was not dropped: %w", w.Index, w.Table, err)
		}
	}
	return nil
}

// planResult is what keep, plan, apply and the dry run of run print.
type planResult struct {
	report.Plan
	Unprotected []unprotected `json:"unprotected,omitzero"`

	dropped []string // see droppedIndexes
}

func (a *cli) printPlan(p planResult, dryRun bool) error {
	if a.output == "json" { // a script that does not know the key still shows this
		for _, u := range p.Unprotected {
			a.note("%s", u.warning())
		}
		for _, warning := range p.dropped {
			a.note("warning: %s", warning)
		}
	}
	return a.print(p, func(out *page) {
		if !dryRun {
			planText(out, p, "follows", "follow")
			return
		}
		planText(out, p, "would follow", "would follow")
		fmt.Fprintln(out, "\nThis is a preview: nothing was changed.")
	})
}

func planText(out *page, p planResult, follows, follow string) {
	for _, c := range p.Rules {
		fmt.Fprintf(out, "%s rule for %s: %s\n", changeOf(c), c.Tables, text.Rule(*c.New))
	}
	if len(p.Rules) == 0 {
		fmt.Fprintln(out, "the rules are as they were")
	}
	gapsText(out, p.dropped, nil)
	lostText(out, p.Lost)
	unprotectedText(out, p.Unprotected)
	selfCleaningText(out, p.SelfCleaning)
	jobs := len(p.Work) + p.More
	for _, w := range p.Work {
		if w.Stuck {
			jobs--
		}
	}
	if jobs == 1 {
		follow = follows
	}
	fmt.Fprintf(out, "%s under these rules, %s %s\n", text.Counted(p.Tables, "table"), text.Counted(jobs, "job"), follow)
	halted(out, p.Halted)
	switch {
	case p.Others > 0:
		fmt.Fprintf(out, "a more specific rule counts for %s; see: lancemaster rule list\n", text.Counted(p.Others, "table"))
	case p.Tables == 0:
		fmt.Fprintln(out, "New tables are found by themselves. See the names of those that exist: lancemaster catalog tables CATALOG")
	}
	gapsText(out, p.Warnings, p.Skipped)
	shown := p.Work
	if !out.wide {
		shown = shown[:min(len(shown), worstShown)]
	}
	if len(shown) > 0 {
		fmt.Fprintln(out)
		t := newTable(out, "TABLE", "WORK")
		t.wraps = true
		for _, w := range shown {
			text := w.Text
			if w.Metric != "" {
				text += ", for " + w.Metric + " " + w.MetricSource.Words()
			}
			if w.Waits != "" {
				text += "; it waits: " + w.Waits
			}
			t.row(w.Table, text)
		}
		t.end()
	}
	if more := len(p.Work) + p.More - len(shown); more > 0 {
		fmt.Fprintf(out, "and %d more; see them with -o wide\n", more)
	}
	if slices.ContainsFunc(p.Work, func(w report.PlannedJob) bool { return !w.Stuck && w.MetricSource == indextype.MetricUnknown }) {
		out.printf("note: an index for another metric than your queries send goes unused; lancemaster learn finds out which that is\n")
	}
	workWarningsText(out, p.Plan)
	for _, f := range p.Failed[:min(len(p.Failed), worstShown)] {
		fmt.Fprintf(out, "not read: %s: %s\n", f.Table, f.Error)
	}
	for _, b := range p.Blocked[:min(len(p.Blocked), worstShown)] {
		fmt.Fprintf(out, "needs attention: %s: %s\n", b.Table, clean(b.Error))
	}
	cleanupText(out, p.Plan)
	planAdviceText(out, p.Plan)
}
