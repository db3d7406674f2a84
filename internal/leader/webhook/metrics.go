package webhook

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	posts   *prometheus.CounterVec
	failing prometheus.GaugeFunc
	refused prometheus.GaugeFunc
	dropped prometheus.Counter
}

func newMetrics(s *Service) *metrics {
	m := &metrics{
		posts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_webhook_posts_total", Help: "Messages posted to the webhook.",
		}, []string{"result"}),
		failing: prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "lancemaster_webhook_failing_seconds", Help: "How long the webhook has not accepted a notification; 0 if it is healthy.",
		}, func() float64 {
			if f := s.currentHealth().failing(); !f.Since.IsZero() {
				return time.Since(f.Since).Seconds()
			}
			return 0
		}),
		refused: prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "lancemaster_webhook_refused_events", Help: "Events that the webhook has rejected, and that are being retried.",
		}, func() float64 { return float64(s.currentHealth().retries) }),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "lancemaster_webhook_dropped_events_total", Help: "Events that were dropped because the webhook kept rejecting them.",
		}),
	}
	m.posts.WithLabelValues("accepted")
	m.posts.WithLabelValues("failed")
	return m
}

func (m *metrics) register(r prometheus.Registerer) error {
	return errors.Join(r.Register(m.posts), r.Register(m.failing), r.Register(m.refused), r.Register(m.dropped))
}

func (m *metrics) posted(err error) {
	if err != nil {
		m.posts.WithLabelValues("failed").Inc()
		return
	}
	m.posts.WithLabelValues("accepted").Inc()
}
