package api

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/lancemaster/lancemaster/internal/job/authz"
)

// registerHealth serves what probes, load balancers and Prometheus ask for. Everybody may know whether this master lives
// and is ready; the rest wants a caller that may read.
func (s *Server) registerHealth() {
	s.mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { tell(w, http.StatusOK, "ok") })
	s.mux.HandleFunc("GET /readyz", s.readyz)
	s.mux.HandleFunc("GET /leader", s.known(func(w http.ResponseWriter, _ *http.Request) {
		leader, ok := s.cfg.WhoLeads()
		if !ok {
			writeProblem(w, s.leaderless())
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(leader) // the client may be gone
	}))
	s.mux.HandleFunc("GET /metrics", s.reader(s.cfg.Metrics.ServeHTTP))
	s.mux.HandleFunc("GET /{$}", s.known(func(w http.ResponseWriter, _ *http.Request) {
		tell(w, http.StatusOK, "lancemaster: "+Prefix+"/openapi.json, /livez, /readyz, /readyz?standbyok, /leader, /metrics")
	}))
}

// readyz is 200 where this master leads and serves, and with ?standbyok also where it follows and keeps up.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	ready, why := s.cfg.Ready()
	if !ready && r.URL.Query().Has("standbyok") {
		ready, why = s.cfg.Standby()
	}
	if ready {
		tell(w, http.StatusOK, "ok")
		return
	}
	if _, err := s.authenticate(r, operation{role: authz.RoleRead, scoped: true}); err != nil {
		why = "the reason is shown to callers with the role read"
	}
	tell(w, http.StatusServiceUnavailable, "not ready: "+why)
}

// known lets everybody pass who has a role: workers look for the leader too.
func (s *Server) known(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if _, err := s.cfg.Auth.Authenticate(r); err != nil {
			writeProblem(w, s.problem(operation{id: r.URL.Path}, err))
			return
		}
		next(w, r)
	}
}

// reader lets those pass who may read.
func (s *Server) reader(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if _, err := s.authenticate(r, operation{role: authz.RoleRead}); err != nil {
			writeProblem(w, s.problem(operation{id: r.URL.Path}, err))
			return
		}
		next(w, r)
	}
}

func tell(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, text) // the client may be gone
}
