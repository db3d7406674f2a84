package rpc

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Metrics count reports and what goes wrong on the port that takes them. Labels take few and fixed values.
type Metrics struct {
	reports   *prometheus.CounterVec
	seconds   *prometheus.HistogramVec
	incidents *prometheus.CounterVec
	calls     *thriftnet.Calls
}

// methodOf names the method that takes each kind of report.
var methodOf = map[string]string{kindResult: "reportLanceIndexJobResult", kindTermination: "reportLanceIndexJobTermination"}

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer) (*Metrics, error) {
	m := &Metrics{
		reports: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_reports_total",
			Help: "Reports from backends, by kind (result, termination) and by what became of them.",
		}, []string{"kind", "result"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "lancemaster_report_duration_seconds", Help: "Time from a report's arrival to its answer.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30},
		}, []string{"kind"}),
		incidents: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_report_incidents_total",
			Help: "What went wrong on the report port outside of any handler: refused connections, unreadable requests, panics.",
		}, []string{"kind"}),
	}
	if err := errors.Join(r.Register(m.reports), r.Register(m.seconds), r.Register(m.incidents)); err != nil {
		return nil, fmt.Errorf("register the metrics of the report service: %w", err)
	}
	m.calls = thriftnet.NewCalls(r, serviceReport, methodOf[kindResult], methodOf[kindTermination], methodPermit, methodClones, methodKey)
	for _, kind := range []string{kindResult, kindTermination} {
		m.seconds.WithLabelValues(kind)
		for _, f := range fates {
			m.reports.WithLabelValues(kind, string(f))
		}
	}
	for _, i := range thriftnet.Incidents() {
		m.incidents.WithLabelValues(string(i))
	}
	return m, nil
}

func (m *Metrics) observe(i thriftnet.Incident) {
	m.incidents.WithLabelValues(string(i)).Inc()
	m.calls.Observe(i)
}

// forwarding is what an error of ReportConfig.Forward says of the report.
func forwarding(err error) thriftnet.Forwarding {
	switch {
	case err == nil:
		return thriftnet.Answered
	case errors.Is(err, ErrUnsent):
		return thriftnet.Unsent
	}
	return thriftnet.Lost
}
