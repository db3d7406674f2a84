package admission

import (
	"cmp"
	"context"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// fitTable adapts a request that was made for many tables to one of them. It sets p.skip if that one is to be left out.
func (s *Service) fitTable(ctx context.Context, p *plan) (err error) {
	switch {
	case !p.sub.FitTable:
		return nil
	case !p.sub.Mutation.Upkeep() || p.sub.Mutation.OnDamage() || pin.Changes(p.sub.Mutation) || p.sub.Mutation.ChoosesRows():
		return invalid("leave it out", "fit_table goes with OPTIMIZE, COMPACT, CLEANUP and CHECK only, not with %s", p.sub.Mutation)
	case p.sub.Mutation != mutation.Check: // a check is how damage is found
		if p.skip, err = s.damage(ctx, p); err != nil || p.skip.Code != "" {
			return err
		}
	}
	protecting := p.heededRule()
	if keeps := protecting.KeepVersions; p.sub.Mutation == mutation.Cleanup && protecting.Tables != "" {
		asked := p.sub.OlderThan
		if !p.sub.Reclaim { // a reclaim heeds only keep_versions
			keeps = protecting.Keeps()
			asked = cmp.Or(asked, rule.UsualRetention)
		}
		if keeps > asked {
			p.sub.OlderThan = max(p.spec.OlderThan, keeps)
			p.spec.OlderThan = p.sub.OlderThan
		}
	}
	p.skip = p.objection(p.spec)
	return nil
}

// damage says what a person has to repair before the table is maintained, or nothing. What a newer Lance has written is
// judged later, for each kind of job.
func (s *Service) damage(ctx context.Context, p *plan) (why reason.Reason, err error) {
	if err := s.checkLocal(p); err != nil {
		return why, err
	}
	in := planner.Input{Table: p.target.FullName(p.rules.Catalogs), Rule: cmp.Or(s.ruleOf(p), &rule.Rule{}), Settings: p.settings}
	in.Now = s.now()
	if in.Record, err = s.state.TableRecord(p.target.TableKey()); err != nil {
		return why, err
	}
	in.Status = in.Record.PlannerStatus()
	ctx = tablefs.WithOneListing(ctx, p.target.Locator)
	if in.Manifest, err = s.tables.Examine(ctx, p.target); err == nil {
		in.Loss, err = s.tables.Missing(ctx, p.target)
	}
	if err != nil {
		return why, p.unreadable(err)
	}
	if why = planner.For(in).Blocked; why.Code == reason.LanceTooNew {
		return reason.Reason{}, nil
	}
	return why.For(in.Table), nil
}

// heededRule returns the rule that protects the table from this request. It is empty if there is none.
func (p *plan) heededRule() *rule.Rule {
	if !p.spec.HeedRules {
		return &rule.Rule{}
	}
	return cmp.Or(p.rules.RuleFor(p.heeding(p.spec, nil)), &rule.Rule{})
}

// heeding returns a job on the table that overrides nothing of its rule, but may name its reader.
func (p *plan) heeding(spec job.Spec, protecting *rule.Rule) *job.Record {
	spec.Mandate = p.newMandate()
	if protecting != nil {
		spec.Mandate.Rule.OldestReader = protecting.OldestReader
	}
	return &job.Record{State: job.StatePending, Target: p.target, Spec: spec}
}

// objection says what the rule has against a job on the table, or nothing. The same function stops a job that is open.
func (p *plan) objection(spec job.Spec) reason.Reason {
	if why := p.rules.Forbids(p.heeding(spec, p.heededRule())); why != "" && p.spec.HeedRules {
		return reason.Reason{Code: reason.RuleForbids, Detail: why}
	}
	return reason.Reason{}
}

// keptLonger says that a cleanup keeps versions for longer than was asked, or nothing.
func keptLonger(sub intake.Submission, spec job.Spec) string {
	if !sub.FitTable || sub.Reclaim || spec.Mutation != mutation.Cleanup || spec.Mandate == nil {
		return ""
	}
	switch r := spec.Mandate.Rule; {
	case r.Tables == "" || r.Keeps() <= cmp.Or(sub.OlderThan, rule.UsualRetention):
		return ""
	case r.HasRetention():
		return fmt.Sprintf("the rule for %s keeps versions for %s", r.Tables, r.Keeps().InDays())
	default:
		return fmt.Sprintf("the rule for %s has no retention, so a pattern keeps versions for %s", r.Tables, r.Keeps().InDays())
	}
}

// plansReclaim reports whether a request asks for the plan of a reclaim.
func plansReclaim(sub intake.Submission) bool {
	return sub.FitTable && sub.DryRun && sub.Reclaim && sub.Mutation == mutation.Cleanup
}

// planReclaim says what stands against each kind of work that frees a table's space. It is nil for any other request.
func (s *Service) planReclaim(ctx context.Context, p *plan) *intake.ReclaimPlan {
	if !plansReclaim(p.sub) {
		return nil
	}
	out := &intake.ReclaimPlan{Name: p.target.FullName(p.rules.Catalogs), Locator: p.target.Locator, Engine: p.engine, NoCleanup: p.skip}
	if p.skip.Code != "" {
		return out
	}
	compaction := job.Spec{Mutation: mutation.Compact, Options: job.Options{Reclaim: true, HeedRules: p.spec.HeedRules}}
	erasure := compaction
	erasure.Erase = true
	out.NoErasure = p.objection(erasure)
	if out.NoCompaction = p.objection(compaction); out.NoCompaction.Code != "" {
		return out
	}
	if r := p.heededRule(); r.KeepVersions > 0 { // the table would only grow
		out.NoCompaction = reason.Reason{Code: reason.RuleForbids, Detail: fmt.Sprintf("the rule for %s would keep the old files for %s", r.Tables, p.spec.OlderThan.InDays())}
		return out
	}
	sub := intake.Submission{Actor: p.sub.Actor, Access: p.sub.Access, Table: p.sub.Table, Catalog: p.sub.Catalog, DryRun: true}
	sub.Mutation = compaction.Mutation
	sub.Options = compaction.Options
	_, err := s.submit(ctx, request{sub: sub}, job.Hash{})
	if refusal, refused := refuse.As(err); refused { // any other error may pass, and is left to the real submission
		out.NoCompaction = reason.Reason{Code: reason.Code(refusal.Code.String()), Detail: refusal.Message, Step: refusal.Step}
	}
	return out
}

// readingOnce returns a Service for one dry run, whose checks of several jobs share what they read of the table.
func (s *Service) readingOnce() *Service {
	one := *s
	one.tables = &readOnce{Tables: s.tables}
	return &one
}

// readOnce remembers the answers for one table.
type readOnce struct {
	Tables
	found   memo[tables.Found]
	dataset memo[*lance.Dataset]
	history memo[inspect.History]
	marks   memo[[]job.AuthorMark]
}

type memo[T any] struct {
	known bool
	value T
	err   error
}

func (m *memo[T]) get(read func() (T, error)) (T, error) {
	if !m.known {
		m.value, m.err = read()
		m.known = true
	}
	return m.value, m.err
}

func (r *readOnce) Find(ctx context.Context, table, in string) (tables.Found, error) {
	return r.found.get(func() (tables.Found, error) { return r.Tables.Find(ctx, table, in) })
}

func (r *readOnce) Open(ctx context.Context, t job.Target) (*lance.Dataset, error) {
	return r.dataset.get(func() (*lance.Dataset, error) { return r.Tables.Open(ctx, t) })
}

func (r *readOnce) History(ctx context.Context, t job.Target) (inspect.History, error) {
	return r.history.get(func() (inspect.History, error) { return r.Tables.History(ctx, t) })
}

func (r *readOnce) Marks(ctx context.Context, t job.Target) ([]job.AuthorMark, error) {
	return r.marks.get(func() ([]job.AuthorMark, error) { return r.Tables.Marks(ctx, t) })
}
