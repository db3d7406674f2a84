package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Master is the calls from which rules are edited. Every release with an HTTP API has them, so
// the same code runs in the leader and, during an upgrade, in its clients.
type Master interface {
	Catalogs(ctx context.Context) (Catalogs, error)
	AllTables(ctx context.Context, catalog string) (TableNames, error)
	Inspect(ctx context.Context, in Inspect) (Table, error)
	Rules(ctx context.Context) (Rules, error)
	Plan(ctx context.Context, b PlanBody) (report.Plan, error)
	ChangeRules(ctx context.Context, b RulesBody) (Rules, error)
}

// noSuchCall begins the answer to an unknown route, in every release.
const noSuchCall = "there is no call "

// LacksCall reports whether an error says that the master does not have the call, as one of an earlier release.
func LacksCall(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Code == refuse.CodeNotFound && strings.HasPrefix(p.Detail, noSuchCall)
}

// self is the server as a Master, for a call that the guard has let in.
type self struct{ s *Server }

// Catalogs lists the catalogs.
func (m self) Catalogs(ctx context.Context) (Catalogs, error) { return m.s.listCatalogs(ctx, nil) }

// AllTables lists the tables of a catalog.
func (m self) AllTables(ctx context.Context, catalog string) (TableNames, error) {
	return m.s.catalogTables(ctx, &tablesQuery{Name: catalog, Deep: true, Limit: math.MaxInt})
}

// Inspect reads a table.
func (m self) Inspect(ctx context.Context, in Inspect) (Table, error) {
	t, err := m.s.inspect(ctx, &in)
	if refusal, ok := refuse.As(err); ok {
		return t, refused(refusal) // as a client gets it
	}
	return t, err
}

// TableHealth finds a table.
func (m self) TableHealth(ctx context.Context, table string) (report.TableHealth, error) {
	return m.s.showTable(ctx, &tableQuery{table})
}

// Rules lists the rules.
func (m self) Rules(ctx context.Context) (Rules, error) { return m.s.listRules(ctx, nil) }

// Plan plans whole rules.
func (m self) Plan(ctx context.Context, b PlanBody) (report.Plan, error) {
	plan, err := m.s.planRules(ctx, &struct{ Body PlanBody }{b})
	if _, refused := refuse.As(err); err != nil && !refused { // or an edit would answer that its outcome is unknown
		err = fmt.Errorf("%w: %w", job.ErrNotAppended, err)
	}
	return plan, err
}

// ChangeRules stores whole rules.
func (m self) ChangeRules(ctx context.Context, b RulesBody) (Rules, error) {
	return m.s.changeRules(ctx, &struct{ Body RulesBody }{b})
}
