package flow

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Unprotected is a narrower rule that lacks a given protection, with the command line that would give it.
type Unprotected struct {
	rule.Unprotected
	Command string `json:"command"`
	InFile  bool   `json:"in_file,omitzero"` // so applying the file again would undo the command
}

// NewPlanResult completes a master's answer to edits. protect is the command that protects a narrower rule, without its flags.
func NewPlanResult(edited api.EditedRules, edits []rule.Edit, protect func(tables string) remedy.Command) PlanResult {
	result := PlanResult{Plan: edited.Plan, Forbidden: edited.Forbidden, Dropped: droppedIndexes(edited.Plan, edits)}
	for _, u := range edited.Unprotected {
		inFile := isInFile(edits, u.Rule)
		result.Unprotected = append(result.Unprotected, Unprotected{Unprotected: u, Command: protect(u.Rule).String() + " " + u.Flags, InFile: inFile})
	}
	return result
}

// Contradictions returns the warnings of the builds that edits would lead to, for another metric than searches were seen to send.
func Contradictions(ctx context.Context, c *client.Client, body api.EditRulesBody) (list reason.Notices, _ error) {
	if !slices.ContainsFunc(body.Rules, func(e rule.Edit) bool { return e.Vectors.Metric != nil || len(e.Indexes) > 0 }) {
		return nil, nil
	}
	body.Plan = api.PlanChanged
	edited, err := c.EditRules(ctx, body, true)
	for _, w := range edited.Plan.Work {
		for _, n := range w.Notices {
			if n.Code == reason.MetricMismatch {
				list = append(list, n.About(w.Table))
			}
		}
	}
	return list, err
}

// isInFile reports whether the edits replace a rule, as those of a file do.
func isInFile(edits []rule.Edit, tables string) bool {
	return slices.ContainsFunc(edits, func(e rule.Edit) bool { return e.Replace && e.StoredPattern() == tables })
}

// forbids says why a rule stands against a request for a job now, or nothing.
func forbids(rule *rule.Rule, do mutation.Kind, now time.Time) string {
	switch {
	case rule == nil:
		return ""
	case rule.Forbids(do):
		return fmt.Sprintf("the rule for %s %s", rule.Tables, rule.Ban(do))
	case rule.Opens(now).After(now):
		return fmt.Sprintf("the rule for %s allows work only from %s", rule.Tables, rule.HoursText())
	}
	return ""
}

// SubmitDrops starts the jobs of apply --prune.
func SubmitDrops(ctx context.Context, c *client.Client, plan report.Plan) error {
	for _, w := range plan.Work {
		if w.Mutation != mutation.Drop || w.State.Stopped() {
			continue
		}
		s := intake.Submission{RequestID: client.NewRequestID(), Table: w.Locator, Mutation: mutation.Drop, IndexName: w.Index, IfExists: true}
		if _, err := c.Submit(ctx, s); err != nil {
			return fmt.Errorf("the rules were applied, but index %s of %s was not dropped: %w", w.Index, w.Table, err)
		}
	}
	return nil
}

// PlanResult is what keep, plan, apply and the dry run of run print.
type PlanResult struct {
	report.Plan
	Unprotected []Unprotected      `json:"unprotected,omitzero"`
	Forbidden   []job.ForbiddenJob `json:"forbidden_jobs,omitzero"`

	Dropped []string `json:"-"` // see droppedIndexes
}

// ruleSet is what decides which rule protects a table.
type ruleSet struct {
	rules    []*rule.Rule
	catalogs []*catalog.Catalog
}

func readRuleSet(ctx context.Context, c *client.Client) (set ruleSet, _ error) {
	all, err := c.Rules(ctx)
	if err != nil {
		return set, err
	}
	for i := range all.Rules {
		set.rules = append(set.rules, &all.Rules[i])
	}
	set.catalogs, err = Namer(c).Catalogs(ctx)
	return set, err
}

// protecting returns the rule whose protections a table has, or nil.
func (set ruleSet) protecting(t report.TableHealth) *rule.Rule {
	if i := slices.IndexFunc(set.rules, func(r *rule.Rule) bool { return r.Tables == t.Rule }); i >= 0 {
		return set.rules[i]
	}
	return job.ProtectingRule(set.rules, set.catalogs, t.Locator, "")
}
