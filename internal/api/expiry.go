package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/expiry"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// expiringTokens are those that somebody has to replace. An online worker needs its token without presenting it.
func (s *Server) expiringTokens() []*job.Token {
	var all []*job.Backend
	s.cfg.State.Read(func(l *job.Live) { all = l.Backends() })
	return s.cfg.Auth.Expiring(func(t *job.Token) bool {
		return slices.ContainsFunc(all, func(b *job.Backend) bool {
			h, _ := s.cfg.Heartbeats(b.ID)
			return h.Alive && b.RegisteredWith(t)
		})
	})
}

// warnOfTokens names a token only to those who may list tokens.
func (s *Server) warnOfTokens(ctx context.Context, warn warner) {
	now := s.cfg.Now()
	for _, t := range s.expiringTokens() {
		c := alert.TokenExpiring
		if t.Role == authz.RoleWorker && auth.LifeOf(t).Urgent(now) {
			c = alert.WorkerTokenExpired
		}
		subject := "a token with the role " + t.Role.String()
		next := run("an admin finds it with", "token", "list")
		if may(ctx, authz.RoleAdmin) {
			subject = "the token " + t.Name
			next = run("give its holder a new one, then", "token", "revoke", t.Name)
		}
		if t.Expired(times.MillisOf(now)) {
			warn(c, WarnTokenExpiry, next, "%s is still in use, and expired at %s", subject, t.ExpiresAt)
		} else {
			warn(c, WarnTokenExpiry, next, "%s expires at %s", subject, t.ExpiresAt)
		}
	}
}

// warnOfCertificates gives one warning for the backends whose certificates end together, since workers often share one.
func (s *Server) warnOfCertificates(warn warner) {
	var all []*job.Backend
	s.cfg.State.Read(func(l *job.Live) { all = l.Backends() })
	now := s.cfg.Now()
	var lives []expiry.Life
	holders := map[int64][]*job.Backend{}
	for _, b := range all {
		h, _ := s.cfg.Heartbeats(b.ID)
		if h.Certificate.Until.IsZero() || h.Certificate.Until.Sub(now) >= expiry.SoonWithin { // as the alert, however short its life is
			continue
		}
		end := h.Certificate.Until.Unix()
		if holders[end] == nil {
			lives = append(lives, h.Certificate)
		}
		holders[end] = append(holders[end], b)
	}
	for _, life := range lives {
		list := holders[life.Until.Unix()]
		subject := backendName(Backend{Backend: *list[0]})
		if len(list) > 1 {
			subject += fmt.Sprintf(" and %d more", len(list)-1)
		}
		c, next := CertificateVerdict(life, life.Until.Sub(now) < expiry.UrgentWithin)
		warn(c, WarnCertificate, next, "the certificate of %s %s", subject, life.Ends())
	}
}

// CertificateVerdict says how serious it is that a certificate expires soon, and what to do.
func CertificateVerdict(life expiry.Life, urgent bool) (alert.Condition, remedy.Step) {
	c := alert.CertificateExpiring
	if urgent {
		c = alert.CertificateExpired
	}
	if life.CA != "" {
		return c, remedy.Do("rotate the CA; see docs/reference/security.md#certificates")
	}
	return c, run("put a new one in its place", "tls", "cert", "--force")
}
