package app

import (
	"context"
	"net"

	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

// warnOfReports says so where a backend on another machine is asked to report to a loopback address: it finds
// itself there, and each of its jobs ends UNKNOWN. Whether it is on this machine after all only its address
// can tell here, so that nothing is refused for it.
func (a *App) warnOfReports(backends ...*job.Backend) {
	at := a.reportAddress()
	if !config.Loopback(at) {
		return
	}
	for _, b := range backends {
		if !config.Loopback(net.JoinHostPort(b.Address.Host, "0")) {
			a.log.Warn("a backend on another machine is asked to report to a loopback address, so that its jobs end UNKNOWN; set report.listen to an address that backends reach, and report.advertise to its name",
				"backend", int64(b.ID), "host", b.Address.Host, "report_address", at)
		}
	}
}

// warnOfAllReports looks at each registered backend, as a term begins.
func (a *App) warnOfAllReports() {
	var all []*job.Backend
	a.machine.Read(func(l *job.Live) { all = l.Backends() })
	a.warnOfReports(all...)
}

// lent has a worker ask again while this master is still starting.
func (a *App) lent(ctx context.Context, rec *job.Record, q job.Retired) job.Lent {
	guard := a.guard.Load()
	if guard == nil {
		return job.Lent{Searching: true}
	}
	return guard.Lent(ctx, rec, q)
}

// renewKey has the catalog of a job's table vend a new key.
func (a *App) renewKey(ctx context.Context, table job.Target) (storage.Options, error) {
	reader := a.reading.Load()
	if reader == nil {
		return nil, errStarting
	}
	return reader.Access(ctx, table, source.Renewed)
}
