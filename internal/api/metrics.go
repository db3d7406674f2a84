package api

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

var (
	tokenExpiryDesc = prometheus.NewDesc("lancemaster_token_expiry_timestamp_seconds",
		"When the first token of a role expires. Only tokens that expire soon and are still needed count.", []string{"role"}, nil)
	backupDesc = prometheus.NewDesc("lancemaster_backup_timestamp_seconds",
		"When this process last sent a complete snapshot to a caller with the role backup. Absent until then.", nil, nil)
)

// Collector exports the API's metrics; the owner registers it once.
func (s *Server) Collector() prometheus.Collector { return collector{s} }

type collector struct{ *Server }

// Describe names the metrics.
func (c collector) Describe(ch chan<- *prometheus.Desc) {
	c.calls.Describe(ch)
	ch <- tokenExpiryDesc
	ch <- backupDesc
}

// Collect reads their present values.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	c.calls.Collect(ch)
	first := map[authz.Role]times.Millis{}
	for _, t := range c.expiringTokens() {
		if first[t.Role] == 0 || t.ExpiresAt < first[t.Role] {
			first[t.Role] = t.ExpiresAt
		}
	}
	for role, at := range first {
		ch <- prometheus.MustNewConstMetric(tokenExpiryDesc, prometheus.GaugeValue, float64(at.Time().Unix()), role.String())
	}
	if at := c.backedUp.Load(); at != 0 {
		ch <- prometheus.MustNewConstMetric(backupDesc, prometheus.GaugeValue, float64(at))
	}
}
