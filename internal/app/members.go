package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/thrift/rpc"
)

// This file ties the node to the other masters: the connections, who belongs, and
// what followers forward.

// clock reads this machine's wall clock.
func (a *App) clock() time.Time {
	if a.opts.WallOffset != nil {
		return time.Now().Add(a.opts.WallOffset())
	}
	return time.Now()
}

// now is the cluster's time, which the journal goes by.
func (a *App) now() time.Time { return time.Now().Add(a.wallOffset()) }

// wallOffset is how far the cluster's time is ahead of the system's clock.
func (a *App) wallOffset() time.Duration {
	offset := a.members.ClockCorrection()
	if a.opts.WallOffset != nil {
		offset += a.opts.WallOffset()
	}
	return offset
}

// sinceBoot makes a function a dispatch.Clock.
type sinceBoot func() (time.Duration, error)

func (s sinceBoot) SinceBoot() (time.Duration, error) { return s() }

func (a *App) bootClock() dispatch.Clock {
	if a.opts.SinceBoot == nil {
		return nil
	}
	return sinceBoot(a.opts.SinceBoot)
}

// listenToPeers opens the Raft port. Until the node knows its members it refuses
// whoever comes.
func (a *App) listenToPeers() (err error) {
	routes := http.NewServeMux()
	members.Handle(routes, a.known.Load)
	peer.Handle(routes, "POST "+reportPath, reportTimeout, a.onReport)
	// Each route has connections of its own: whoever waits for long holds up nobody else.
	for _, path := range []string{"/", "GET /api/v1/events", api.WaitingHost + "/"} {
		routes.HandleFunc(path, a.onCall)
	}
	var listener net.Listener
	if a.opts.Listen != nil {
		if listener, err = a.opts.Listen(context.Background(), "tcp", a.cfg.RaftListen); err != nil {
			return err
		}
	}
	cfg := peer.Config{
		Bind: a.cfg.RaftListen, Advertise: a.cfg.RaftAdvertise, Self: func() peer.Identity {
			if c := a.known.Load(); c != nil {
				return c.Identity()
			}
			return peer.Identity{NodeID: a.cfg.NodeID, InstanceID: a.identity.get().InstanceID}
		},
		Judge: func(kind peer.Kind, other peer.Identity) (bool, error) {
			if c := a.known.Load(); c != nil {
				return c.Judge(kind, other)
			}
			return false, errStarting
		},
		Routes: routes, AddressOf: a.memberAddress, Logger: a.log.With("part", "peer"), Registerer: a.registry,
		Users: a.trust(tlsconf.UseRaft), Dial: a.opts.Dial, Listener: listener,
	}
	a.certs.betweenMasters(&cfg)
	if a.endpoint, err = peer.Listen(cfg); err != nil {
		return err
	}
	a.onStop("connections to other masters", a.endpoint.Close)
	// Nobody was let in so far: the node does not know its members yet.
	return checkBound("raft.listen", a.endpoint.Bound(), a.cfg.RaftTLS == tlsMutual || a.cfg.TrustedNetwork)
}

var errStarting = &peer.Refusal{Code: peer.CodeStarting, Message: "this node is starting; try again shortly"}

func (a *App) memberAddress(id string) (string, bool) {
	if c := a.known.Load(); c != nil {
		return c.MemberAddress(id)
	}
	return "", false
}

// knowMembers makes what knows the other masters.
func (a *App) knowMembers() (err error) {
	var founders []members.Member
	if !a.cfg.Join {
		for _, m := range a.cfg.Members {
			founders = append(founders, members.Member(m))
		}
	}
	a.members, err = members.New(members.Config{
		NodeID: a.cfg.NodeID, InstanceID: a.identity.get().InstanceID, Address: a.endpoint.Addr(),
		Founders: founders, Join: a.cfg.Join, AwaitInit: a.cfg.AwaitInit, ClusterID: a.cfg.ClusterID,
		Version: config.BuildInfo().Version, MaxLevel: journal.MaxLevel, LevelDefaults: settings.LevelDefaults,
		AddressOf: func(id string) (string, bool) { return a.current.Load().MemberAddress(id) },
		Raft:      a.node, State: a.machine, Journal: a.journal, Disk: a.identity, Report: a.selfReport, Now: a.clock,
		Logger: a.log.With("part", "cluster"), Registerer: a.registry,
	})
	if err != nil {
		return err
	}
	a.known.Store(a.members)
	a.onStop("membership", a.members.Stop)
	return nil
}

// selfReport is what this node tells other masters of itself.
func (a *App) selfReport() members.Report {
	a.mu.Lock()
	serving, stopping := a.manager != nil, a.stopped
	a.mu.Unlock()
	r := members.Report{Stopping: stopping}
	if !serving {
		return r
	}
	r.ReportAddress = a.reportAddress()
	r.HTTPAddress = a.http.Addr()
	r.Ready, _ = a.Ready()
	if wrong := a.warnings.Load(); wrong != nil {
		r.Warnings = *wrong
	}
	return r
}

// startMembers brings the node into its cluster.
func (a *App) startMembers(context.Context) error {
	return a.members.Start(a.endpoint, func(err error) { _ = a.fail(err) })
}

// handOver gives the leadership away before the node stops.
func (a *App) handOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.ShutdownTimeout()/2)
	defer cancel()
	if err := a.members.HandOver(ctx); err != nil {
		a.log.Warn("the leadership was not handed over; the others elect a leader when this one is gone", "error", err.Error())
	}
	return nil
}

const (
	// reportPath is where a follower passes the reports of backends on.
	reportPath    = "/reports"
	reportTimeout = 30 * time.Second
)

// forwardReport hands a report to the leader, once.
func (a *App) forwardReport(ctx context.Context, leader string, r rpc.Report) (rpc.Verdict, error) {
	v, err := peer.Ask[rpc.Verdict](ctx, a.endpoint, leader, reportPath, r)
	call, lost := errors.AsType[*peer.CallError](err)
	_, refused := errors.AsType[*peer.Refusal](err)
	if refused || lost && !call.Sent {
		err = fmt.Errorf("%w: %w", rpc.ErrUnsent, err)
	}
	return v, err
}

// onReport serves a report that a follower has passed on.
func (a *App) onReport(ctx context.Context, _ peer.Identity, r rpc.Report) (rpc.Verdict, error) {
	reports := a.reports.Load()
	if reports == nil {
		return rpc.Verdict{}, errStarting
	}
	return reports.Forwarded(ctx, r)
}

// onCall serves a call of the API that a follower has passed on.
func (a *App) onCall(w http.ResponseWriter, r *http.Request) {
	api := a.api.Load()
	if api == nil {
		peer.Refuse(w, errStarting)
		return
	}
	(*api).ServeHTTP(w, r)
}
