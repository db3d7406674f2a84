package api

import (
	"context"
	"math"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// self is the server as the source of a [Namer], for a call that the guard has let in.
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
	return m.s.showTable(ctx, &tableQuery{Table: table})
}
