package job

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// Rulebook is all that decides whether the rules in force permit a job.
type Rulebook struct {
	Rules    []*rule.Rule
	Catalogs []*catalog.Catalog
	Observed usage.Tables
	Holds    hold.List
	// ClosedHours are the rules' hours in which no work may begin now. Masters may know different time zones, so only the
	// leader works them out.
	ClosedHours []string
	// ImpliesRetention says that rules need none to compact and clean up. The state machine replays the entries from below
	// rule.RetentionLevel so.
	ImpliesRetention bool
}

// RulebookAt returns the leader's Rulebook at some time.
func RulebookAt(l *Live, now time.Time) Rulebook {
	rules := l.Rules()
	return Rulebook{Rules: rules, Catalogs: l.Catalogs(), Observed: l.Observed(), Holds: l.cluster.Holds, ClosedHours: ClosedHours(rules, now)}
}

// ClosedHours returns the hours of rules that do not include a time, each once.
func ClosedHours(rules []*rule.Rule, now time.Time) (closed []string) {
	seen := map[string]bool{"": true}
	for _, r := range rules {
		if !seen[r.Hours] && r.Opens(now).After(now) {
			closed = append(closed, r.Hours)
		}
		seen[r.Hours] = true
	}
	return closed
}

// Same reports whether nothing has changed since another Rulebook was taken from the same state.
func (b Rulebook) Same(other Rulebook) bool {
	return slices.Equal(b.Rules, other.Rules) && slices.Equal(b.Catalogs, other.Catalogs) && slices.Equal(b.Observed, other.Observed) &&
		slices.Equal(b.ClosedHours, other.ClosedHours) && b.Holds.Equal(other.Holds)
}

// RuleFor returns the rule that a job keeps to, or nil.
func (b Rulebook) RuleFor(r *Record) *rule.Rule {
	t := r.Target
	if c := catalog.Above(b.Catalogs, t.Locator); c != nil && c.Name != t.Catalog { // a new catalog has renamed the table
		t.Name = ""
	}
	own := RuleOf(b.Rules, b.Catalogs, t)
	if own != nil || r.Spec.OfRule() {
		return UsageOf(b.Observed, b.Catalogs, t).Into(own)
	}
	return cmp.Or(ProtectingRule(b.Rules, b.Catalogs, t.Locator, ""), b.ruleInService(r.Spec.Mandate))
}

// ruleInService returns the rule for a name that a catalog's service gives the table, or nil. What that forbids is still meant
// once the root of another catalog has taken the table in.
func (b Rulebook) ruleInService(m *Mandate) *rule.Rule {
	if m == nil {
		return nil
	}
	for _, name := range m.OtherNames {
		if r := rule.For(b.Rules, name); r != nil && catalog.MayBeExternal(b.Catalogs, name) {
			return r
		}
	}
	return nil
}

// HoldsAgainst returns the holds under which a job must not be sent, commit or delete, whoever has submitted it.
func (b Rulebook) HoldsAgainst(r *Record) hold.List {
	if len(b.Holds) == 0 || !r.WaitsForHolds() {
		return nil
	}
	return b.Holds.On(PlacesOf(b.Catalogs, r.Target.Locator, r.Target.Name)...)
}

// Forbids says why a job must not be admitted, be sent, commit or delete; or nothing. A person's job only waits for a hold.
func (b Rulebook) Forbids(r *Record) string {
	if !r.bound() {
		return ""
	}
	if held := b.HoldsAgainst(r); len(held) > 0 && r.Spec.OfRule() {
		return held.Why().Detail
	}
	now := b.RuleFor(r)
	switch {
	case now == nil && r.Spec.OfRule():
		return "no rule asks for maintenance of its table any more"
	case now == nil:
		return ""
	}
	if why := b.objection(r, now); why != "" {
		return fmt.Sprintf("the rule for %s %s", now.Tables, why)
	}
	if m := r.Spec.Mandate; m != nil && r.Spec.OfRule() {
		return Unprotected(b.withImpliedRetentions(), b.Catalogs, r.Target, m.OtherNames, m.UncertainName)
	}
	return ""
}

// withImpliedRetentions returns the rules with the retentions that they are taken to have.
func (b Rulebook) withImpliedRetentions() []*rule.Rule {
	if !b.ImpliesRetention {
		return b.Rules
	}
	rules := make([]*rule.Rule, len(b.Rules))
	for i, r := range b.Rules {
		rules[i] = new(*r)
		rules[i].KeepVersions = r.Keeps()
	}
	return rules
}

// bound reports whether the job keeps to its table's rule, and has work left. Settling only finds out how it has ended.
func (r *Record) bound() bool {
	return (r.Spec.Mandate != nil || r.Spec.OfRule()) && !r.State.Terminal() && r.Settling == ""
}

