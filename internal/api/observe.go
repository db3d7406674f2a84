package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
)

// ObservePath is the route of observations, below Prefix.
const ObservePath = "/tables/observations"

func (s *Server) registerObservations() {
	register(s, operation{id: "observe-tables", method: http.MethodPost, path: ObservePath, role: authz.RoleMaintain, access: writes, scoped: true,
		summary: "Add what applications were seen to do with their tables", lost: remedy.Do("send the same reports again; each counts once")}, s.observe)
}

// Observations are reports of lancemaster learn.
type Observations struct {
	Reports []usage.Report `json:"reports" maxItems:"256" doc:"one for each table"`
	Adopt   []string       `json:"adopt,omitzero" doc:"tables of these reports that get an implied rule, if they have none and are seen for the first time; it needs the role operate"`
	IfNew   bool           `json:"if_new,omitzero" doc:"save nothing if only counts and times have changed; the caller then adds to these reports, and sends them again"`
}

// Observed says what became of them.
type Observed struct {
	Saved   bool     `json:"saved"`
	Learned bool     `json:"learned,omitzero" doc:"the learned uses of a table have changed"`
	Unruled []string `json:"tables_without_rule,omitzero" doc:"these get no index"`

	NewRules []rule.Rule `json:"new_rules,omitzero" doc:"that adopted tables have got"`
}

func (s *Server) observe(ctx context.Context, in *struct{ Body Observations }) (out Observed, _ error) {
	c := job.Observe{Header: s.header(ctx)}
	var targets []job.Target
	out.Saved = !in.Body.IfNew
	for _, r := range in.Body.Reports {
		t, err := s.observedTable(ctx, r.Table)
		if lance.CodeOf(err) == lance.DatasetMissing { // it was dropped meanwhile
			continue
		} else if err != nil {
			return out, admission.DatasetRefusal(err)
		}
		if t.mayAdopt && slices.Contains(in.Body.Adopt, r.Table) {
			c.Adopt = append(c.Adopt, t.name)
		}
		r = t.corrected(r, c.At)
		if refusal := r.Check(); refusal != nil {
			return out, refusal
		}
		next := t.seen.Add(r, c.At)
		out.Learned = out.Learned || !rule.SameUses(next.Learned, t.seen.Value().Learned)
		out.Saved = out.Saved || out.Learned || t.isNews(next, c.At)
		c.Reports = append(c.Reports, r)
		targets = append(targets, t.target)
	}
	if out.Saved && len(c.Reports) > 0 {
		if _, err := s.cfg.Journal.Propose(ctx, c); err != nil {
			return out, err
		}
		out.NewRules = s.adopted(c.Adopt)
	}
	out.Unruled = s.reported(ctx, c.Reports, targets, out.Saved)
	return out, nil
}

// adopted returns the rules that some tables have got, which had none.
func (s *Server) adopted(tables []string) (made []rule.Rule) {
	s.cfg.State.Read(func(l *job.Live) {
		for _, table := range tables {
			if r := rule.For(l.Rules(), table); r.IsImplied() {
				made = append(made, *r)
			}
		}
	})
	return made
}

// reported passes reports on to maintenance, and returns the tables that it leaves out.
func (s *Server) reported(ctx context.Context, reports []usage.Report, targets []job.Target, saved bool) (unruled []string) {
	for i, r := range reports {
		s.cfg.Upkeep.Reported(ctx, targets[i].Locator, r, saved)
		s.cfg.State.Read(func(l *job.Live) {
			if l.Observed().Of(r.Table).Matters() && l.RuleInForce(targets[i]) == nil {
				unruled = append(unruled, r.Table)
			}
		})
	}
	return unruled
}

// observedTable is what the journal has of a table before a report.
type observedTable struct {
	target   job.Target
	name     string
	seen     *usage.Table
	rule     *rule.Rule
	record   *job.TableRecord
	mayAdopt bool // no rule protects it, and the caller may make one
}

func (s *Server) observedTable(ctx context.Context, table string) (t observedTable, _ error) {
	found, err := s.finder(ctx)(ctx, table, "")
	if err != nil {
		return t, err
	}
	t.target = found.Target
	s.cfg.State.Read(func(l *job.Live) {
		t.name = found.FullName(l.Catalogs())
		t.seen = l.Observed().Of(t.name)
		t.rule = job.ProtectingRule(l.Rules(), l.Catalogs(), found.Locator, found.Alias)
	})
	t.mayAdopt = t.rule == nil && may(ctx, authz.RoleOperate)
	t.record, err = s.cfg.State.TableRecord(t.target.TableKey())
	return t, err
}

// corrected returns a report in the light of what only the journal knows.
func (t observedTable) corrected(r usage.Report, now times.Millis) usage.Report {
	r.Table = t.name
	if job.OldestReader(t.record.SafetyFacts().Writers, t.rule).IgnoresMetric() {
		r = r.OnlyScannedMetrics()
	}
	return r.Until(now)
}

// isNews reports whether there are other kinds of calls, or searches have begun or ceased to bypass an index.
func (t observedTable) isNews(next *usage.Table, now times.Millis) bool {
	if next == t.seen { // it was saved before, so the caller must not add to it
		return true
	}
	return next.AddsKinds(t.seen.Value().Seen) || slices.ContainsFunc(t.record.PlannerStatus().Clone().Indexes, func(x job.IndexStatus) bool {
		_, before := x.Bypassing(t.seen, x.TrainedAt, now)
		_, after := x.Bypassing(next, x.TrainedAt, now)
		return before != after
	})
}
