package api

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// registerWorkerID names the call by which a worker registers.
const registerWorkerID = "register-worker"

// refusedWithin is for how long a refused registration is worth a warning. A worker tries twice in that time.
const refusedWithin = time.Minute

// refusedWorker is a registration that was refused for its credential. Anybody can cause one, so a master keeps only the
// newest, in memory, and nothing of its body.
type refusedWorker struct {
	at   time.Time
	why  string
	next remedy.Step
}

// noteRefusal keeps a problem if it is that of a refused worker.
func (s *Server) noteRefusal(op operation, p *Problem) {
	if op.id != registerWorkerID || p.Code != refuse.CodeUnauthenticated && p.Code != refuse.CodePermission {
		return
	}
	next := run("put a valid token into their --token-file; make one with", "token", "create", "NAME", "--role", "worker")
	if p.Code == refuse.CodePermission && len(p.Command) > 0 { // the token is valid, so another would be refused, too
		next = p.Step
	}
	s.refusedWorker.Store(&refusedWorker{at: s.cfg.Now(), why: p.Detail, next: next})
}

func (s *Server) warnOfRefusedWorkers(warn warner) {
	if r := s.refusedWorker.Load(); r != nil && s.cfg.Now().Sub(r.at) < refusedWithin {
		warn(alert.WorkersRefused, WarnWorkerRefused, r.next, "workers try to register, and are refused: %s", r.why)
	}
}
