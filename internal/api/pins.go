package api

import (
	"context"
	"net/http"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
)

// Masters write to no table, so pins are changed by the jobs PIN and UNPIN.
func (s *Server) registerPins() {
	register(s, operation{id: "list-pins", method: http.MethodGet, path: "/pins", role: authz.RoleRead, access: reads, scoped: true,
		summary: "List the pins of a table"}, s.listPins)
}

type pinsOf struct {
	Table   string `query:"table" required:"true" doc:"as in a submission: lake/items, an address or a path"`
	Catalog string `query:"catalog" doc:"the catalog of an address that is below no catalog's root"`
}

func (s *Server) listPins(ctx context.Context, in *pinsOf) (pins.TablePins, error) {
	found, err := s.finder(ctx)(ctx, in.Table, in.Catalog)
	if err != nil {
		return pins.TablePins{}, admission.DatasetRefusal(err)
	}
	list, err := s.cfg.Pins(ctx, found.Target, s.cfg.Now())
	if err != nil {
		return pins.TablePins{}, unreadable(ctx, found.Locator, admission.DatasetRefusal(err))
	}
	return pins.TablePins{Locator: found.Locator, Pins: list}, nil
}
