package auth

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Principal is who calls.
type Principal struct {
	Name string     `json:"name"` // empty where nothing vouches for it
	Role authz.Role `json:"role"`
	// TokenHash is never forwarded: the leader checks tokens itself.
	TokenHash job.Hash     `json:"-"`
	ExpiresAt times.Millis `json:"expires_at,omitzero"`
	// Tables are those of a token.
	Tables rule.Scope `json:"-"`
	// Alias is what a caller without credentials calls itself.
	Alias string `json:"alias,omitzero"`
}

// Credential is what the caller has shown.
func (p Principal) Credential() job.Credential {
	switch {
	case p.TokenHash != job.Hash{}:
		return job.Credential{Kind: job.CredentialToken, Name: p.Name, Hash: p.TokenHash}
	case p.Name != "":
		return job.Credential{Kind: job.CredentialCertificate, Name: p.Name, ExpiresAt: p.ExpiresAt}
	}
	return job.Credential{Kind: job.CredentialNone}
}

// Actor names the caller in the history.
func (p Principal) Actor() string {
	switch {
	case p.Name != "":
		return p.Name
	case p.Alias != "":
		return Unverified + p.Alias
	}
	return job.ActorAnonymous
}

// AliasHeader has the name, escaped as in a query, under which a caller without credentials wants to stand in the history.
const AliasHeader = "Lancemaster-Alias"

// alias reads that header. A name that a token could not have is ignored.
func alias(r *http.Request) string {
	name, err := url.QueryUnescape(r.Header.Get(AliasHeader))
	if err != nil || CheckCaller(name) != nil {
		return ""
	}
	return name
}

// Config says whom an Authenticator knows.
type Config struct {
	// Registry returns the cluster's tokens as this node knows them.
	Registry func() []*job.Token
	// File holds this node's own tokens; nil: none.
	File *TokenFile
	// Anonymous is the role of a caller that shows neither token nor certificate; zero: it is refused. It is for
	// listeners that only this machine can reach.
	Anonymous authz.Role
	// CheckAnonymous refuses that role to some callers; nil: to none.
	CheckAnonymous func(*http.Request) error
	// Now is the time by which tokens expire; nil: the machine's.
	Now func() time.Time
	// Registerer takes the count of refused callers; nil: nobody counts.
	Registerer prometheus.Registerer
}

// Authenticator finds out who calls. It is safe for concurrent use.
type Authenticator struct {
	cfg     Config
	refused *prometheus.CounterVec

	mu   sync.Mutex
	used map[job.Hash]time.Time // see noteUse
}

// Reasons of refusals, as the metric has them.
const (
	badToken    = "token"
	badCert     = "certificate"
	foreignHost = "host"
	foreignUser = "user"
)

// New makes an Authenticator.
func New(cfg Config) *Authenticator {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.CheckAnonymous == nil {
		cfg.CheckAnonymous = func(*http.Request) error { return nil }
	}
	a := &Authenticator{cfg: cfg, used: map[job.Hash]time.Time{}, refused: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "lancemaster_auth_failures_total", Help: "Requests that failed authentication.",
	}, []string{"reason"})}
	for _, reason := range []string{badToken, badCert, foreignHost, foreignUser} {
		a.refused.WithLabelValues(reason)
	}
	if cfg.Registerer != nil {
		cfg.Registerer.MustRegister(a.refused)
	}
	return a
}

// Authenticate finds out who makes a request. The error is a *refuse.Refusal.
func (a *Authenticator) Authenticate(r *http.Request) (Principal, error) {
	given := r.Header.Get("Authorization")
	switch {
	case given != "":
		return a.byToken(given)
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		return a.byCertificate(r)
	case a.cfg.Anonymous == 0:
		// Not counted: probes ask without credentials, again and again.
		return Principal{}, &refuse.Refusal{Code: refuse.CodeUnauthenticated, Message: "this master must know who calls", Step: remedy.Run("give an access token with --token-file, or a client certificate; an admin makes tokens with", remedy.Lancemaster("token", "create"))}
	case !ownHost(r):
		// A page of another site can have its own name lead here. The browser then takes this master for that site.
		return a.refuse(foreignHost, fmt.Sprintf("%.100q is not this machine", r.Host), remedy.Do("call it localhost, or give an access token"))
	}
	if err := a.cfg.CheckAnonymous(r); err != nil {
		return a.refuse(foreignUser, "without a token, only the user who runs this master may call it, and "+err.Error(),
			remedy.Run("call it as that user, or give an access token with --token-file; that user makes tokens with", remedy.Lancemaster("token", "create", "NAME", "--role", "ROLE")))
	}
	return Principal{Role: a.cfg.Anonymous, Alias: alias(r)}, nil
}

