package admission

import (
	"context"
	"path"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// findTable finds the table, and takes the names that the caller gives it in place of the derived ones.
func (s *Service) findTable(ctx context.Context, p *plan) error {
	if err := s.locate(ctx, p); err != nil {
		return err
	}
	if !p.sub.Mutation.Def().ReadOnly {
		if err := s.tables.CheckUnmanaged(ctx, p.target); err != nil {
			return DatasetRefusal(err)
		}
	}
	for _, n := range []struct {
		what, given string
		to          *string
	}{{"database", p.sub.Database, &p.target.Database}, {"table's name", p.sub.Name, &p.target.Table}} {
		if n.given == "" {
			continue
		}
		if err := checkText(n.what, n.given); err != nil {
			return err
		}
		*n.to = n.given
	}
	return nil
}

// locate asks the store where the table is, unless the caller describes the table because masters cannot read it.
func (s *Service) locate(ctx context.Context, p *plan) error {
	var refusal *refuse.Refusal
	s.state.Read(func(l *job.Live) { p.target, refusal = job.FindTable(l, p.sub.Table, p.sub.Catalog) })
	if p.described() {
		if refusal != nil {
			return refusal
		}
		return nil
	}
	found, err := s.finder(p)(ctx, p.sub.Table, p.sub.Catalog)
	if err != nil {
		return p.unreadable(err)
	}
	if p.sub.Actor == job.ActorSystem && p.sub.Origin.Rule != "" { // its listing may be minutes old
		var rule *rule.Rule
		s.state.Read(func(l *job.Live) {
			rule, found = job.RuleOf(l.Rules(), l.Catalogs(), found.Target), found.Under(l.Rules(), l.Catalogs())
		})
		renamed := found.Name != "" && (rule == nil || rule.Tables != p.sub.Origin.Rule)
		if found.Aside.Code != "" || found.Locator != p.target.Locator || renamed {
			return DatasetRefusal(&lance.Error{Code: lance.DatasetMissing, Dataset: p.target.Locator, Reason: "it is no longer under the rule"})
		}
	}
	if p.sub.Access.Maintains {
		s.state.Read(func(l *job.Live) { p.aside = found.Under(l.Rules(), l.Catalogs()).Aside.Detail })
	}
	if refusal == nil && found.Locator != p.target.Locator { // an earlier release may have locked it as it was given
		p.given = p.target
	}
	p.found = found
	p.target = found.Target
	return nil
}

// otherSpellings returns the table under the other locators that an earlier release may have locked: as the caller has
// given it, and as open jobs spell its store, such as s3a:// for s3://.
func (p *plan) otherSpellings(l *job.Live) (targets []job.Target) {
	if p.given.Locator != "" {
		targets = append(targets, p.given)
	}
	locator := p.target.Locator
	if uri.Scheme(locator) == "file" {
		return targets
	}
	name := path.Base(locator)
	for _, r := range l.Jobs() {
		if t := r.Target; t.Locator != locator && strings.HasSuffix(t.Locator, name) && catalog.Respell(l.Catalogs(), t.Locator) == locator {
			targets = append(targets, t)
		}
	}
	return targets
}

// described reports whether the caller has sent a snapshot of the table.
func (p *plan) described() bool {
	return p.sub.DatasetVersion != 0 || p.sub.SchemaContract != "" || p.sub.StoredIndexName != ""
}

// unreadable is [DatasetRefusal] with the next step that this kind of job has.
func (p *plan) unreadable(err error) error {
	hasCure := lance.CodeOf(err) == lance.Unsupported && lance.NextOf(err).Next != ""
	if lance.CatalogFailed(err) || hasCure { // to describe the table would not help
		return DatasetRefusal(err)
	}
	if p.onlyOthers && !p.sub.Mutation.Upkeep() && lance.CodeOf(err) == lance.TooNew { // their Lance may be new enough
		err = &lance.Error{Code: lance.Unsupported, Reason: err.Error()}
	}
	err = DatasetRefusal(err)
	if r, refused := refuse.As(err); refused && r.Code == refuse.CodeDatasetUnreadable {
		switch {
		case p.sub.Mutation.Upkeep():
			r.Step = remedy.Do("let the master read it; " + p.sub.Mutation.String() + " needs that")
		case uri.Scheme(p.target.Locator) != "file":
			r.Step = remedy.Do("let the master read it; or supply --dataset-version, and for CREATE and REPLACE --schema-contract")
		}
	}
	return err
}
