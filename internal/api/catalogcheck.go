package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// WarnCatalog says that a catalog cannot be read, or has an option that does nothing.
const WarnCatalog members.WarningCode = "CATALOG"

// CatalogCheck is what a master has found when it tried a catalog.
type CatalogCheck struct {
	Listed   bool              `json:"listed" doc:"the master could list the root; what workers may write is not tried"`
	Warnings []members.Warning `json:"warnings"`
}

func (s *Server) checkCatalog(ctx context.Context, in *catalogName) (CatalogCheck, error) {
	found, err := s.getCatalog(ctx, in)
	if err != nil {
		return CatalogCheck{}, err
	}
	out, catalog := CatalogCheck{Warnings: []members.Warning{}}, &found.Catalog
	update := remedy.Lancemaster("catalog", "update", catalog.Name)
	warn := func(next remedy.Step, format string, args ...any) {
		out.Warnings = append(out.Warnings, members.Warning{
			Code: WarnCatalog, Message: "catalog " + catalog.Name + fmt.Sprintf(format, args...),
			Step: next.ForCatalog(catalog.Name),
		})
	}
	for _, o := range catalog.UnknownOptions() {
		remove := update.With("--option", o.Key+"=")
		if o.Nearest == "" {
			warn(remedy.Run("remove it with", remove), ": Lance ignores the unknown storage option %q", o.Key)
		} else {
			warn(remedy.Run("", remove.With("--option", o.Nearest+"=VALUE")), ": Lance ignores the unknown storage option %q; the nearest name is %s", o.Key, o.Nearest)
		}
	}
	if s.cfg.TryCatalog == nil {
		return out, nil
	}
	remark, err := s.cfg.TryCatalog(ctx, catalog)
	failure, failed := errors.AsType[*lance.Error](err)
	switch {
	case failed:
		failure.Dataset = ""
		check := remedy.Run("check its root and options", remedy.Lancemaster("catalog", "show", catalog.Name))
		warn(failure.Or(check), " cannot be read: %s", safetext.SanitizeMessage(failure.Error()))
	case err != nil:
		return out, err
	case remark != "":
		warn(remedy.Run("", update.With("--option", "KEY=VALUE")), ": %s", remark)
	}
	out.Listed = err == nil && catalog.Root != ""
	return out, nil
}
