package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// name is what the run's folder is called in its catalog.
func (r *runner) name() string {
	return r.catalog.Name + uri.UnescapePath(strings.TrimPrefix(string(r.folder), r.catalog.Root))
}

// pattern returns what --tables or the tables of a rule stand for. Without a catalog or a path, they are in the run's folder.
func (r *runner) pattern(ctx context.Context, given string) (string, error) {
	names := &namer{c: r.master}
	name, short, err := names.short(ctx, given)
	switch {
	case err != nil:
		return "", err
	case uri.IsAddress(name):
		return names.pattern(ctx, given)
	case name != "" && !short:
		return name, nil
	case r.folder.isTable() && name != "":
		return "", usagef("%s is one table, so %q cannot be in it", r.folder, given)
	case r.folder.isTable():
		return rule.OnlyTable(strings.TrimSuffix(r.name(), lance.Suffix)), nil
	}
	return rule.OnlyTable(r.name()+"/") + cmp.Or(strings.TrimSuffix(name, lance.Suffix), "**"), nil
}

// chooseRules returns the rules that may count in the run's folder, as they are to be. Without flags it makes a rule only
// where there is none: tables that somebody has left out stay so.
func (r *runner) chooseRules(ctx context.Context) (given []rule.Rule, err error) {
	given = slices.Clone(r.rules)
	for i := range given {
		if given[i].Tables == "" {
			continue // the master refuses it
		}
		if given[i].Tables, err = r.pattern(ctx, given[i].Tables); err != nil {
			return nil, err
		}
	}
	if err := api.RespellRules(given); err != nil {
		return nil, usagef("%v", err)
	}
	scope, err := r.pattern(ctx, "")
	if err != nil {
		return nil, err
	}
	all, err := r.master.Rules(ctx)
	if err != nil {
		return nil, err
	}
	standing := slices.DeleteFunc(slices.Clone(all.Rules), func(rule rule.Rule) bool { return !mayShareTables(rule.Tables, scope) })
	r.first = len(standing) == 0
	protecting := slices.Clone(given)
	if r.flagged || len(r.tables) > 0 || len(given)+len(standing) == 0 {
		scopes := r.tables
		if len(scopes) == 0 {
			scopes = []string{""}
		}
		for _, tables := range scopes {
			var asked rule.Rule
			if given, asked, err = r.withFlags(ctx, all, given, tables); err != nil {
				return nil, err
			}
			protectNarrower(given, asked)
			protecting = append(protecting, asked)
		}
	}
	standing = slices.DeleteFunc(standing, func(old rule.Rule) bool { return ruleAt(given, old.Tables) >= 0 })
	for _, wide := range protecting {
		protectNarrower(standing, wide)
	}
	return slices.Concat(given, standing), nil
}

func ruleAt(rules []rule.Rule, tables string) int {
	return slices.IndexFunc(rules, func(r rule.Rule) bool { return r.Tables == tables })
}

// protectNarrower gives the protections of a rule to those that would override it. A retention of their own was meant.
func protectNarrower(rules []rule.Rule, wide rule.Rule) {
	wide, _ = rule.Check(wide) // for the journal's spelling; the master refuses what is wrong
	for i := range rules {
		if r := &rules[i]; r.Tables != wide.Tables && rule.For([]*rule.Rule{&wide}, r.Tables) != nil {
			keeps := r.KeepVersions
			r.Protect(&wide)
			r.KeepVersions = cmp.Or(keeps, r.KeepVersions)
		}
	}
}

// withFlags adds the rule of the flags for some tables, and returns the protections that the flags ask for, too. Nobody reads
// a warning between a run's start and its cleanup, so --never takes nothing away unless it is empty.
func (r *runner) withFlags(ctx context.Context, all api.Rules, given []rule.Rule, tables string) (_ []rule.Rule, asked rule.Rule, err error) {
	flags := r.flags.given
	asked = rule.Rule{Never: flags.Never, KeepVersions: flags.KeepVersions, Hours: flags.Hours, OldestReader: flags.OldestReader}
	if asked.Tables, err = r.pattern(ctx, tables); err != nil {
		return nil, asked, err
	}
	if ruleAt(given, asked.Tables) < 0 {
		rule, err := all.ToChange(asked.Tables, func(b api.PlanBody) (report.Plan, error) { return r.master.Plan(ctx, b) })
		if err != nil {
			return nil, asked, err
		}
		given = append(given, rule)
	}
	ru := &given[ruleAt(given, asked.Tables)]
	forbidden := ru.Never
	if err := r.applyFlags(ctx, r.cmd, &r.flags, ru); err != nil {
		return nil, asked, err
	}
	if len(flags.Never) > 0 {
		ru.Protect(&rule.Rule{Never: forbidden, KeepVersions: ru.KeepVersions})
	}
	if tables != "" && ruleAt(all.Rules, ru.Tables) < 0 {
		err = r.checkTables(ctx, *ru)
	}
	return given, asked, err
}

