package admission

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// finder finds only the tables that the caller may name.
func (s *Service) finder(p *plan) tables.Finder {
	return tables.Finder(s.tables.Find).Within(p.sub.Access.Tables, s.state.Read)
}

// needsSubmit refuses what the role maintain may not do.
func (p *plan) needsSubmit(format string, args ...any) *refuse.Refusal {
	return refuse.With(refuse.CodePermission,
		fmt.Sprintf("%s, which needs the role submit, and %s has the role maintain; nothing was changed", fmt.Sprintf(format, args...), p.sub.Actor),
		"ask somebody with that role")
}

// checkAccess refuses what the caller may ask of no table.
func checkAccess(p *plan) error {
	switch sub := p.sub; {
	case p.described() && sub.Access != authz.Access{}: // the master would not read the table, nor follow its links
		return refuse.With(refuse.CodePermission, "only a caller with the role submit for all tables may describe a table; nothing was changed",
			"leave out the table's version and what belongs to it")
	case !sub.Access.Maintains:
	case sub.Mutation == mutation.Find:
		return p.needsSubmit("FIND reads a table's rows")
	case authz.RoleFor(sub.Mutation) != authz.RoleMaintain:
		return p.needsSubmit("%s can change a table's rows", sub.Mutation)
	case sub.Mutation == mutation.Unpin && sub.Pin.Name != "":
		return p.needsSubmit("to release a pin lets a cleanup remove its version")
	case sub.Pin.AcceptClientBugs:
		return p.needsSubmit("the pin can make the application's optimize() fail")
	case sub.Erase:
		return p.needsSubmit("an erasure deletes what repairs have set aside")
	case sub.Reclaim || sub.OrphanAge != 0:
		return p.needsSubmit("freeing space at once overrides the retention and the disk's reserve")
	}
	return nil
}

// keepProtections holds a caller with the role maintain to the table's rule. Without a rule, the defaults protect it,
// so that it is neither compacted nor cleaned up.
func (s *Service) keepProtections(p *plan) error {
	kind := p.sub.Mutation
	if !p.sub.Access.Maintains || kind.Def().ReadOnly {
		return nil
	}
	if p.aside != "" {
		return p.needsSubmit("the job changes a table that rules leave alone (%s)", p.aside)
	}
	p.protection = s.ruleOf(p)
	if p.protection == nil {
		p.protection = &rule.Rule{}
	}
	if !kind.Upkeep() { // see checkReplaceable
		return nil
	}
	if rule.NeedsRetention(kind) && !p.protection.HasRetention() {
		return p.needsSubmit("the job is a %s of a table whose rule has no --keep-versions", strings.ToLower(kind.String()))
	}
	if err := p.checkNever(kind); err != nil || kind != mutation.Cleanup {
		return err
	}
	return p.keepRetention(p.protection.Keeps())
}

func (p *plan) keepRetention(keeps times.Duration) error {
	switch {
	case p.sub.OlderThan != 0 && p.sub.OlderThan < keeps:
		return p.needsSubmit("the job removes versions that are kept for %s", keeps.InDays())
	case p.sub.FreshHandles && !p.protection.FreshHandles:
		return p.needsSubmit("the job removes the version that an open handle may need")
	}
	p.spec.OlderThan = max(p.spec.OlderThan, keeps)
	return nil
}

// checkReplaceable is for a job that replaces or drops an index that is there.
func (p *plan) checkReplaceable() error { return p.checkNever(mutation.Replace) }

func (p *plan) checkNever(kind mutation.Kind) error {
	if p.protection == nil || !p.protection.Forbids(kind) {
		return nil
	}
	return p.needsSubmit("the job overrides the rule for %s, which %s", p.protection.Tables, p.protection.Ban(kind))
}
