package auth

import (
	"maps"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/expiry"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// A token counts as in use for so long after a call. That covers a daily job, or a worker that is refused and tries again.
const usedWithin, usedByWorkersWithin = 25 * time.Hour, 2 * time.Minute

// LifeOf returns the time in which a token is valid.
func LifeOf(t *job.Token) expiry.Life {
	if t.ExpiresAt == 0 {
		return expiry.Life{}
	}
	return expiry.Life{From: t.CreatedAt.Time(), Until: t.ExpiresAt.Time()}
}

// noteUse remembers that a known token was presented, if it is near its end or past it.
func (a *Authenticator) noteUse(t *job.Token) {
	now := a.cfg.Now()
	if !LifeOf(t).Soon(now) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.used[t.Hash]; !known {
		maps.DeleteFunc(a.used, func(_ job.Hash, at time.Time) bool { return now.Sub(at) > usedWithin })
	}
	a.used[t.Hash] = now
}

// inUse reports whether a token was presented lately. Of an expired one, only calls after its end count.
func (a *Authenticator) inUse(t *job.Token, now time.Time) bool {
	a.mu.Lock()
	at := a.used[t.Hash]
	a.mu.Unlock()
	within := usedWithin
	if t.Role == authz.RoleWorker {
		within = usedByWorkersWithin
	}
	return now.Sub(at) < within && t.Expired(times.MillisOf(at)) == t.Expired(times.MillisOf(now))
}

// Expiring returns the tokens that are near their end or past it, and still needed. One is needed while it is in use, or
// held says so, or it is valid and no newer one with the same powers outlives it.
func (a *Authenticator) Expiring(held func(*job.Token) bool) (list []*job.Token) {
	now := a.cfg.Now()
	all := a.Tokens()
	for _, t := range all {
		if !LifeOf(t).Soon(now) {
			continue
		}
		replaced := slices.ContainsFunc(all, func(next *job.Token) bool {
			return next.Role == t.Role && next.Tables == t.Tables && next.CreatedAt > t.CreatedAt && !next.Expired(t.ExpiresAt)
		})
		if a.inUse(t, now) || held(t) || !replaced && !t.Expired(times.MillisOf(now)) {
			list = append(list, t)
		}
	}
	return list
}
