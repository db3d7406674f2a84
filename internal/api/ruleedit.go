package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
)

// PlanScope says for which rules an edit is planned. A plan reads their tables, or a sample of many.
type PlanScope string

// The scopes of a plan.
const (
	PlanAll     PlanScope = "all"
	PlanChanged PlanScope = "changed"
	PlanNone    PlanScope = "none"
)

// EditRulesBody changes rules by the fields that somebody gave.
type EditRulesBody struct {
	Rules   []rule.Edit `json:"rules" maxItems:"1000" doc:"partial rules, applied in order; a field that is left out stays, and null brings back its default"`
	Plan    PlanScope   `json:"plan,omitzero" enum:"all,changed,none" doc:"which of the resulting rules are planned; default: all"`
	Prune   bool        `json:"prune,omitzero" doc:"the plan also says which indexes no rule names; nothing is dropped"`
	CatchUp bool        `json:"catch_up,omitzero" doc:"the plan says which jobs a catch-up would run; not with prune"`
}

// EditedRules is what an edit has led to, or would.
type EditedRules struct {
	Rules       []rule.Rule        `json:"rules" doc:"the edited rules, whole, and then the narrower ones that have gained a protection"`
	Plan        report.Plan        `json:"plan,omitzero" doc:"missing if no rule was planned"`
	Unprotected []rule.Unprotected `json:"unprotected,omitzero" doc:"rules that override an edited one, and lack a protection that it was given"`
	Forbidden   []job.ForbiddenJob `json:"forbidden_jobs,omitzero" doc:"the open jobs that the edit stops, or is too late for"`
}

// EditPath is the route of an edit, below Prefix. A dry run has its own, since it is a read and needs no other role.
func EditPath(dryRun bool) string {
	if dryRun {
		return "/rules/edit/dry-run"
	}
	return "/rules/edit"
}

// editTries bounds how often an edit is merged again because somebody else has changed the same rule.
const editTries = 5

// EditTime bounds an edit. It may read the tables several times: for what new rules inherit, and for the plan.
const EditTime = 5 * time.Minute

// planLead is how long the plan of an edit may read tables before the edit is saved. So that of a few tables is mostly done
// before any of its jobs begins, and yet no store can hold up a protection.
const planLead = 500 * time.Millisecond

// applyEdits merges partial rules into the stored ones, stores the result unless it is a dry run, and plans it. Their
// patterns must be resolved.
func (s *Server) applyEdits(ctx context.Context, body EditRulesBody, dryRun bool) (EditedRules, error) {
	for try := 1; ; try++ {
		e, err := s.prepareEdit(ctx, body)
		if err != nil {
			return EditedRules{}, err
		}
		if dryRun || len(e.change.Rules) == 0 {
			out, err := s.describeEdit(ctx, e)
			return out, unsavedEdit(err)
		}
		out, err := s.saveEdit(ctx, e)
		if p, ok := errors.AsType[*Problem](err); try < editTries && (ok && p.Code == refuse.CodeRevisionMismatch || refuse.Is(err, refuse.CodeRevisionMismatch)) {
			continue
		}
		return out, err
	}
}

// edit is one that is merged, and has read no table for its plan.
type edit struct {
	merged rule.Merged
	change RulesBody      // that makes it true
	draft  *preview.Draft // nil: no rule is planned
}

func (s *Server) prepareEdit(ctx context.Context, body EditRulesBody) (e edit, _ error) {
	stored, err := s.listRules(ctx, nil)
	if err != nil {
		return e, err
	}
	lookups, err := s.lookUp(ctx, stored.Rules, body.Rules)
	if err != nil {
		return e, err
	}
	merged, refusal := rule.Merge(stored.Rules, body.Rules, lookups)
	if refusal != nil {
		return e, refused(refusal)
	}
	e.merged = merged
	changed := slices.DeleteFunc(slices.Clone(merged.Rules), func(r rule.Rule) bool { return !r.Changes(rule.Find(stored.Rules, r.Tables)) })
	if len(changed) > 0 {
		e.change = changeTo(merged.Rules, changed, body.Rules)
		e.change.stillValid = func(now []rule.Rule) bool {
			again, refusal := rule.Merge(now, body.Rules, lookups)
			return refusal == nil && slices.EqualFunc(again.Rules, merged.Rules, func(a, b rule.Rule) bool { return rule.Same(&a, &b) })
		}
	}
	planned := merged.Rules
	if body.Plan == PlanChanged {
		planned = changed
	}
	if body.Plan != PlanNone && len(planned) > 0 {
		ask := PlanBody{Rules: planned, Prune: body.Prune, CatchUp: body.CatchUp}
		e.draft, err = s.cfg.Upkeep.Draft(ask.request())
	}
	return e, err
}

// describeEdit reads the tables for the answer to an edit.
func (s *Server) describeEdit(ctx context.Context, e edit) (out EditedRules, err error) {
	out.Rules = slices.Clone(e.merged.Rules)
	if out.Unprotected, err = s.unprotected(ctx, &e.merged); err != nil || e.draft == nil {
		return out, err
	}
	out.Plan, err = e.draft.Plan(ctx)
	return out, err
}

