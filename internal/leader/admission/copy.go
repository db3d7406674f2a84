package admission

import (
	"context"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// takeCopy checks the copy of a VERIFY or a REPAIR. If it is a folder of tables, the job gets the table's own copy, or none.
func (s *Service) takeCopy(ctx context.Context, p *plan) error {
	given := p.spec.Integrity.Copy
	if given == "" {
		return nil
	}
	if err := s.checkCopy(p, given); err != nil {
		return err
	}
	found, err := s.tables.FindCopy(ctx, p.target, given)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !s.mayCopyFrom(ctx, p, found):
		return p.sub.Access.Tables.Excludes(given)
	case err != nil:
		return refuse.With(refuse.CodeDatasetUnreadable, fmt.Sprintf("the copy in %s cannot be read: %v", given, err),
			"let the master read it; it uses the storage options of the damaged table")
	case found == p.target.Locator:
		return invalid("name a backup of it", "the copy is the table itself")
	case found == "":
		p.detail = given + " has no copy of this table"
	}
	p.spec.Integrity.Copy = found
	return nil
}

// mayCopyFrom reports whether a copy is among the caller's tables. A limited caller does not learn where there is none.
func (s *Service) mayCopyFrom(ctx context.Context, p *plan, locator string) bool {
	if p.sub.Access.Tables == "" {
		return true
	}
	_, err := s.finder(p)(ctx, locator, "")
	return err == nil
}

// checkCopy refuses a copy in which the caller could not name a table. A master that shares its disk with its worker takes any.
func (s *Service) checkCopy(p *plan, locator string) error {
	switch {
	case locator == p.target.Locator:
		return invalid("name a backup of it", "the copy is the table itself")
	case p.settings.LocalDatasetsAllowed && s.members() == 1:
		return nil
	case uri.Scheme(locator) == "file":
		return invalid("put it into the table's store", "the copy is a local folder, which may be another one on each worker")
	}
	var refusal *refuse.Refusal
	inside := uri.Below(locator, "table") // the copy may be the root of a catalog
	s.state.Read(func(l *job.Live) { _, refusal = job.FindTable(l, inside, "") })
	if refusal == nil {
		return nil
	}
	return refuse.New(refusal.Code, fmt.Sprintf("the copy %s is in no catalog", locator),
		remedy.Run("add one for it, and give that no rule", remedy.Lancemaster("catalog", "create", "backup", locator)))
}
