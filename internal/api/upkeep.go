package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
)

var lookAtRules = remedy.Run("look at the rules before asking again", remedy.Lancemaster("rule", "list"))

func (s *Server) registerUpkeep() {
	register(s, operation{id: "list-rules", method: http.MethodGet, path: "/rules", role: authz.RoleRead, access: reads, scoped: true,
		summary: "List the rules of maintenance"}, s.listRules)
	register(s, operation{id: "change-rules", method: http.MethodPatch, path: "/rules", role: authz.RoleOperate, access: writes,
		summary: "Add, change and remove rules: all of them or none", lost: lookAtRules}, s.changeRules)
	register(s, operation{id: "edit-rules", method: http.MethodPost, path: EditPath(false), role: authz.RoleOperate, access: writes,
		summary: "Merge partial rules into the stored ones, and say what follows", lost: lookAtRules}, s.editRules(false))
	register(s, operation{id: "dry-run-edit-rules", method: http.MethodPost, path: EditPath(true), role: authz.RoleRead, access: reads, walks: true,
		summary: "Say what an edit of rules would lead to, and change nothing"}, s.editRules(true))
	register(s, operation{id: "get-rules-history", method: http.MethodGet, path: "/rules/history", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Show who changed which rule"}, s.rulesHistory)
	register(s, operation{id: "plan-rules", method: http.MethodPost, path: "/rules/plan", role: authz.RoleRead, access: reads, walks: true,
		summary: "Say what rules would change, and which jobs would follow"}, s.planRules)
	register(s, operation{id: "preview-deletions", method: http.MethodGet, path: "/rules/confirmation", role: authz.RoleRead, access: reads, walks: true,
		summary: "Say what the rules of a restored journal would delete"}, s.previewDeletions)
	register(s, operation{id: "confirm-rules", method: http.MethodPost, path: "/rules/confirmation", role: authz.RoleOperate, access: writes,
		summary: "Confirm the rules of a restored journal, so that deletions resume", lost: lookAtCluster}, s.confirmRules)
	register(s, operation{id: "list-tables", method: http.MethodGet, path: "/tables", role: authz.RoleRead, access: reads, scoped: true,
		summary: "List tables: by default those under a rule, the worst first"}, s.listTables)
	register(s, operation{id: "show-table", method: http.MethodGet, path: "/tables/health", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Say how healthy a table is, and what will be done for it"}, s.showTable)
	register(s, operation{id: "get-status", method: http.MethodGet, path: "/status", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Say what needs attention, what runs, and what was gained"}, s.status)
	register(s, operation{id: "catch-up", method: http.MethodPost, path: "/tables/catch-up", role: authz.RoleOperate, access: reads,
		summary: "Do now what the rules have pending in a folder, and say how far that is"}, s.catchUp)
}

// Rules are all rules, by pattern. A file for lancemaster apply has the same form.
type Rules struct {
	Rules []rule.Rule `json:"rules"`

	Forbidden []job.ForbiddenJob `json:"forbidden_jobs,omitzero" doc:"in the answer to a change: the open jobs that it has stopped, or was too late for"`
}

func (s *Server) listRules(ctx context.Context, _ *struct{}) (Rules, error) {
	var stored []*rule.Rule
	var observed usage.Tables
	s.cfg.State.Read(func(l *job.Live) {
		stored = l.Rules()
		observed = l.Observed()
	})
	return Rules{Rules: slices.DeleteFunc(observed.Shown(stored), func(r rule.Rule) bool { return !scope(ctx).Meets(r.Tables) })}, nil
}

// RulesBody changes rules.
type RulesBody struct {
	Rules  []rule.Rule `json:"rules,omitzero" maxItems:"1000" doc:"to add, or to put in the place of those for the same tables"`
	Remove []string    `json:"remove,omitzero" doc:"the patterns of rules to remove"`
	Forget []string    `json:"forget,omitzero" doc:"the tables, as CATALOG/NAME or as patterns, of which all observations are removed"`
	// Expected keeps two people who change one rule from losing a change.
	Expected *times.Millis `json:"if_updated_at,omitzero" doc:"refuse if a given rule was last changed at another time; empty: if there is one"`

	// stillValid reports whether the edit that the leader has merged into Rules would give the same with the present ones.
	stillValid func(now []rule.Rule) bool
}

func (s *Server) changeRules(ctx context.Context, in *struct{ Body RulesBody }) (Rules, error) {
	c := job.ChangeRules{Header: s.header(ctx), Remove: in.Body.Remove, Forget: in.Body.Forget, Expected: in.Body.Expected}
	for _, r := range in.Body.Rules {
		checked, refusal := rule.Check(r) // also spells it as the journal does
		if refusal != nil {
			return Rules{}, refusal
		}
		c.Put = append(c.Put, checked)
	}
	if err := s.changingRules.Acquire(ctx, 1); err != nil {
		return Rules{}, fmt.Errorf("%w: %w", job.ErrNotAppended, err)
	}
	defer s.changingRules.Release(1)
	stored, _ := s.listRules(ctx, nil) // it cannot fail
	if in.Body.stillValid != nil && !in.Body.stillValid(stored.Rules) {
		return Rules{}, rule.ChangedMeanwhile(c.Put[0].Tables)
	}
	s.cfg.State.Read(func(l *job.Live) { c, _, _ = transition.PrepareRules(c, l) }) // only the journal's refusal counts
	answer, err := s.cfg.Journal.Propose(ctx, c)
	if err != nil {
		return Rules{}, err
	}
	stored, err = s.listRules(ctx, nil)
	return Rules{Rules: stored.Rules, Forbidden: answer.Forbidden}, err
}

// RulesHistory has the newest change first.
type RulesHistory struct {
	Changes []RuleEntry `json:"changes"`
}

// RuleEntry is one entry of the rules' history.
type RuleEntry struct {
	Index uint64 `json:"raft_index"`
	job.RuleChange
}

func (s *Server) rulesHistory(ctx context.Context, in *struct {
	Tables string `query:"tables" doc:"only the rule with this pattern"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}) (RulesHistory, error) {
	entries, err := s.cfg.State.RulesHistory(in.Tables, in.Limit)
	out := RulesHistory{Changes: make([]RuleEntry, 0, len(entries))}
	for _, e := range entries {
		if scope(ctx).Meets(e.Change.Tables) {
			out.Changes = append(out.Changes, RuleEntry{Index: e.Index, RuleChange: e.Change})
		}
	}
	return out, err
}

// PlanBody is what a plan is asked for.
type PlanBody struct {
	Rules []rule.Rule `json:"rules" maxItems:"1000"`
	Prune bool        `json:"prune,omitzero" doc:"also say which indexes no rule names"`
	// CatchUp excludes Prune.
	CatchUp bool         `json:"catch_up,omitzero" doc:"say which jobs a catch-up would run"`
	Asked   []rule.Asked `json:"asked,omitzero" doc:"as in that catch-up"`
}

func (b *PlanBody) request() preview.Request {
	if b.Prune || !b.CatchUp {
		return preview.Request{Rules: b.Rules, Prune: b.Prune}
	}
	return preview.Request{Rules: b.Rules, CatchUp: true, Asked: b.Asked}
}

func (s *Server) planRules(ctx context.Context, in *struct{ Body PlanBody }) (report.Plan, error) {
	return s.cfg.Upkeep.Plan(ctx, in.Body.request())
}

func (s *Server) listTables(ctx context.Context, q *report.Query) (report.Listing, error) {
	q.Scope = scope(ctx)
	if q.Condition == report.NoRule {
		return s.cfg.Upkeep.Overview().ListUnruled(ctx, *q), nil
	}
	s.cfg.Upkeep.Audit(ctx, q.Search)
	return s.cfg.Upkeep.Overview().List(*q), nil
}

// Backlog is how far a catch-up is.
type Backlog struct {
	report.Backlog
	OpenJobs  []Job `json:"open_jobs"`
	EndedJobs []Job `json:"ended_jobs" doc:"since the catch-up began, but for those that the caller has seen"`
}

func (s *Server) catchUp(_ context.Context, in *struct{ Body report.CatchUp }) (out Backlog, err error) {
	if in.Body.Folder, err = uri.Normalize(in.Body.Folder); err != nil {
		return out, err
	}
	out = Backlog{OpenJobs: []Job{}, EndedJobs: []Job{}}
	out.Backlog, err = s.cfg.Upkeep.CatchUp(in.Body)
	for _, rec := range out.Open {
		out.OpenJobs = append(out.OpenJobs, s.view(rec))
	}
	for _, rec := range out.Ended {
		out.EndedJobs = append(out.EndedJobs, s.view(rec))
	}
	return out, err
}

type tableQuery struct {
	Table string `query:"table" required:"true" doc:"as in a submission: lake/items, an address or a path"`
	Space bool   `query:"space" doc:"also say where its size goes, which takes a listing of all its files"`
}

func (s *Server) showTable(ctx context.Context, in *tableQuery) (t report.TableHealth, _ error) {
	target, err := s.finder(ctx)(ctx, in.Table, "")
	if err != nil {
		return report.TableHealth{}, admission.DatasetRefusal(err)
	}
	if in.Space {
		t, err = s.cfg.Upkeep.Overview().ShowWithSpace(ctx, target, scope(ctx))
	} else {
		t, err = s.cfg.Upkeep.Overview().Show(ctx, target)
	}
	if err != nil {
		return t, unreadable(ctx, target.Locator, admission.DatasetRefusal(err))
	}
	ofJobs, err := s.jobFindings(target.Target)
	t.Findings = t.Findings.With(ofJobs...)
	return t, err
}
