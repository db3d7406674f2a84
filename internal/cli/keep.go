package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (a *cli) keepCmd() *cobra.Command {
	var flags ruleFlags
	var dryRun bool
	cmd := a.leaf(&cobra.Command{
		Use:   "keep TABLES",
		Short: "Have tables kept fresh and clean from now on",
		Long: `Have tables kept fresh and clean from now on: new rows are indexed, small fragments become large ones,
and old versions go. New tables are found by themselves. What follows is shown.

` + patternHelp + `

This makes a rule, or changes the one for the same TABLES: what you do not give stays as it is, and an empty value, as
--never '', brings back the default. A new rule starts with the protections of those that it overrides: --never,
--keep-versions, --hours and --oldest-reader. Without --keep-versions, a table's first cleanup waits a day.
End it with: lancemaster rule remove TABLES

--recall, --max-size and --metric are for the rule's vector indexes. If the rule is for one table and asks for none, it
begins to ask for those that the table has, or for one on its only vector column.`,
		Example: `  lancemaster keep 'lake/**'
  lancemaster keep lake/items --index vector --index title:inverted --lag 10m
  lancemaster keep lake/items --recall 0.95`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if err := flags.read(); err != nil {
			return err
		}
		tables, err := a.ruleTables(ctx, args[0])
		if err == nil {
			err = a.changeRule(ctx, tables, func(r *rule.Rule) error { return a.applyFlags(ctx, cmd, &flags, r) }, dryRun)
		}
		if metric := flags.goal.Metric; err == nil && metric != nil && *metric != "" {
			a.note("queries with another metric than %s bypass these indexes", *metric)
		}
		return err
	})
	a.addRuleFlags(cmd, &flags)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would follow, but change nothing")
	return cmd
}

// ruleFlags are the flags that change a rule.
type ruleFlags struct {
	given               rule.Rule
	indexes             []string
	lag, versions, rows string
	goal                api.IndexGoal
}

func (a *cli) addRuleFlags(cmd *cobra.Command, k *ruleFlags) {
	a.goalFlags(cmd, &k.goal)
	f := cmd.Flags()
	f.StringSliceVar(&k.indexes, "index", nil, "COLUMN or COLUMN:TYPE, an index that each table gets; COLUMN may have colons; may be repeated, and replaces all that the rule has")
	f.StringVar(&k.lag, "lag", "", "how long new rows may stay unindexed; default: 1h")
	f.StringVar(&k.rows, "rows", "", "how many unindexed rows an index may have, as 100k, or their share of the table; default: 5%")
	f.StringVar(&k.versions, "keep-versions", "", "how long old versions are kept; default: 7d")
	f.StringVar(&k.given.Hours, "hours", "", "when work may begin, as 22:00-06:00 in UTC, or '22:00-06:00 Europe/Berlin'; default: always")
	f.StringSliceVar(&k.given.Never, "never", nil, "what is not done by itself: optimize, replace, compact, cleanup, check")
	f.Var(readerFlag{&k.given.OldestReader}, "oldest-reader", "the oldest library that reads the tables, as lancedb-0.30.0 or lance-3.0; older writers count, too")
	f.BoolVar(&k.given.FreshHandles, "fresh-handles", false, "applications refresh their open handles, so cleanup need not keep the last version that they wrote; --fresh-handles=false takes that back")
	a.complete(cmd, "never", "optimize", "replace", "compact", "cleanup", "check")
}

// read checks the flags, before a master is called.
func (k *ruleFlags) read() error {
	if err := k.given.SetRows(k.rows); err != nil {
		return usagef("--rows: %v", err)
	}
	if err := k.given.Respell(); err != nil { // only hours can be wrong
		return usagef("--hours: %v", err)
	}
	return cmp.Or(readSpan("--lag", k.lag, &k.given.Lag), readSpan("--keep-versions", k.versions, &k.given.KeepVersions))
}

// applyFlags puts the flags that were given into a rule.
func (a *cli) applyFlags(ctx context.Context, cmd *cobra.Command, k *ruleFlags, r *rule.Rule) error {
	for flag, take := range map[string]func(){
		"index":         func() { r.AskFor(k.indexes) },
		"lag":           func() { r.Lag = k.given.Lag },
		"rows":          func() { r.Rows, r.RowsShare = k.given.Rows, k.given.RowsShare },
		"keep-versions": func() { r.KeepVersions = k.given.KeepVersions },
		"hours":         func() { r.Hours = k.given.Hours },
		"never":         func() { forbid(r, k.given.Never) },
		"oldest-reader": func() { r.OldestReader = k.given.OldestReader },
		"fresh-handles": func() { r.FreshHandles = k.given.FreshHandles },
	} {
		if cmd.Flags().Changed(flag) {
			take()
		}
	}
	return a.aimRule(ctx, r, k.goal)
}

// ruleTables returns the pattern that an argument stands for.
func (a *cli) ruleTables(ctx context.Context, arg string) (pattern string, err error) {
	err = a.withClient(func(c *client.Client) error {
		pattern, err = (&namer{c: c}).pattern(ctx, arg)
		return err
	})
	return pattern, err
}

// forbid sets what a rule never does. To what a new rule has inherited it only adds, unless the list is empty.
func forbid(r *rule.Rule, never []string) {
	inherited := rule.Rule{Never: r.Never, KeepVersions: r.KeepVersions}
	if r.Never = never; r.UpdatedAt == 0 && len(never) > 0 {
		r.Protect(&inherited)
	}
}

// changeRule changes the rule with a pattern, or makes it. If somebody else changes it meanwhile, both changes count.
func (a *cli) changeRule(ctx context.Context, tables string, change func(*rule.Rule) error, dryRun bool) error {
	for tries := 5; ; tries-- {
		var r rule.Rule
		err := a.withClient(func(c *client.Client) error {
			all, err := c.Rules(ctx)
			if err == nil {
				r, err = all.ToChange(tables, func(b api.PlanBody) (report.Plan, error) { return c.Plan(ctx, b) })
			}
			return err
		})
		if err != nil {
			return err
		}
		seen := r.UpdatedAt
		if err := change(&r); err != nil {
			return err
		}
		if dryRun {
			return a.planRules(ctx, []rule.Rule{r}, false)
		}
		err = a.applyRules(ctx, api.RulesBody{Rules: []rule.Rule{r}, Expected: &seen}, false)
		if p, ok := errors.AsType[*api.Problem](err); !ok || p.Code != refuse.CodeRevisionMismatch || tries == 1 {
			return err
		}
	}
}

// readSpan reads a flag that is a length of time. Nothing stands for the default.
func readSpan(flag, text string, to *times.Duration) error {
	if text == "" {
		return nil
	}
	if err := to.UnmarshalText([]byte(text)); err != nil {
		return usagef("%s: %v", flag, err)
	}
	if *to == 0 {
		return usagef("%s cannot be 0; leave it out for the default", flag)
	}
	return nil
}
