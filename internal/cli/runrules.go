package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// name is what the session's folder is called in its catalog.
func (s *folderSession) name() string {
	return s.catalog.Name + uri.UnescapePath(strings.TrimPrefix(string(s.folder), s.catalog.Root))
}

// pattern returns what --tables or the tables of a rule stand for. Without a catalog or a path, they are in the run's folder.
func (r *runner) pattern(ctx context.Context, given string) (string, error) {
	names := namer(r.master)
	name, short, err := names.Short(ctx, given)
	switch {
	case err != nil:
		return "", err
	case uri.IsAddress(name):
		return names.Pattern(ctx, given)
	case name != "" && !short:
		return name, nil
	case r.folder.isTable() && name != "":
		return "", usagef("%s is one table, so %q cannot be in it", r.folder, given)
	case r.folder.isTable():
		return rule.OnlyTable(strings.TrimSuffix(r.name(), lance.Suffix)), nil
	}
	return rule.OnlyTable(r.name()+"/") + cmp.Or(strings.TrimSuffix(name, lance.Suffix), "**"), nil
}

// chooseEdits notes the edits that the file and the flags ask for, and returns the stored rules that may count in the
// run's folder. Without either it makes a rule only where there is none: tables that somebody has left out stay so.
func (r *runner) chooseEdits(ctx context.Context) (standing []rule.Rule, err error) {
	for _, whole := range r.rules {
		if whole.Tables != "" { // else the master refuses it
			if whole.Tables, err = r.pattern(ctx, whole.Tables); err != nil {
				return nil, err
			}
		}
		r.edits = append(r.edits, rule.Edit{Rule: whole, Replace: true, ProtectNarrower: true})
	}
	r.allTables, err = r.pattern(ctx, "")
	if err != nil {
		return nil, err
	}
	all, err := r.master.Rules(ctx)
	if err != nil {
		return nil, err
	}
	standing = slices.DeleteFunc(slices.Clone(all.Rules), func(stored rule.Rule) bool { return !rule.MayShareTables(stored.Tables, r.allTables) })
	r.first = !slices.ContainsFunc(standing, func(stored rule.Rule) bool { return !stored.OnlyLearned() })

	// Nobody reads a warning between a run's start and its cleanup, so its flags take no protection away by accident.
	flags := r.edit
	flags.NeverMode = rule.NeverAdd
	flags.ProtectNarrower = true
	if len(r.tables) == 0 && (r.flagged || len(r.edits) == 0 && r.first) {
		flags.Tables = r.allTables
		r.edits = append(r.edits, flags)
	}
	for _, tables := range r.tables {
		flags.Tables, err = r.pattern(ctx, tables)
		if err == nil && tables != "" && rule.Find(all.Rules, flags.Tables) == nil {
			err = r.checkTables(ctx, flags.Tables)
		}
		if err != nil {
			return nil, err
		}
		r.edits = append(r.edits, flags)
	}
	return standing, nil
}

// checkTables refuses a new rule that fits no table. It is most likely misspelled, and so protects nothing.
func (r *runner) checkTables(ctx context.Context, pattern string) error {
	plan, err := r.master.Plan(ctx, api.PlanBody{Rules: []rule.Rule{{Tables: pattern}}})
	if err == nil && plan.Tables+plan.Others+len(plan.Failed) == 0 {
		err = usagef("--tables: %s", cmp.Or(strings.Join(plan.Warnings, "; "), "no table fits "+pattern))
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

// sendEdits has the master merge the edits, and notes the rules of the folder as they are then.
func (r *runner) sendEdits(ctx context.Context, body api.EditRulesBody, standing []rule.Rule) (edited api.EditedRules, err error) {
	if len(body.Rules) > 0 {
		if edited, err = r.master.EditRules(ctx, body, r.dryRun); err != nil {
			return edited, err
		}
	}
	untouched := slices.DeleteFunc(standing, func(old rule.Rule) bool { return rule.Find(edited.Rules, old.Tables) != nil })
	r.result.Rules = slices.Concat(edited.Rules, untouched)
	r.result.Unprotected = withCommands(edited.Unprotected, body.Rules, r.protectCommand)
	return edited, nil
}

// protectCommand is the command line that protects the tables of a narrower rule. Only a master that stays can take a keep.
func (r *runner) protectCommand(u rule.Unprotected) string {
	if r.own == nil {
		return r.cli.protectCommand(u)
	}
	return r.command() + " --tables " + safetext.Quoted(u.Rule) + " " + u.Flags
}

// command is the start of another run on the same folder, with the same master and the same worker.
func (r *runner) command() string {
	return "lancemaster run " + safetext.Quoted(r.folder.String()) + r.sameMaster()
}

// preview plans all rules of the folder, also those that no edit touches.
func (r *runner) preview(ctx context.Context, standing []rule.Rule) error {
	if _, err := r.sendEdits(ctx, api.EditRulesBody{Rules: r.edits, Plan: api.PlanNone}, standing); err != nil {
		return err
	}
	plan, err := r.master.Plan(ctx, api.PlanBody{Rules: r.result.Rules, CatchUp: true})
	if err != nil {
		return err
	}
	if r.own != nil && plan.HaltedWhy.Code == reason.NoWorker {
		plan.Halted = "" // a real run starts one
		plan.HaltedWhy = reason.Reason{}
	}
	r.adviseByPath(plan.Failed)
	r.adviseByPath(plan.Blocked)
	err = r.printPlan(planResult{Plan: plan, Unprotected: r.result.Unprotected, dropped: droppedIndexes(plan, r.edits)}, true)
	if err == nil && len(plan.Failed) > 0 {
		return &statusError{status: exitFailed}
	}
	return err
}

// applyEdits changes the rules, and says what that means for protections and old versions.
func (r *runner) applyEdits(ctx context.Context, standing []rule.Rule) error {
	edited, err := r.sendEdits(ctx, api.EditRulesBody{Rules: r.edits, Plan: api.PlanChanged, CatchUp: true}, standing)
	if err != nil {
		return err
	}
	if r.own != nil { // an earlier run may have left jobs
		if err := r.own.CancelOutdated(ctx); err != nil {
			return err
		}
	}
	return r.tell(func(out *page) {
		for _, rule := range few(out, r.result.Rules) {
			if !r.quiet {
				fmt.Fprintf(out, "rule for %s: %s\n", rule.Tables, text.Rule(rule))
			}
		}
		gapsText(out, droppedIndexes(edited.Plan, r.edits), nil)
		lostText(out, edited.Plan.Lost)
		unprotectedText(out, r.result.Unprotected)
		selfCleaningText(out, edited.Plan.SelfCleaning)
		workWarningsText(out, report.Plan{Work: edited.Plan.Work}) // the result of every run names the ignored filters
		r.cleanupText(out, edited.Plan)
	})
}

// cleanupText sums up what the cleanups of a changed rule delete.
func (r *runner) cleanupText(out *page, p report.Plan) {
	if out.wide || slices.ContainsFunc(p.Cleanups, func(c report.PlannedCleanup) bool { return c.Error != "" }) {
		cleanupText(out, p)
		return
	}
	var sum lance.Expiry
	for _, c := range p.Cleanups {
		sum.Versions += c.Versions
		sum.Bytes += c.Bytes
	}
	if sum.Bytes > 0 {
		out.printf("warning: cleanup deletes %s (see --keep-versions)\n", text.Expiry(sum))
	}
}
