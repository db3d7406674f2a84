package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// Whoever chooses a reference can have any file or variable of a master sent somewhere, such as its TLS key. So only an
// admin may introduce one. Others may keep or remove those that there are.

// permitCatalog refuses a catalog with a reference that the stored one lacks. It must come before any is resolved.
func (s *Server) permitCatalog(ctx context.Context, next *catalog.Catalog, expected int64) error {
	var known []catalog.Reference
	s.cfg.State.Read(func(l *job.Live) {
		// A revision that is yet to come may have lost a reference. The journal refuses an older one.
		if stored := l.Catalog(next.Name); stored != nil && stored.Revision >= expected {
			known = stored.References()
		}
	})
	for _, r := range next.References() {
		if !slices.Contains(known, r) && !may(ctx, authz.RoleAdmin) {
			return needsAdmin(ctx, r.Place)
		}
	}
	return nil
}

// permitSettings refuses a reference that a setting does not have yet.
func (s *Server) permitSettings(ctx context.Context, next []settings.Value) error {
	var known []settings.Value
	s.cfg.State.Read(func(l *job.Live) { known = l.SettingValues() })
	for _, v := range next {
		if settings.IsReference(v.Value) && !slices.Contains(known, v) && !may(ctx, authz.RoleAdmin) {
			return needsAdmin(ctx, "the setting "+v.Name)
		}
	}
	return nil
}

func needsAdmin(ctx context.Context, place string) error {
	return refuse.With(refuse.CodePermission,
		fmt.Sprintf("only an admin may name a secret or say where it is sent, as this does for %.200s, and %s has the role %s; nothing was changed",
			place, actor(ctx), principal(ctx).Role),
		"use a token or a certificate with the role admin")
}
