package flow

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/inbox"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// tryEdits returns what the rules that some edits change would do. It saves nothing.
func tryEdits(ctx context.Context, c *client.Client, edits []rule.Edit) (report.Plan, error) {
	edited, err := c.EditRules(ctx, api.EditRulesBody{Rules: edits, Plan: api.PlanChanged}, true)
	return edited.Plan, err
}

func changesIndexes(e rule.Edit) bool {
	return len(e.Columns)+len(e.Indexes) > 0 || !e.Vectors.IsZero()
}

// CheckKeep refuses an edit that puts an index which no table can get in the place of another one. A master that stays can
// wait for a column, so such an index may be added.
func CheckKeep(ctx context.Context, c *client.Client, edit rule.Edit) error {
	if !changesIndexes(edit) {
		return nil
	}
	plan, err := tryEdits(ctx, c, []rule.Edit{edit})
	if err != nil {
		return err
	}
	plan.Rules = only(plan.Rules, func(change job.RuleChange) bool {
		return change.Old != nil && change.New != nil && len(lacking(change.Old.Indexes, change.New.Indexes)) > 0
	})
	return checkIndexes(ctx, c, plan)
}

// lacking returns the indexes of a list that another one does not have with the same settings.
func lacking(list, other []rule.Index) []rule.Index {
	return only(list, func(x rule.Index) bool {
		return !slices.ContainsFunc(other, func(o rule.Index) bool { return reflect.DeepEqual(x, o) })
	})
}

// checkIndexes refuses a change of rules that asks for an index which none of the rule's tables can get.
func checkIndexes(ctx context.Context, c *client.Client, plan report.Plan) error {
	if len(plan.Failed) > 0 || plan.Sample != nil { // a table that was not read may have the column
		return nil
	}
	for _, change := range plan.Rules {
		if change.New == nil {
			continue
		}
		added := change.New.Indexes
		if change.Old != nil {
			added = lacking(added, change.Old.Indexes)
		}
		for _, x := range added {
			if err := checkIndex(ctx, c, plan, *change.New, x); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkIndex(ctx context.Context, c *client.Client, plan report.Plan, r rule.Rule, x rule.Index) (err error) {
	for _, u := range plan.Unknown {
		if u.Rule == r.Tables && u.Column == x.Column {
			return unsaved(u.Why())
		}
	}
	isImpossible := func(w report.PlannedJob) bool {
		return w.Index == x.IndexName() && w.State.Stopped() && (w.Why.Code == reason.Column || w.Why.Code == reason.Invalid)
	}
	if !slices.ContainsFunc(plan.Work, isImpossible) {
		return nil
	}
	if plan, err = c.Plan(ctx, api.PlanBody{Rules: []rule.Rule{r}}); err != nil { // only a plan of one rule counts its tables
		return err
	}
	impossible := only(plan.Work, isImpossible)
	i := slices.IndexFunc(impossible, func(w report.PlannedJob) bool { return w.State.NeedsPerson() })
	if i < 0 || len(impossible) < plan.Tables {
		return nil
	}
	why := impossible[i].Why
	why.Detail = impossible[i].Table + ": " + why.Text()
	return unsaved(why)
}

// unsaved is the failure of a command whose flags do not fit the tables.
func unsaved(why reason.Reason) error {
	why.Detail = fmt.Sprintf("%s; nothing was saved", why.Text())
	return &exit.Error{Status: exit.WrongUsage, Why: why}
}

// checkFlags refuses flags that name a column which no table of the folder has. The application may make its tables late, so
// this waits until the flags are about to be saved.
func (l *Learner) checkFlags() error {
	isUnread := func(t *watchedTable) bool { return t.problem != nil }
	if !slices.ContainsFunc(l.pending, func(e inbox.Entry) bool { return len(e.Flags) > 0 }) || slices.ContainsFunc(l.tables, isUnread) {
		return nil
	}
	merged, _ := rule.Merge(nil, []rule.Edit{{Tables: "CATALOG/**", Columns: l.Edit.Columns}}, rule.Lookups{}) // the command has checked their form
	for _, r := range merged.Rules {
		for _, x := range r.Indexes {
			if err := l.checkColumn(x.Column); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *Learner) checkColumn(column string) error {
	var others []string
	for _, t := range l.tables {
		columns := t.content.Columns()
		if _, err := columns.Column(column); lance.CodeOf(err) != lance.ColumnMissing {
			return nil
		}
		others = append(others, columns.ColumnPaths()...)
	}
	slices.Sort(others)
	why := report.UnknownColumn{Column: column, Columns: slices.Compact(others)}.Why()
	why.Detail = fmt.Sprintf("no table in %s has a column %q", l.Session.Folder, column)
	return unsaved(why)
}
