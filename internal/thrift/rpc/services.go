package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// serviceReport names the service in logs and metrics.
const serviceReport = "report"

// Bounds of the service. A report is small.
const (
	maxReport         = 1 << 20
	maxReportItems    = 64
	reportTimeout     = 30 * time.Second
	maxConnsPerServer = 512
)

// ListenConfig says how a service listens.
type ListenConfig struct {
	Address  string             // host:port
	Protocol thriftnet.Protocol // default binary
	Framed   bool
	TLS      *tls.Config // nil: plain TCP
	MaxConns int         // default 512
	// Listen makes the listener; default as in thriftnet.Config.
	Listen func(ctx context.Context, address string) (net.Listener, error)
}

// NewReportServer makes the server of the report service.
func NewReportServer(l ListenConfig, h *Reports) (*thriftnet.Server, error) {
	if l.MaxConns <= 0 {
		l.MaxConns = maxConnsPerServer
	}
	return thriftnet.New(thriftnet.Config{
		Name: serviceReport, Address: l.Address, Protocol: l.Protocol, Framed: l.Framed, TLS: l.TLS, MaxConns: l.MaxConns, Listen: l.Listen,
		Processor: report.NewReportServiceProcessor(h), MaxMessage: maxReport, MaxContainer: maxReportItems, RequestTimeout: reportTimeout,
		Logger: h.cfg.Logger, Observe: h.cfg.Metrics.observe,
	})
}
