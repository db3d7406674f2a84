package testcluster

import (
	"net/netip"

	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

// StartWorker starts the nth simulated worker, of up to 65,536, on the cluster's network. The caller registers and stops it.
func (c *Cluster) StartWorker(n uint16, cfg simworker.Config) (*simworker.Worker, error) {
	addr := netip.AddrFrom4([4]byte{127, 1, byte(n >> 8), byte(n & 0xff)})
	host := c.Net.Host(addr)
	cfg.Host, cfg.Listen, cfg.Dial = addr.String(), host.Listen, host.Dial
	return simworker.Start(cfg)
}