// objection says what a rule has against a job, as the rest of a sentence about that rule.
func (b Rulebook) objection(r *Record, now *rule.Rule) string {
	m := r.Spec.Mandate
	if m == nil { // it was admitted below MandateLevel, so any change may matter
		if now.Tables != r.Spec.Origin.Rule || now.UpdatedAt > r.CreatedAt {
			return "has changed since the job was planned"
		}
		m = &Mandate{Rule: r.Excerpt(now), AnyHour: r.Spec.Mutation.OnDamage()}
	}
	// Hours say when work may begin, so their usual end stops no job that runs.
	if slices.Contains(b.ClosedHours, now.Hours) && (now.Hours != m.Rule.Hours || r.Waiting() && !m.AnyHour) {
		return "allows work only from " + now.HoursText()
	}
	if !b.ImpliesRetention && rule.NeedsRetention(r.Spec.Mutation) && !now.HasRetention() && (r.Spec.OfRule() || m.Rule.HasRetention() && !r.Spec.Reclaim) {
		return "has no retention, so it neither compacts nor cleans up"
	}
	return cmp.Or(m.againstKind(&r.Spec, now), m.againstCleanup(&r.Spec, now), m.againstAutoCleanup(now),
		m.againstFormat(&r.Spec, now), m.withdrawn(r, now))
}

// againstKind leaves out what a person's job has overridden from the start.
func (m *Mandate) againstKind(s *Spec, now *rule.Rule) string {
	kinds := []mutation.Kind{s.Mutation}
	switch {
	case s.Integrity.KeyOnly, s.Mutation == mutation.Verify && now.Repair && s.Integrity.ReadBytes == 0: // an index or a repair needs it
		return ""
	case s.Mutation == mutation.Drop:
		kinds = append(kinds, mutation.Replace)
	case s.Mutation == mutation.Erase:
		kinds = []mutation.Kind{mutation.Compact, mutation.Cleanup, mutation.Optimize, mutation.Replace}
	case s.Mutation == mutation.Compact && s.Erase:
		kinds = append(kinds, mutation.Optimize, mutation.Replace)
	}
	for _, kind := range kinds {
		if now.Forbids(kind) && (s.OfRule() || !m.Rule.Forbids(kind)) {
			return now.Ban(kind)
		}
	}
	return ""
}

const keepsForHandles = "keeps versions for open handles"

func (m *Mandate) againstCleanup(s *Spec, now *rule.Rule) string {
	if s.Mutation != mutation.Cleanup {
		return ""
	}
	retention := func(r *rule.Rule) times.Duration {
		if s.Reclaim || r.Tables == "" { // a reclaim heeds only keep_versions
			return r.KeepVersions
		}
		return r.Keeps()
	}
	switch {
	case retention(now) > s.OlderThan && (s.OfRule() || retention(now) > retention(&m.Rule)):
		return "keeps versions for " + now.Keeps().InDays()
	case m.Rule.FreshHandles && !now.FreshHandles:
		return keepsForHandles
	}
	return ""
}

// againstAutoCleanup objects where Spec.KeepSince no longer covers the versions that the rule keeps.
func (m *Mandate) againstAutoCleanup(now *rule.Rule) string {
	was := &m.Rule
	switch {
	case !m.AutoCleanup || was.Forbids(mutation.Cleanup):
	case now.Forbids(mutation.Cleanup), now.KeepVersions > was.KeepVersions, now.Keeps() > was.Keeps(), was.FreshHandles && !now.FreshHandles:
		return "keeps more versions, and a commit could set off the table's own cleanup"
	}
	return ""
}

func (m *Mandate) againstFormat(s *Spec, now *rule.Rule) string {
	served := readers.Older(readers.Older(s.OldestReader, m.Rule.OldestReader), readers.CurrentLance)
	if !s.Mutation.Def().ReadOnly && now.OldestReader.Before(served) {
		return "keeps its tables readable by " + now.OldestReader.String()
	}
	return ""
}

// withdrawn objects to work that only a rule has asked for, and no longer does.
func (m *Mandate) withdrawn(r *Record, now *rule.Rule) string {
	asked := r.Excerpt(now)
	switch s := &r.Spec; {
	case !s.OfRule():
	case m.Rule.AcceptClientBugs && !now.AcceptClientBugs && s.OldestReader != 0 && !s.Mutation.Def().ReadOnly:
		return "no longer accepts the bugs of older clients"
	case s.Mutation == mutation.Repair && !now.Repair && s.Integrity.LateDeletes != integrity.OwnLateDeletes:
		return "repairs only when asked"
	case s.Erase && now.EraseWithin == 0:
		return "has no deadline for erasure"
	case s.Mutation == mutation.Cleanup && now.FreshHandles && !m.Rule.FreshHandles: // see FreshHandles
		return "no longer " + keepsForHandles
	case s.Goal.Unfiltered.IsKnown() && len(now.UseOf(s.Column).Filters) > 0, s.Goal.Unfiltered == indextype.UnfilteredStated && !now.Unfiltered:
		return "expects filters in the searches of " + s.Column
	case !asked.StillAsksFor(&m.Rule):
		return "no longer asks for this index on " + s.Column
	}
	return ""
}
