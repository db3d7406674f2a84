package flow

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// pattern returns what --tables or the tables of a rule stand for. Without a catalog or a path, they are in the run's folder.
func (s *Session) pattern(ctx context.Context, given string) (string, error) {
	names := Namer(s.Master)
	name, short, err := names.Short(ctx, given)
	switch {
	case err != nil:
		return "", err
	case uri.IsAddress(name):
		return names.Pattern(ctx, given)
	case name != "" && !short:
		return name, nil
	case s.Folder.IsTable() && name != "":
		return "", exit.Usagef("%s is one table, so %q cannot be in it", s.Folder, given)
	case s.Folder.IsTable():
		return rule.OnlyTable(strings.TrimSuffix(s.Name(), lance.Suffix)), nil
	}
	return rule.OnlyTable(s.Name()+"/") + cmp.Or(strings.TrimSuffix(name, lance.Suffix), "**"), nil
}

// chooseEdits notes the edits that the file and the flags ask for, and returns the stored rules that may count in the
// run's folder. Without either it makes a rule only where there is none: tables that somebody has left out stay so.
func (r *runner) chooseEdits(ctx context.Context) (standing []rule.Rule, err error) {
	for _, whole := range r.Rules {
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
	all, err := r.Master.Rules(ctx)
	if err != nil {
		return nil, err
	}
	standing = slices.DeleteFunc(slices.Clone(all.Rules), func(stored rule.Rule) bool { return !rule.MayShareTables(stored.Tables, r.allTables) })
	r.first = !slices.ContainsFunc(rule.Written(standing), r.reachesFolder)

	// Nobody reads a warning between a run's start and its cleanup, so its flags take no protection away by accident.
	flags := r.Edit
	flags.NeverMode = rule.NeverAdd
	flags.ProtectNarrower = true
	if len(r.Tables) == 0 && (r.Flagged || len(r.edits) == 0 && r.first) {
		flags.Tables = r.allTables
		r.edits = append(r.edits, flags)
	}
	for _, tables := range r.Tables {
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

// reachesFolder reports whether a rule that may share tables with the run's folder has them listed. In a tool folder, only one
// that names it does.
func (r *runner) reachesFolder(stored rule.Rule) bool {
	tool := discover.ToolFolderAround(r.Catalog.Root, string(r.Folder))
	return tool == "" || strings.HasPrefix(rule.Spelled(stored.Tables)+"/", r.Catalog.Name+uri.UnescapePath(strings.TrimPrefix(tool, r.Catalog.Root))+"/")
}

// checkTables refuses a new rule that fits no table. It is most likely misspelled, and so protects nothing.
func (r *runner) checkTables(ctx context.Context, pattern string) error {
	plan, err := r.Master.Plan(ctx, api.PlanBody{Rules: []rule.Rule{{Tables: pattern}}})
	if err == nil && plan.Sample == nil && plan.Tables+plan.Others+len(plan.Failed) == 0 {
		err = exit.Usagef("--tables: %s", cmp.Or(strings.Join(plan.Warnings, "; "), "no table fits "+pattern))
	}
	return err
}

// checkEdits finds the flags for which the run would fail, before a rule is saved.
func (r *runner) checkEdits(ctx context.Context, stored []rule.Rule, dryRun bool) error {
	if slices.ContainsFunc(r.edits, changesIndexes) {
		plan, err := tryEdits(ctx, r.Master, r.edits)
		if err == nil {
			err = checkIndexes(ctx, r.Master, plan)
		}
		if err != nil {
			return err
		}
	}
	if len(r.edits) == 0 || r.Own == nil || r.Options.Python == "" || dryRun {
		return nil
	}
	edited, err := r.Master.EditRules(ctx, api.EditRulesBody{Rules: r.edits, Plan: api.PlanNone}, true) // it reads no table
	if err == nil && slices.ContainsFunc(edited.Rules, func(one rule.Rule) bool { return one.Changes(rule.Find(stored, one.Tables)) }) {
		err = r.CheckPython(ctx)
	}
	return err
}

// sendEdits has the master merge the edits, and notes the rules of the folder as they are then.
func (r *runner) sendEdits(ctx context.Context, body api.EditRulesBody, dryRun bool) (edited api.EditedRules, _ error) {
	standing, err := r.chooseEdits(ctx)
	if err == nil {
		err = r.checkEdits(ctx, standing, dryRun)
	}
	if err == nil && len(r.edits) > 0 {
		body.Rules = r.edits
		edited, err = r.EditRules(ctx, r.Master, body, dryRun)
	}
	r.asked = rule.AskedBy(r.edits)
	untouched := only(standing, func(old rule.Rule) bool { return rule.Find(edited.Rules, old.Tables) == nil })
	r.result.Rules = slices.Concat(edited.Rules, untouched)
	written := rule.Written(r.result.Rules)
	for i, one := range r.result.Rules {
		if one.IsImplied() {
			r.result.Rules[i] = one.Following(one.WiderIn(written))
		}
	}
	return edited, err
}

// protectCommand changes a narrower rule. Only a master that stays can take a keep.
func (r *runner) protectCommand(tables string) remedy.Command {
	if r.Own == nil {
		return remedy.Lancemaster("keep", tables).With(r.Remote.Flags...)
	}
	return r.Command("run").With("--tables", tables)
}

func (r *runner) applyEdits(ctx context.Context) error {
	edited, err := r.sendEdits(ctx, api.EditRulesBody{Plan: api.PlanChanged, CatchUp: true}, false)
	if err != nil {
		return err
	}
	follows := NewPlanResult(edited, r.edits, r.protectCommand)
	r.result.Forbidden = follows.Forbidden
	r.result.Unprotected = follows.Unprotected
	return r.observer.Applied(r.result.Rules, follows)
}

// Preview plans what a run would do under all rules of the folder, also those that no edit touches.
func Preview(ctx context.Context, s *Session, o RunOptions) (result *PlanResult, _ error) {
	s.Need = local.PreviewJournal
	r := &runner{Session: s, RunOptions: o}
	err := s.Run(ctx, s.FindMaster, func(ctx context.Context) error {
		edited, err := r.sendEdits(ctx, api.EditRulesBody{Plan: api.PlanNone}, true)
		if err != nil {
			return err
		}
		if edited.Plan, err = s.Master.Plan(ctx, api.PlanBody{Rules: rule.Stored(r.result.Rules), CatchUp: true, Asked: r.asked}); err != nil {
			return err
		}
		s.adapt(&edited.Plan)
		result = new(NewPlanResult(edited, r.edits, r.protectCommand))
		tooNew := func(t report.UnreadTable) bool { return t.Why.Code == reason.LanceTooNew }
		switch {
		case len(only(result.Failed, tooNew)) < len(result.Failed):
			return exit.Silently(exit.Failed)
		case slices.ContainsFunc(slices.Concat(result.Failed, result.Blocked), tooNew):
			return exit.Silently(exit.NeedsAttention)
		}
		return nil
	})
	return result, err
}

// adapt makes a plan one for the next run.
func (s *Session) adapt(plan *report.Plan) {
	if s.Own != nil && plan.HaltedWhy.Code == reason.NoWorker { // a run starts one
		plan.Halted = ""
		plan.HaltedWhy = reason.Reason{}
	}
	s.locate(plan.Failed)
	s.locate(plan.Blocked)
	s.locateWork(plan.Work)
	for i, n := range plan.Notices {
		plan.Notices[i].Reason = s.Locate(n.Reason, "", "")
	}
}
