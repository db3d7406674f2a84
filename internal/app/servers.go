package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/httpserver"
	"github.com/lancemaster/lancemaster/internal/api/lancedb"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/metrics"
	"github.com/lancemaster/lancemaster/internal/thrift/rpc"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
	"github.com/lancemaster/lancemaster/internal/web"
)

// startServers opens the listeners. The handlers wait for the leader's services,
// which start afterwards because heartbeats tell backends where reports go.
func (a *App) startServers(ctx context.Context) error {
	sends := dispatch.NewSends()
	if err := a.startReports(ctx, sends); err != nil {
		return err
	}
	client := rpc.NewBackendClient(rpc.BackendClientConfig{
		Protocol: protocol(a.cfg.BackendProtocol), Framed: a.cfg.BackendProtocol.Framed,
		TLS: a.certs.client(tlsconf.UseBackend, tlsconf.Expect{}), Dial: a.dialBackend,
	})
	if err := a.newServices(ctx, client, sends); err != nil {
		return err
	}
	return a.startAPI(ctx)
}

// startReports serves the backends.
func (a *App) startReports(ctx context.Context, sends *dispatch.Sends) error {
	m := rpc.NewMetrics(a.registry)
	reports := rpc.NewReports(rpc.ReportConfig{
		Journal: servingJournal{leading{a}, a.journal}, State: a.machine, Leadership: leading{a}, Latches: latches{sends},
		Lent: a.lent, Renew: a.renewKey, PauseDeletionsIfBehind: a.pauseDeletionsIfBehind,
		Forward: a.forwardReport, Now: a.now, Logger: a.log.With("part", "report"), Metrics: m,
	})
	a.reports.Store(reports)
	options := tlsconf.ServerOptions{Clients: clientsOf(a.cfg.ReportTLS)}
	if a.cfg.ReportTLS == tlsMutual {
		options.Role = tlsconf.RoleBackend
	}
	secure, err := a.certs.server(tlsconf.UseReport, options)
	if err != nil {
		return fmt.Errorf("report.tls: %w", err)
	}
	a.report, err = rpc.NewReportServer(rpc.ListenConfig{
		Address: a.cfg.ReportListen, Protocol: protocol(a.cfg.ReportProtocol), Framed: a.cfg.ReportProtocol.Framed, TLS: secure,
		Listen: func(ctx context.Context, address string) (net.Listener, error) {
			l, err := a.listen(ctx, tlsconf.UseReport, address)
			if err != nil {
				return nil, err
			}
			return a.certs.listener(tlsconf.UseReport, l), nil
		},
	}, reports)
	if err != nil {
		return err
	}
	if err := a.report.Start(ctx); err != nil {
		return fmt.Errorf("%w; free the address or change report.listen", err)
	}
	a.onStop("report service", a.inTime(a.report.Stop))
	a.registry.MustRegister(a.report.Collector())
	return checkBound("report.listen", a.report.Addr(), secure != nil || a.cfg.TrustedNetwork)
}

// startAPI serves people and their programs, and what other masters pass on.
func (a *App) startAPI(ctx context.Context) error {
	journal := requestJournal{servingJournal{leading{a}, a.journal}}
	snapshots, err := backup.NewSnapshots(a.cfg.DataDir, a.machine.Export, func() backup.Description {
		return backup.Description{CreatedAt: times.Millis(a.now().UnixMilli()), NodeID: a.cfg.NodeID, Version: config.BuildInfo().Version}
	})
	if err != nil {
		return err
	}
	server := api.New(api.Config{
		State: a.machine, Journal: journal, Leadership: leading{a}, Cluster: a.members, Auth: a.auth,
		Submit: a.admission.Submit, Retry: a.admission.Retry, Writes: a.tables.Writes, Holds: a.holds, HoldFiles: a.dispatcher.HoldFiles, Scopes: a.tables.Scopes,
		Upkeep: a.upkeep, Webhook: a.webhook.Fault, List: a.tables.List, ForceRelease: a.releaser.ForceRelease, Explain: a.explainer().Explain, Open: a.tables.Open,
		Find: a.tables.Find, TryCatalog: a.tables.Try, CompleteCatalog: a.tables.Complete, Heartbeats: a.monitor.Status, AskBackend: a.monitor.Ask,
		Pins: a.tables.Pins, Node: a.status, Snapshot: snapshots.Make, Leader: a.endpoint,
		Ready: a.Ready, Standby: a.standby, WhoLeads: a.whoLeads, Metrics: metrics.Handler(a.registry),
		Stopping: a.stopping, Now: a.now, Logger: a.log.With("part", "api"),
	})
	a.registry.MustRegister(server.Collector())
	peers := server.Peer()
	a.api.Store(&peers)

	return a.startHTTP(ctx, web.New(lancedb.New(server, a.cfg.HTTPAuth != config.AuthRequired), a.now))
}

