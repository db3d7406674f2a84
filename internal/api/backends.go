package api

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

var lookAtBackends = remedy.Run("look at the backends before asking again", remedy.Lancemaster("backend", "list"))

type backendID struct {
	ID job.BackendID `path:"id" minimum:"1"`
}

func (s *Server) registerBackends() {
	register(s, operation{id: "list-backends", method: http.MethodGet, path: "/backends", role: authz.RoleRead, access: reads, scoped: true,
		summary: "List workers and backends"}, s.listBackends)
	register(s, operation{id: "add-backend", method: http.MethodPost, path: "/backends", role: authz.RoleOperate, access: writes,
		summary: "Register a backend", lost: lookAtBackends}, s.addBackend)
	register(s, operation{id: registerWorkerID, method: http.MethodPost, path: "/workers", role: authz.RoleWorker, access: writes,
		summary: "Register a worker, which workers do themselves", lost: remedy.Do("register again")}, s.registerWorker)
	register(s, operation{id: "worker-stopped", method: http.MethodPost, path: "/workers/stopped", role: authz.RoleWorker, access: writes,
		summary: "Note that a worker stops on purpose, which workers do themselves", lost: remedy.Do("send it again")}, s.workerStopped)
	register(s, operation{id: "remove-backend", method: http.MethodDelete, path: "/backends/{id}", role: authz.RoleOperate, access: writes,
		summary: "Remove a worker, or a backend that runs no job", lost: lookAtBackends}, s.removeBackend)
	for state, what := range map[job.BackendState][2]string{
		job.BackendDraining: {"drain", "Send no new jobs to a worker or backend"}, job.BackendActive: {"undrain", "Send jobs to a worker or backend again"},
	} {
		register(s, operation{id: what[0] + "-backend", method: http.MethodPost, path: "/backends/{id}/" + what[0], role: authz.RoleOperate,
			access: writes, summary: what[1], lost: lookAtBackends}, func(ctx context.Context, in *backendID) (Backend, error) {
			return s.onBackend(ctx, job.SetBackendState{Header: s.header(ctx), Backend: in.ID, State: state})
		})
	}
}

// viewBackend adds what this leader's heartbeats say.
func (s *Server) viewBackend(b *job.Backend) Backend {
	out := Backend{Backend: *b, LastError: "no heartbeat was sent in this term yet"}
	s.cfg.State.Read(func(l *job.Live) { out.SlotsHeld = l.SlotsHeld(b.ID) })
	if h, ok := s.cfg.Heartbeats(b.ID); ok {
		out.Alive, out.ProcessEpoch, out.LastError, out.Version = h.Alive, h.ProcessEpoch, h.LastError, h.Version
		out.Info = h.Worker
		out.Refused = h.Refused
		out.Stopped = b.Stopped && !h.Listens
		if !h.LastOK.IsZero() {
			out.LastOKAt = times.Millis(h.LastOK.UnixMilli())
		}
	}
	reports, _, _ := net.SplitHostPort(s.cfg.Node().ReportAddress)
	own, _, _ := net.SplitHostPort(s.cfg.Node().RaftAddress)
	if loopback(reports) && !loopback(b.Address.Host) && own != b.Address.Host {
		out.Warning = "it is asked to report to " + reports + ", which is its own machine; set report.advertise on the masters"
	}
	return out
}

func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

func (s *Server) listBackends(ctx context.Context, _ *struct{}) (Backends, error) {
	var all []*job.Backend
	s.cfg.State.Read(func(l *job.Live) { all = l.Backends() })
	out := Backends{Backends: make([]Backend, 0, len(all))}
	for _, b := range all {
		view := s.viewBackend(b)
		if scope(ctx) != "" && view.Info != nil {
			info := *view.Info
			info.Jobs = nil // their stages name indexes
			view.Info = &info
		}
		out.Backends = append(out.Backends, view)
	}
	return out, nil
}

func (s *Server) onBackend(ctx context.Context, c job.Command) (Backend, error) {
	answer, err := s.cfg.Journal.Propose(ctx, c)
	if err != nil {
		return Backend{}, err
	}
	return s.viewBackend(answer.Backend), nil
}

func (s *Server) addBackend(ctx context.Context, in *struct{ Body NewBackend }) (Backend, error) {
	c := job.AddBackend{Header: s.header(ctx), Address: in.Body.Address}
	for _, key := range slices.Sorted(maps.Keys(in.Body.Labels)) {
		c.Labels = append(c.Labels, job.Label{Key: key, Value: in.Body.Labels[key]})
	}
	return s.onBackend(ctx, c)
}

func (s *Server) removeBackend(ctx context.Context, in *backendID) (Backend, error) {
	return s.onBackend(ctx, job.RemoveBackend{Header: s.header(ctx), Backend: in.ID})
}
