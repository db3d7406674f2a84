package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/httpserver"
	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/compat"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/metrics"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// adminPort is admin.listen: the Thrift admin service, and the API beside it. It is nil where that is not set.
type adminPort struct {
	thrift *compat.Admin
	http   *httpserver.Server
}

// addr is empty without the port.
func (p *adminPort) addr() string {
	if p == nil {
		return ""
	}
	return p.thrift.Addr().String()
}

func (p *adminPort) stop(ctx context.Context) error {
	if p == nil {
		return nil
	}
	stopped := make(chan error)
	go func() { stopped <- p.http.Stop(ctx) }()
	return errors.Join(p.thrift.Stop(ctx), <-stopped)
}

// upgradeDataDir converts the data of the first release. Its programs may still call the port that it had by default.
func (a *App) upgradeDataDir() error {
	if old, _ := compat.IsFormat1(datadir.Files(a.cfg.DataDir), time.Millisecond); old && a.cfg.AdminListen == "" {
		a.log.Warn("the data is of release 0.1.0, whose command line and Thrift clients call a port that is not served; if you still use them, set admin.listen",
			"former_default", config.FormerAdminListen)
	}
	return backup.Upgrade(context.Background(), a.cfg.DataDir, a.log)
}

// startAdmin serves admin.listen. front is the API with all that stands in front of it.
func (a *App) startAdmin(ctx context.Context, server *api.Server, front http.Handler, snapshots *backup.Snapshots) error {
	if a.cfg.AdminListen == "" {
		return nil
	}
	clients := clientsOf(a.cfg.AdminTLS)
	if clients == tlsconf.ClientsNone && a.cfg.TLSCAFile != "" {
		clients = tlsconf.ClientsOptional // a certificate or a token
	}
	secure, err := a.certs.server(tlsconf.UseAdmin, tlsconf.ServerOptions{Clients: clients, Protocols: []string{"http/1.1"}})
	if err != nil {
		return fmt.Errorf("admin.tls: %w", err)
	}
	log, port := a.log.With("part", "admin"), &adminPort{}
	port.thrift, err = compat.NewAdmin(compat.AdminConfig{API: server, Keep: snapshots.Keep, Registerer: a.registry, Logger: log},
		thriftnet.Config{Address: a.cfg.AdminListen, TLS: secure, Listen: a.listenToAdmins})
	if err != nil {
		return err
	}
	shared := port.thrift.Share()
	if err := port.thrift.Start(ctx); err != nil {
		return fmt.Errorf("%w; free the address or change admin.listen", err)
	}
	if port.http, err = httpserver.Start(httpserver.Options{Listener: shared, Handler: front, Logger: log}); err != nil {
		return errors.Join(err, port.thrift.Stop(ctx))
	}
	a.admin.Store(port)
	a.onStop("admin service", a.inTime(port.stop))
	return nil
}

func (a *App) listenToAdmins(ctx context.Context, address string) (net.Listener, error) {
	l, err := a.listen(ctx, tlsconf.UseAdmin, address)
	if err != nil {
		return nil, err
	}
	if err := a.checkBound("admin.listen", l.Addr(), !a.cfg.Anonymous()); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// probes is what http.listen serves where it has no API.
func (a *App) probes() http.Handler {
	return compat.Probes{
		Ready: a.Ready, Standby: a.standby, Leader: a.whoLeads, Metrics: metrics.Handler(a.registry),
		Mutual: a.cfg.HTTPTLS == tlsMutual, API: func() string { return a.selfReport().AdminAddress },
	}.Handler()
}