// startHTTP serves http.listen.
func (a *App) startHTTP(ctx context.Context, handler http.Handler) error {
	clients := clientsOf(a.cfg.HTTPTLS)
	if a.cfg.TLSCAFile != "" { // probes and whoever has a token need no certificate
		clients = tlsconf.ClientsOptional
	}
	secure, err := a.certs.server(tlsconf.UseHTTP, tlsconf.ServerOptions{Clients: clients, Protocols: []string{"http/1.1"}})
	if err != nil {
		return fmt.Errorf("http.tls: %w", err)
	}
	l, err := a.listen(ctx, tlsconf.UseHTTP, a.cfg.HTTPListen)
	if err != nil {
		return fmt.Errorf("cannot listen on %s: %w; free the address or change http.listen", a.cfg.HTTPListen, err)
	}
	if err := checkBound("http.listen", l.Addr(), !config.Loopback(a.cfg.HTTPListen)); err != nil {
		return errors.Join(err, l.Close())
	}
	a.http, err = httpserver.Start(httpserver.Options{
		Listener: a.certs.listener(tlsconf.UseHTTP, l), TLS: secure, Handler: handler, DebugAddress: a.cfg.DebugListen, Logger: a.log.With("part", "http"),
	})
	if err != nil {
		return errors.Join(err, l.Close())
	}
	a.onStop("API", a.inTime(a.http.Stop))
	return nil
}

// standby says whether this node follows a leader that it hears, and keeps up.
func (a *App) standby() (ok bool, reason string) {
	ready, reason := a.Ready()
	if ready || a.members.Waiting() != "" || a.members.Removed() {
		return false, reason
	}
	stats := a.node.Stats()
	switch {
	case stats.LeaderID == "" || stats.LeaderID == a.cfg.NodeID:
		return false, reason
	case stats.LastContact < 0 || stats.LastContact > 2*a.cfg.HeartbeatTimeout:
		return false, "the leader has not been heard lately"
	}
	newest, told := a.members.LeaderIndex(stats.LeaderID, stats.Term)
	if !told {
		return false, "the leader has not told this node yet how far it is; it is asked each second"
	}
	if has := max(a.machine.Applied().Index, stats.PassedIndex); has+members.MaxLag < newest {
		return false, fmt.Sprintf("this node catches up: it is %d entries behind the leader, and %d at most are allowed", newest-has, members.MaxLag)
	}
	return true, ""
}

// whoLeads says who leads, as far as this node knows.
func (a *App) whoLeads() (api.Leader, bool) {
	id, _ := a.node.Leader()
	if id == "" {
		return api.Leader{}, false
	}
	term, _ := a.node.Term()
	l := api.Leader{NodeID: id, Self: id == a.cfg.NodeID, Term: term}
	at, _ := a.members.ReportAddresses(id)
	if l.Self {
		at = a.selfReport()
	}
	l.Address = at.HTTPAddress
	return l, true
}

// inTime has a server end its requests while there is time to close Raft and the state in order. A
// request that waits for a leader which does not answer would take all there is.
func (a *App) inTime(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if end, bounded := ctx.Deadline(); bounded {
			early, cancel := context.WithDeadline(ctx, end.Add(-a.ShutdownTimeout()/4))
			defer cancel()
			ctx = early
		}
		return stop(ctx)
	}
}

func protocol(p config.Protocol) thriftnet.Protocol {
	if p.Compact {
		return thriftnet.Compact
	}
	return thriftnet.Binary
}
