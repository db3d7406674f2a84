package catalog

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// RefresherKind says how a catalog's metadata is refreshed.
type RefresherKind string

// The refreshers a catalog may name.
const (
	RefresherNone  RefresherKind = "none"
	RefresherHTTP  RefresherKind = "http"
	RefresherDoris RefresherKind = "doris"
)

// Valid reports whether k is one of the refreshers.
func (k RefresherKind) Valid() bool {
	return k == RefresherNone || k == RefresherHTTP || k == RefresherDoris
}

// Refresher says how a catalog's metadata is refreshed.
type Refresher struct {
	Kind        RefresherKind  `cbor:"1,keyasint,omitzero" json:"kind,omitzero"`
	URL         string         `cbor:"2,keyasint,omitzero" json:"url,omitzero" max:"4096"`          // http: where to POST
	Frontends   []string       `cbor:"3,keyasint,omitzero" json:"frontends,omitzero"`               // doris: host:port, tried in order
	User        string         `cbor:"4,keyasint,omitzero" json:"user,omitzero"`                    // doris
	PasswordRef string         `cbor:"5,keyasint,omitzero" json:"password_ref,omitzero" max:"4096"` // doris, http (bearer token): file:PATH or env:NAME
	CARef       string         `cbor:"6,keyasint,omitzero" json:"ca_ref,omitzero" max:"4096"`       // file:PATH of a CA bundle; empty: the system's
	TLS         bool           `cbor:"7,keyasint,omitzero" json:"tls"`                              // doris: TLS towards the frontends
	Timeout     times.Duration `cbor:"8,keyasint,omitzero" json:"timeout,omitzero"`                 // of one attempt; 0 means the default, 30 s
}

func sameRefresher(a, b Refresher) bool {
	return a.Kind == b.Kind && a.URL == b.URL && slices.Equal(a.Frontends, b.Frontends) && a.User == b.User &&
		a.PasswordRef == b.PasswordRef && a.CARef == b.CARef && a.TLS == b.TLS && a.Timeout == b.Timeout
}

func checkRefresher(r Refresher) *refuse.Refusal {
	if r.Timeout != 0 && (r.Timeout < MinRefreshTimeout || r.Timeout > MaxRefreshTimeout) {
		return refuse.Invalid("the refresher's timeout is %s; it must be 0 for the default, or between %s and %s",
			r.Timeout, MinRefreshTimeout, MaxRefreshTimeout)
	}
	if r.PasswordRef != "" {
		if refusal := checkRef("the refresher's password", r.PasswordRef); refusal != nil {
			return refusal
		}
	}
	if r.CARef != "" && !strings.HasPrefix(r.CARef, "file:") {
		return refuse.Invalid("the refresher's CA bundle must be file:PATH with an absolute path")
	}
	if r.CARef != "" {
		if refusal := checkRef("the refresher's CA bundle", r.CARef); refusal != nil {
			return refusal
		}
	}
	switch r.Kind {
	case RefresherNone:
		if r.URL != "" || len(r.Frontends) > 0 || r.User != "" || r.PasswordRef != "" || r.CARef != "" || r.TLS {
			return refuse.Invalid("refresher none takes nothing else: http and doris do")
		}
		return nil
	case RefresherHTTP:
		return checkHTTPRefresher(r)
	case RefresherDoris:
		return checkDorisRefresher(r)
	default:
		return refuse.Invalid("the refresher is none of none, http, doris")
	}
}

func checkHTTPRefresher(r Refresher) *refuse.Refusal {
	if len(r.Frontends) > 0 || r.User != "" || r.TLS {
		return refuse.Invalid("refresher http takes no frontends, user or tls; its URL says all of that")
	}
	if refusal := refuse.CheckLine("the refresher's URL", r.URL, safetext.MaxName); refusal != nil {
		return refusal
	}
	scheme, rest, ok := strings.Cut(r.URL, "://")
	scheme = safetext.Lower(scheme)
	if !ok || scheme != "http" && scheme != "https" || strings.ContainsAny(r.URL, " #\\") {
		return refuse.Invalid("the refresher's URL must be an http or https URL with a host and without a fragment")
	}
	if r.CARef != "" && scheme != "https" {
		return refuse.Invalid("a CA bundle goes with an https URL only")
	}
	if hasUserinfo(r.URL) {
		return withUserinfo("the refresher's URL")
	}
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	if host := rest[:end]; !safetext.IsHostPort(host, false) {
		return refuse.Invalid("the refresher's URL must be an http or https URL with a host and without a fragment")
	}
	_, query, _ := strings.Cut(rest, "?")
	for pair := range strings.SplitSeq(query, "&") {
		if key, _, _ := strings.Cut(pair, "="); safetext.SecretKey(key) {
			return refuse.With(refuse.CodeInvalid, "the refresher's URL carries what looks like a secret, and secrets are not stored",
				"give a token by the password reference: file:PATH or env:NAME")
		}
	}
	return nil
}

func checkDorisRefresher(r Refresher) *refuse.Refusal {
	if r.URL != "" {
		return refuse.Invalid("refresher doris takes frontends, not a URL")
	}
	if len(r.Frontends) == 0 || len(r.Frontends) > MaxFrontends {
		return refuse.Invalid("refresher doris needs 1 to %d frontends", MaxFrontends)
	}
	for _, f := range r.Frontends {
		if !safetext.IsHostPort(f, true) {
			return refuse.Invalid("a frontend must be host:port; an IPv6 address goes in brackets")
		}
	}
	if refusal := refuse.CheckName("the refresher's user", r.User); refusal != nil {
		return refusal
	}
	if r.CARef != "" && !r.TLS {
		return refuse.Invalid("a CA bundle goes with tls only")
	}
	return nil
}

func withUserinfo(what string) *refuse.Refusal {
	return refuse.With(refuse.CodeInvalid, what+" carries a user or password, and secrets are not stored",
		"take them out, and give secrets by reference: file:PATH or env:NAME")
}

// hasUserinfo finds user@ or user:password@ in the authority of a URL.
func hasUserinfo(s string) bool {
	_, rest, ok := strings.Cut(s, "://")
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		rest = rest[:end]
	}
	return ok && strings.Contains(rest, "@")
}
