package api

import (
	"context"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func (s *Server) reopen(ctx context.Context, in *struct{ Body Reopening }) (Node, error) {
	if in.Body.MastersStopped && in.Body.BackendsRestarted {
		if err := s.wereRestarted(ctx); err != nil {
			return Node{}, err
		}
	}
	_, err := s.cfg.Journal.Propose(ctx, job.Reopen{
		Header: s.header(ctx), Note: in.Body.Note, MastersStopped: in.Body.MastersStopped, BackendsRestarted: in.Body.BackendsRestarted,
	})
	return s.cfg.Node(), err
}

// wereRestarted checks the operator's claim that every backend was restarted. It refuses if a backend still answers as
// the process that a job was sent to before the quarantine.
func (s *Server) wereRestarted(ctx context.Context) error {
	if err := s.barrier(ctx); err != nil {
		return err
	}
	var quarantined bool
	var all []*job.Backend
	s.cfg.State.Read(func(l *job.Live) { quarantined, all = l.Cluster().Quarantined, l.Backends() })
	if !quarantined {
		return nil // the journal says so
	}
	for _, b := range all {
		live, known := s.cfg.Heartbeats(b.ID)
		if !known || live.LastOK.IsZero() && live.Failures == 0 {
			return problem(refuse.CodeTooEarly, fmt.Sprintf("the cluster was not reopened: this leader has not heard yet whether backend %d answers", b.ID),
				"confirm again in a few seconds")
		}
		if !live.Alive {
			continue
		}
		rec, err := s.sentTo(b.ID, live.ProcessEpoch)
		if err != nil {
			return err
		}
		if rec != nil {
			return problem(refuse.CodeInvalid, fmt.Sprintf("the cluster was not reopened: backend %d, %s, is still the process that job %d was sent to, started at %s",
				b.ID, b.Address.Host, rec.ID, times.Millis(live.ProcessEpoch)), "restart it, see that every other one was restarted, and confirm again")
		}
	}
	return nil
}

// sentTo finds a job that was sent to this process of a backend, or nil. It searches all open jobs, whose workers may
// still live there, and the newest page of all jobs.
func (s *Server) sentTo(backend job.BackendID, epoch int64) (*job.Record, error) {
	open := true
	for _, q := range []joblist.Query{{Backend: backend, Open: &open, Limit: joblist.MaxPageLimit}, {Backend: backend, Limit: joblist.MaxPageLimit}} {
		for {
			page, err := s.cfg.State.List(q)
			if err != nil {
				return nil, err
			}
			for _, rec := range page.Jobs {
				if rec.Dispatch.ProcessEpoch == epoch {
					return rec, nil
				}
			}
			if q.PageToken = page.Next; q.Open == nil || q.PageToken == "" {
				break
			}
		}
	}
	return nil, nil //nolint:nilnil // none is an answer
}
