package api

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// registerWorker answers a known worker with its entry. It gets a new one if it has moved one of its ports, or if the old
// entry's credential no longer holds the address.
func (s *Server) registerWorker(ctx context.Context, in *struct{ Body job.Address }) (Backend, error) {
	who := principal(ctx)
	add := job.AddBackend{Header: s.header(ctx), Address: in.Body, Worker: true, Credential: who.Credential()}
	if err := s.barrier(ctx); err != nil {
		return Backend{}, err
	}
	var old *job.Backend
	var restoredAt times.Millis // 0 once a person has confirmed the restored state
	s.cfg.State.Read(func(l *job.Live) {
		if pause := l.Cluster().DeletionPause; !pause.Found {
			restoredAt = pause.Since
		}
		if id, taken := l.BackendAt(in.Body); taken {
			old = l.Backend(id)
		}
	})
	if old == nil || !old.Worker {
		return s.onBackend(ctx, add)
	}
	foreign := old.CheckOwner(who.Credential())
	switch {
	case old.Unauthorized(s.cfg.Auth.Tokens(), add.At) != "" && old.Owner().Kind != job.CredentialUnknown:
	case foreign == nil: // also an entry of unknown owner is claimed in place, with its jobs and its drain
		if out, err := s.onBackend(ctx, add); !refuse.Is(err, refuse.CodeAlreadyExists) {
			s.cfg.AskBackend(old.ID) // a worker is ready only after a heartbeat
			return out, err
		}
	case !old.Stopped && old.UpdatedAt >= restoredAt, old.State == job.BackendDraining:
		// Otherwise the owner has given the address up, as in a rollout with a new token, or may have since the snapshot.
		return Backend{}, foreign
	}
	if err := s.removeWorker(ctx, old.ID); err != nil {
		return Backend{}, err
	}
	return s.onBackend(ctx, add)
}

// workerStopped keeps a worker's silence from raising an alert. The entry stays, so a restart keeps its id and its drain.
func (s *Server) workerStopped(ctx context.Context, in *struct{ Body job.Address }) (Backend, error) {
	var b *job.Backend
	s.cfg.State.Read(func(l *job.Live) {
		if id, taken := l.BackendAt(in.Body); taken {
			b = l.Backend(id)
		}
	})
	if b == nil || !b.Worker || b.Address != in.Body {
		return Backend{}, refuse.New(refuse.CodeNotFound, "no worker is registered at this address", remedy.Run("see", remedy.Lancemaster("worker", "list")))
	}
	if refusal := b.CheckOwner(principal(ctx).Credential()); refusal != nil {
		return Backend{}, refusal
	}
	return s.onBackend(ctx, job.SetBackendState{Header: s.header(ctx), Backend: b.ID, State: b.State, Stopped: true})
}

// removeWorkersOf removes the workers of a revoked token before the revocation is answered. A failure is only logged: they
// get no jobs anyway, and the heartbeat monitor removes them.
func (s *Server) removeWorkersOf(ctx context.Context, t *job.Token) {
	var all []*job.Backend
	s.cfg.State.Read(func(l *job.Live) { all = l.Backends() })
	for _, b := range all {
		if !b.RegisteredWith(t) {
			continue
		}
		if err := s.removeWorker(ctx, b.ID); err != nil {
			s.cfg.Logger.Warn("a worker of a revoked token is not removed yet", "backend", b.ID, "error", err.Error())
			return
		}
	}
}

func (s *Server) removeWorker(ctx context.Context, id job.BackendID) error {
	if _, err := s.cfg.Journal.Propose(ctx, job.RemoveBackend{Header: s.header(ctx), Backend: id}); !refuse.Is(err, refuse.CodeNotFound) {
		return err
	}
	return nil
}
