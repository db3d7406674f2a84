package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// Caller is who makes a call, and what they may do.
type Caller struct {
	Name      string       `json:"name,omitzero" doc:"missing: the caller has no credentials"`
	Role      authz.Role   `json:"role"`
	Tables    rule.Scope   `json:"tables,omitzero" doc:"the pattern of the tables to which the token is limited"`
	ExpiresAt times.Millis `json:"expires_at,omitzero"`
}

func (s *Server) registerCaller() {
	register(s, operation{id: "get-caller", method: http.MethodGet, path: "/caller", role: authz.RoleRead, access: local, scoped: true,
		summary: "Say who calls, and what they may do"}, func(ctx context.Context, _ *struct{}) (Caller, error) {
		who := principal(ctx)
		return Caller{Name: who.Name, Role: who.Role, Tables: who.Tables, ExpiresAt: who.ExpiresAt}, nil
	})
}

type callerKey struct{}

func principal(ctx context.Context) auth.Principal {
	who, _ := ctx.Value(callerKey{}).(auth.Principal)
	return who
}

// actor is who makes the call, for the history.
func actor(ctx context.Context) string { return principal(ctx).Actor() }

// may says whether the caller has a role that includes another.
func may(ctx context.Context, role authz.Role) bool { return principal(ctx).Role.Includes(role) }

// scope has the tables that the caller may see and name.
func scope(ctx context.Context) rule.Scope { return principal(ctx).Tables }

// accessOf is what binds the caller's submissions.
func accessOf(ctx context.Context) authz.Access {
	return authz.Access{Tables: scope(ctx), Maintains: !may(ctx, authz.RoleSubmit)}
}

// permits refuses a call that is beyond a caller's role or tables.
func (op operation) permits(who auth.Principal) error {
	switch {
	case !who.Role.Includes(op.role):
		return refuse.With(refuse.CodePermission,
			fmt.Sprintf("this needs the role %s, and %s has the role %s; nothing was changed", op.role, who.Actor(), who.Role),
			fmt.Sprintf("use a token or a certificate with the role %s or a higher one", op.role))
	case who.Tables != "" && !op.scoped:
		return refuse.With(refuse.CodePermission,
			fmt.Sprintf("this is about all tables, and the token %s is limited to %s; nothing was changed", who.Actor(), who.Tables),
			"use a token without that limit")
	}
	return nil
}

// finder finds only the tables that the caller may name.
func (s *Server) finder(ctx context.Context) tables.Finder {
	return s.cfg.Find.Within(scope(ctx), s.cfg.State.Read)
}

// sees returns whether the caller may know of a table, and so of its jobs.
func (s *Server) sees(ctx context.Context) func(job.Target) bool {
	tables := scope(ctx)
	if tables == "" {
		return func(job.Target) bool { return true }
	}
	var catalogs []*catalog.Catalog
	s.cfg.State.Read(func(l *job.Live) { catalogs = l.Catalogs() })
	return func(t job.Target) bool { return tables.Has(t.FullName(catalogs)) }
}
