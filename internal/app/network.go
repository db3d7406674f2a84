package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/lancemaster/lancemaster/internal/api/tlsconf"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/localuser"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Without TLS, a master talks only within its machine, and there only to its own user. That holds for the connections
// that it accepts and for those that it makes.

const asOneUser = "run masters and workers as one user, or give them TLS"

// trust returns the users of this machine who may be at the other end of a use's connections.
func (a *App) trust(use tlsconf.Use) localuser.Trust {
	switch {
	case a.certs.of(use) != nil, a.cfg.TrustedNetwork:
		return nil
	case use == tlsconf.UseHTTP: // others may have a token, so each request is judged: see openAuth
		return nil
	case use != tlsconf.UseRaft && a.cfg.AdmitsOtherUsers():
		return nil
	}
	return localuser.Own
}

// listen opens the port of a use.
func (a *App) listen(ctx context.Context, use tlsconf.Use, address string) (net.Listener, error) {
	if a.opts.Listen != nil {
		return a.opts.Listen(ctx, "tcp", address)
	}
	l, err := thriftnet.Listen(ctx, address)
	if err != nil {
		return nil, err
	}
	return a.trust(use).Guard(l, a.log, asOneUser), nil
}

// dialBackend connects to a backend, which gets the secrets of stores.
func (a *App) dialBackend(ctx context.Context, network, address string) (net.Conn, error) {
	if a.opts.Dial != nil {
		return a.opts.Dial(ctx, network, address)
	}
	conn, err := a.trust(tlsconf.UseBackend).Dialer(backendDialer(a.cfg))(ctx, network, address)
	if _, stranger := errors.AsType[*localuser.StrangerError](err); stranger {
		return nil, fmt.Errorf("%w; %s", err, asOneUser)
	}
	return conn, err
}

func backendDialer(cfg config.Config) *net.Dialer {
	if cfg.BackendTLS == tlsOff && !cfg.TrustedNetwork {
		return &net.Dialer{Control: onlyLoopback}
	}
	return &net.Dialer{}
}

var errInTheClear = errors.New("it is on another machine, and the secrets of jobs are not sent there in the clear; set backend.tls: mutual, or trusted_network: true")

// onlyLoopback judges the address to which a name has led, before anything is sent there.
func onlyLoopback(_, address string, _ syscall.RawConn) error {
	if !config.Loopback(address) {
		return errInTheClear
	}
	return nil
}

// ListenPrivately listens on a loopback address for this process alone.
func ListenPrivately(ctx context.Context, address string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp4", address)
	if err != nil {
		return nil, err
	}
	return localuser.Private(l), nil
}

// checkBound refuses a listener that other machines can reach without authentication. The configuration check saw only
// the name, and a name may resolve to another address than expected.
func checkBound(key string, at net.Addr, guarded bool) error {
	if guarded || localuser.Local(at) {
		return nil
	}
	return fmt.Errorf("%s leads to %s, which can be reached from other machines, and nobody would be asked who they are; write 127.0.0.1 for this machine", key, at)
}

// warnOfOpenServices says which services others reach without having to show who they are. None does by default.
func (a *App) warnOfOpenServices() {
	if a.cfg.Anonymous() && a.cfg.HTTPAuth == config.AuthNone {
		a.log.Warn("every user of this machine is an admin, as http.auth: none allows; remove that key to let in only this node's user",
			"key", "http.listen", "address", a.cfg.HTTPListen)
	}
	if !config.Loopback(a.cfg.ReportListen) && a.cfg.ReportTLS != tlsMutual {
		a.log.Warn("a service that does not ask who connects is reachable from other machines; use TLS or firewall it",
			"key", "report.listen", "address", a.cfg.ReportListen)
	}
	if !config.Loopback(a.cfg.RaftListen) && a.cfg.RaftTLS != tlsMutual {
		a.log.Warn("the Raft port is reachable from other machines and does not ask who connects, as trusted_network allows: whoever reaches it can pass for a master",
			"key", "raft.listen", "address", a.cfg.RaftListen)
	}
}