// ownHost says whether a request names this machine: by a loopback address or localhost. Whoever comes over a Unix socket
// is on it.
func ownHost(r *http.Request) bool {
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok && at.Network() == "unix" {
		return true
	}
	host := r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback()
}

func (a *Authenticator) refuse(reason, message string, next remedy.Step) (Principal, error) {
	a.refused.WithLabelValues(reason).Inc()
	return Principal{}, &refuse.Refusal{Code: refuse.CodeUnauthenticated, Message: message, Step: next}
}

// Tokens returns the tokens that are known here, expired or not: the cluster's, then those of this node's file.
func (a *Authenticator) Tokens() []*job.Token {
	if a.cfg.Registry == nil {
		return a.cfg.File.Tokens()
	}
	return slices.Concat(a.cfg.Registry(), a.cfg.File.Tokens())
}

// StillValid reports whether the credentials of a caller have neither expired nor been revoked since they were checked.
func (a *Authenticator) StillValid(who Principal) bool {
	isExpired := who.ExpiresAt != 0 && who.ExpiresAt <= times.MillisOf(a.cfg.Now())
	return !isExpired && (who.TokenHash == job.Hash{} || find(who.TokenHash, a.Tokens()) != nil)
}

func (a *Authenticator) byToken(header string) (Principal, error) {
	text, ok := strings.CutPrefix(header, "Bearer ")
	if !ok {
		return a.refuse(badToken, "the header Authorization is not Bearer with an access token", remedy.Do("correct it"))
	}
	given, err := HashToken(text)
	if err != nil {
		return a.refuse(badToken, err.Error(), remedy.Do("check that the whole token was given and nothing else"))
	}
	t := find(given, a.Tokens())
	if t == nil {
		return a.refuse(badToken, "this access token is not known", remedy.Run("it may have been revoked; ask an admin for one", remedy.Lancemaster("token", "create")))
	}
	a.noteUse(t)
	if t.Expired(times.MillisOf(a.cfg.Now())) {
		return a.refuse(badToken, fmt.Sprintf("the access token %s expired at %s", t.Name, t.ExpiresAt), remedy.Run("ask an admin for a new one", remedy.Lancemaster("token", "create")))
	}
	return Principal{Name: t.Name, Role: t.Role, TokenHash: t.Hash, ExpiresAt: t.ExpiresAt, Tables: t.Tables}, nil
}

// byCertificate reads the caller from a certificate that the handshake has verified.
func (a *Authenticator) byCertificate(r *http.Request) (Principal, error) {
	peer, err := tlsconf.PeerOf(*r.TLS)
	if err != nil {
		return a.refuse(badCert, err.Error(), remedy.Run("have the certificate issued again", remedy.Lancemaster("tls", "cert")))
	}
	role, ok := authz.ParseRole(string(peer.Role))
	if !ok {
		return a.refuse(badCert, fmt.Sprintf("the certificate of %q has the role %s, which calls no master", peer.Name, peer.Role),
			remedy.Do("use a certificate with one of the roles read, notify, maintain, submit, operate, admin and backup, or a token"))
	}
	if err := CheckCaller(peer.Name); err != nil {
		return a.refuse(badCert, fmt.Sprintf("a certificate for the name %q cannot be used: %v", peer.Name, err), remedy.Do("have it issued for another name"))
	}
	return Principal{Name: peer.Name, Role: role, ExpiresAt: times.Millis(peer.NotAfter.UnixMilli())}, nil
}
