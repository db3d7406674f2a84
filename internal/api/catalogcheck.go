package api

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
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
	warn := func(c alert.Condition, next remedy.Step, format string, args ...any) {
		w := members.NewWarning(c, WarnCatalog, next.ForCatalog(catalog.Name), "catalog %s%s", catalog.Name, fmt.Sprintf(format, args...))
		out.Warnings = append(out.Warnings, w)
	}
	for _, o := range catalog.UnknownOptions() {
		remove := update.With("--option", o.Key+"=")
		if o.Nearest == "" {
			warn(alert.Minor, remedy.Run("remove it with", remove), ": Lance ignores the unknown storage option %q", o.Key)
		} else {
			warn(alert.Minor, remedy.Run("", remove.With("--option", o.Nearest+"=VALUE")), ": Lance ignores the unknown storage option %q; the nearest name is %s", o.Key, o.Nearest)
		}
	}
	if s.refusesLocal(catalog.Root) {
		allow := remedy.Run("where master and worker share one disk, allow it with", remedy.Lancemaster("settings", "set", "local_datasets.allowed=true"))
		warn(alert.Minor, allow, " is a local folder, so its jobs are refused while the setting local_datasets.allowed is false")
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
		warn(s.conditionOf(catalog.Name, failure), failure.Or(check), " cannot be read: %s", safetext.SanitizeMessage(failure.Error()))
	case err != nil:
		return out, err
	case remark != "":
		warn(alert.Minor, remedy.Run("", update.With("--option", "KEY=VALUE")), ": %s", remark)
	}
	out.Listed = err == nil && catalog.Root != ""
	return out, nil
}

func (s *Server) refusesLocal(root string) (refuses bool) {
	s.cfg.State.Read(func(l *job.Live) { refuses = uri.Scheme(root) == "file" && !l.Settings().LocalDatasetsAllowed })
	return refuses
}

// conditionOf judges a catalog whose root cannot be listed, before the next listing of its rules' folders fails, too. If only
// the access is denied, a rule for a folder below the root may still have it.
func (s *Server) conditionOf(catalog string, failure error) alert.Condition {
	var rules []*rule.Rule
	s.cfg.State.Read(func(l *job.Live) { rules = l.Rules() })
	down := lance.StoreDown(failure) || lance.TimedOut(failure)
	for _, r := range rules {
		below, inCatalog := strings.CutPrefix(r.Tables, catalog+"/")
		if inCatalog && (down || strings.HasPrefix(below, "*")) {
			return alert.CatalogUnreadable
		}
	}
	return alert.Minor
}
