package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

// slots exports the limits that the dispatcher keeps to. Those of workers come with heartbeats, which only the leader has.
type slots struct {
	from       StateReader
	heartbeats func(job.BackendID) (backends.Status, bool)
	each, most *prometheus.Desc
}

// NewSlots returns the collector of the backends' slots.
func NewSlots(from StateReader, heartbeats func(job.BackendID) (backends.Status, bool)) prometheus.Collector {
	return slots{
		from: from, heartbeats: heartbeats,
		each: prometheus.NewDesc("lancemaster_backend_slots", "A backend's slots for builds and for short jobs. Only the leader reports the slots of workers.", []string{"backend_id", "kind"}, nil),
		most: prometheus.NewDesc("lancemaster_backend_slots_limit", "Build slots of the largest backend, or dispatch.max_inflight_per_backend if there is none. Only the leader counts workers.", nil, nil),
	}
}

// Describe names the metrics.
func (s slots) Describe(ch chan<- *prometheus.Desc) {
	ch <- s.each
	ch <- s.most
}

// Collect reads the limits. It says nothing of a worker that has not announced its own.
func (s slots) Collect(ch chan<- prometheus.Metric) {
	var all []*job.Backend
	var settings settings.Settings
	s.from.Read(func(l *job.Live) { all, settings = l.Backends(), l.Settings() })
	byLabel, most := map[string]dispatch.Limits{}, 0
	for i, b := range all {
		status, _ := s.heartbeats(b.ID)
		if b.Worker && status.Worker == nil {
			continue
		}
		limits, label := dispatch.LimitsOf(b, status.Worker, settings), backends.SeriesLabel(i, b.ID)
		byLabel[label] = dispatch.Limits{Slots: byLabel[label].Slots + limits.Slots, Short: byLabel[label].Short + limits.Short}
		most = max(most, limits.Slots)
	}
	for label, limits := range byLabel {
		ch <- prometheus.MustNewConstMetric(s.each, prometheus.GaugeValue, float64(limits.Slots), label, "build")
		ch <- prometheus.MustNewConstMetric(s.each, prometheus.GaugeValue, float64(limits.Short), label, "short")
	}
	switch {
	case len(all) == 0:
		ch <- prometheus.MustNewConstMetric(s.most, prometheus.GaugeValue, float64(settings.MaxInflightPerBackend))
	case len(byLabel) > 0:
		ch <- prometheus.MustNewConstMetric(s.most, prometheus.GaugeValue, float64(most))
	}
}