// checkTables refuses a new rule that fits no table. It is most likely misspelled, and so protects nothing.
func (r *runner) checkTables(ctx context.Context, ru rule.Rule) error {
	plan, err := r.master.Plan(ctx, api.PlanBody{Rules: []rule.Rule{ru}})
	if err == nil && plan.Tables+plan.Others+len(plan.Failed) == 0 {
		err = usagef("--tables: %s", cmp.Or(strings.Join(plan.Warnings, "; "), "no table fits "+ru.Tables))
	}
	return err
}

// removeRules is --forget. No work follows, so that a person can read what protections are lost.
func (r *runner) removeRules(ctx context.Context) error {
	before, err := r.master.Rules(ctx)
	if err != nil {
		return err
	}
	var body api.RulesBody
	for _, tables := range r.forget {
		pattern, err := r.pattern(ctx, tables)
		if err != nil {
			return err
		}
		body.Remove = append(body.Remove, pattern)
	}
	after, err := r.master.ChangeRules(ctx, body)
	if err != nil {
		return err
	}
	return r.print(after, func(out *page) {
		fmt.Fprintf(out, "removed the rule for %s\n", strings.Join(body.Remove, ", "))
		takeOverText(out, before, after)
	})
}

// mayShareTables compares what two patterns begin with.
func mayShareTables(a, b string) bool {
	stem := func(pattern string) string {
		if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
			return pattern[:i]
		}
		return pattern + "\x00"
	}
	return strings.HasPrefix(stem(a), stem(b)) || strings.HasPrefix(stem(b), stem(a))
}

func (r *runner) preview(ctx context.Context, rules []rule.Rule) error {
	plan, err := r.master.Plan(ctx, api.PlanBody{Rules: rules, CatchUp: true})
	if err != nil {
		return err
	}
	if r.own != nil && plan.Halted == report.NoWorker {
		plan.Halted = "" // a real run starts one
	}
	err = r.print(plan, func(out *page) {
		planText(out, plan, "would follow", "would follow")
		fmt.Fprintln(out, "\nThis is a preview: nothing was changed.")
	})
	if err == nil && len(plan.Failed) > 0 {
		return &statusError{status: exitFailed}
	}
	return err
}

// applyChanges applies the rules that differ from the journal's, and says what that means for old versions.
func (r *runner) applyChanges(ctx context.Context, given []rule.Rule) error {
	all, err := r.master.Rules(ctx)
	if err != nil {
		return err
	}
	changed := slices.DeleteFunc(slices.Clone(given), func(ru rule.Rule) bool {
		checked, refusal := rule.Check(ru)
		return refusal == nil && slices.ContainsFunc(all.Rules, func(old rule.Rule) bool { return rule.Same(&checked, &old) })
	})
	var plan report.Plan
	if len(changed) > 0 {
		if plan, err = r.master.Plan(ctx, api.PlanBody{Rules: changed, CatchUp: true}); err != nil { // which a master without runs refuses
			return err
		}
		body := api.RulesBody{Rules: changed}
		if len(changed) == 1 && r.rules == nil { // it was made from the rule as it was read
			body.Expected = &changed[0].UpdatedAt
		}
		if _, err := r.master.ChangeRules(ctx, body); err != nil {
			return err
		}
	}
	if r.own != nil { // an earlier run may have left jobs
		if err := r.own.CancelOutdated(ctx); err != nil {
			return err
		}
	}
	return r.tell(func(out *page) {
		for _, rule := range few(out, r.result.Rules) {
			fmt.Fprintf(out, "rule for %s: %s\n", rule.Tables, text.Rule(rule))
		}
		lostText(out, plan.Lost)
		cleanupText(out, plan)
		fmt.Fprintln(out)
	})
}