// saveEdit stores an edit while it is described. Once it is stored, a plan that fails only says so.
func (s *Server) saveEdit(ctx context.Context, e edit) (EditedRules, error) {
	describing, cancel := context.WithCancel(ctx)
	var out EditedRules
	var undescribed error
	described := make(chan struct{})
	go func() {
		defer close(described)
		out, undescribed = s.describeEdit(describing, e)
	}()
	select {
	case <-described:
	case <-time.After(planLead):
	}
	after, err := s.changeRules(ctx, &struct{ Body RulesBody }{e.change})
	if err != nil {
		cancel()
	}
	<-described
	cancel()
	if undescribed != nil && e.draft != nil {
		out.Plan = e.draft.Unread(reason.Unreadable.With("the rules are saved, but their tables could not be read: " + undescribed.Error()))
	}
	out.Forbidden = after.Forbidden
	for i, r := range out.Rules {
		if stored := rule.Find(after.Rules, r.Tables); stored != nil && !r.Changes(stored) {
			out.Rules[i] = *stored // with the time of the change
		}
	}
	return out, err
}

// unsavedEdit says of an error that the edit is known not to be stored.
func unsavedEdit(err error) error {
	if _, refused := refuse.As(err); err != nil && !refused {
		return fmt.Errorf("%w: %w", job.ErrNotAppended, err)
	}
	return err
}

// lookUp reads what a merge needs to know of tables.
func (s *Server) lookUp(ctx context.Context, stored []rule.Rule, edits []rule.Edit) (found rule.Lookups, err error) {
	found = rule.Lookups{Overridden: map[string][]string{}, Schemas: map[string]rule.Schema{}}
	for _, e := range edits {
		e.Tables = e.StoredPattern()
		if start, needed := e.NeedsOverridden(stored); needed {
			if found.Overridden[e.Tables], err = s.cfg.Upkeep.Overridden(ctx, start, len(e.Never) > 0); err != nil {
				return found, err
			}
		}
		if e.NeedsSchema() {
			if t, err := s.inspect(ctx, &Inspect{Table: e.Tables}); err == nil { // else it may not be there yet
				found.Schemas[e.Tables] = t.schema()
			}
		}
	}
	return found, nil
}

// changeTo returns the change that stores the changed rules. Whole ones go along unchanged, so that a file is applied as one.
func changeTo(merged, changed []rule.Rule, edits []rule.Edit) (change RulesBody) {
	unconditional := map[string]bool{}
	for _, e := range edits {
		unconditional[e.StoredPattern()] = e.Replace && e.IfUpdatedAt == nil
	}
	for _, r := range merged {
		if unconditional[r.Tables] || rule.Find(changed, r.Tables) != nil {
			change.Rules = append(change.Rules, r)
		}
	}
	if only := change.Rules[0]; len(change.Rules) == 1 && !unconditional[only.Tables] { // the journal takes one time for all rules
		change.Expected = &only.UpdatedAt
	}
	return change
}

// unprotected finds the rules that keep a given protection from some tables.
func (s *Server) unprotected(ctx context.Context, merged *rule.Merged) ([]rule.Unprotected, error) {
	all, err := s.listCatalogs(ctx, nil)
	if err != nil {
		return nil, err
	}
	catalogs := map[string]rule.Catalog{}
	for _, outer := range all.Catalogs {
		inner := map[string]string{}
		for _, c := range all.Catalogs {
			if path, below := strings.CutPrefix(c.Root, outer.Root+"/"); below && outer.Root != "" {
				inner[c.Name] = outer.Name + "/" + uri.UnescapePath(path)
			}
		}
		catalogs[outer.Name] = rule.Catalog{Inner: inner}
	}
	for _, name := range merged.Overlapping(catalogs) {
		c := catalogs[name]
		list, err := self{s}.AllTables(ctx, name)
		c.Listed = err == nil && list.complete()
		for _, table := range list.Tables {
			c.Tables = append(c.Tables, name+"/"+table)
		}
		catalogs[name] = c
	}
	return merged.Unprotected(catalogs), nil
}

// editRules serves an edit or its dry run.
func (s *Server) editRules(dryRun bool) func(context.Context, *struct{ Body EditRulesBody }) (EditedRules, error) {
	return func(ctx context.Context, in *struct{ Body EditRulesBody }) (EditedRules, error) {
		ctx, cancel := context.WithTimeout(ctx, EditTime)
		defer cancel()
		if !dryRun { // the guard does this only for reads
			if err := s.barrier(ctx); err != nil {
				return EditedRules{}, err
			}
		}
		names := Namer{Master: self{s}}
		for i := range in.Body.Rules {
			e := &in.Body.Rules[i]
			pattern, err := names.RulePattern(ctx, e.Tables)
			if unclear, ok := errors.AsType[NameError](err); ok {
				return EditedRules{}, problem(refuse.CodeInvalid, string(unclear), "write CATALOG/NAME")
			}
			if err != nil {
				return EditedRules{}, err
			}
			e.Tables = pattern
		}
		out, err := s.applyEdits(ctx, in.Body, dryRun)
		if err == nil && dryRun {
			out.Forbidden, err = s.tryRules(ctx, out.Rules) // also those that were not planned
		}
		return out, err
	}
}

// tryRules refuses what the journal would, and returns the jobs that it would stop.
func (s *Server) tryRules(ctx context.Context, rules []rule.Rule) (forbidden []job.ForbiddenJob, _ error) {
	c := job.ChangeRules{Header: s.header(ctx), Put: rules}
	var refusal *refuse.Refusal
	s.cfg.State.Read(func(l *job.Live) { _, forbidden, refusal = transition.PrepareRules(c, l) })
	if refusal != nil {
		return nil, refusal
	}
	return forbidden, nil
}
