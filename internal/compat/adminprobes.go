package compat

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Probes is http.listen of the first release: health and metrics without a token, and no API.
type Probes struct {
	Ready, Standby func() (ok bool, reason string)
	Leader         func() (api.Leader, bool)
	Metrics        http.Handler
	// Mutual keeps all but health from callers without a certificate.
	Mutual bool
	// API is where the API is instead.
	API func() string
}

// Handler serves the probes.
func (p Probes) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { probeText(w, http.StatusOK, "ok") })
	mux.HandleFunc("GET /readyz", p.readyz)
	mux.Handle("GET /leader", p.guarded(http.HandlerFunc(p.leader)))
	mux.Handle("GET /metrics", p.guarded(p.Metrics))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		probeText(w, http.StatusOK, "lancemaster: /livez, /readyz, /readyz?standbyok, /leader, /metrics")
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		probeJSON(w, http.StatusNotFound, "application/problem+json", api.Problem{
			Status: http.StatusNotFound, Title: http.StatusText(http.StatusNotFound), Code: refuse.CodeInvalid,
			Detail: "this port serves only health and metrics, since the master has a configuration of the first release",
			Step:   remedy.Do("call the API at its admin.listen, " + p.API()),
		})
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		mux.ServeHTTP(w, r)
	})
}

func (p Probes) maySee(r *http.Request) bool {
	return !p.Mutual || r.TLS != nil && len(r.TLS.VerifiedChains) > 0
}

func (p Probes) guarded(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !p.maySee(r) {
			w.Header().Set("Connection", "close") // a new one may show a certificate
			probeText(w, http.StatusForbidden, "this page needs a client certificate, which /livez and /readyz do not")
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (p Probes) readyz(w http.ResponseWriter, r *http.Request) {
	ready, reason := p.Ready()
	if ready {
		probeText(w, http.StatusOK, "ok")
		return
	}
	status, text := http.StatusServiceUnavailable, "not ready"
	if r.URL.Query().Has("standbyok") {
		if standby, why := p.Standby(); standby {
			status, text = http.StatusOK, "ok, as a standby"
		} else if why != "" {
			reason = why
		}
	}
	if p.maySee(r) {
		probeText(w, status, text+": "+reason)
	} else {
		probeText(w, status, text+"; the reason is told to those who show a certificate")
	}
}

func (p Probes) leader(w http.ResponseWriter, _ *http.Request) {
	if leader, known := p.Leader(); known {
		probeJSON(w, http.StatusOK, "application/json", leader)
	} else {
		probeJSON(w, http.StatusServiceUnavailable, "application/json", map[string]string{"error": "no leader is known"})
	}
}

func probeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, text) // the client may be gone
}

func probeJSON(w http.ResponseWriter, status int, kind string, body any) {
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may be gone
}
