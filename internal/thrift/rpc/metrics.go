package rpc

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Metrics count the requests to the report service, and what goes wrong on its port. Labels take few and fixed values.
type Metrics struct {
	reports, reportIncidents, requests, incidents, forwards *prometheus.CounterVec
	reportSeconds, seconds                                  *prometheus.HistogramVec
}

// methodOf names the method that takes each kind of report.
var methodOf = map[string]string{kindResult: "reportLanceIndexJobResult", kindTermination: "reportLanceIndexJobTermination"}

// What became of a request that was handed to the leader.
const (
	forwardAnswered = "answered" // by the leader, a refusal too
	forwardUnsent   = "unsent"   // the leader could not be reached
	forwardLost     = "lost"     // it may have been served
)

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer) *Metrics {
	all, service := promauto.With(r), promauto.With(prometheus.WrapRegistererWith(prometheus.Labels{"service": serviceReport}, r))
	counter := func(f promauto.Factory, name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	buckets := []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}
	m := &Metrics{
		reports: counter(all, "lancemaster_reports_total", "Result and termination reports from backends.", "kind", "result"),
		reportIncidents: counter(all, "lancemaster_report_incidents_total",
			"Refused connections, unreadable requests and panics on the report port.", "kind"),
		requests: counter(service, "lancemaster_rpc_requests_total", "Thrift requests that were handled.", "method", "code"),
		incidents: counter(service, "lancemaster_rpc_incidents_total",
			"Refused connections, unreadable requests and panics on a Thrift port.", "kind"),
		forwards: counter(service, "lancemaster_rpc_forwarded_total",
			"Thrift requests that were forwarded to the leader.", "result"),
		reportSeconds: all.NewHistogramVec(prometheus.HistogramOpts{
			Name: "lancemaster_report_duration_seconds", Help: "Time to answer a backend's report.", Buckets: buckets,
		}, []string{"kind"}),
		seconds: service.NewHistogramVec(prometheus.HistogramOpts{
			Name: "lancemaster_rpc_request_duration_seconds", Help: "Time to handle a Thrift request.", Buckets: append(buckets, 60),
		}, []string{"method"}),
	}
	for _, method := range []string{methodOf[kindResult], methodOf[kindTermination], methodPermit, methodClones, methodKey} {
		m.requests.WithLabelValues(method, "OK")
		m.seconds.WithLabelValues(method)
	}
	for kind := range methodOf {
		m.reportSeconds.WithLabelValues(kind)
		for _, f := range fates {
			m.reports.WithLabelValues(kind, string(f))
		}
	}
	for _, i := range thriftnet.Incidents {
		m.incidents.WithLabelValues(string(i))
		m.reportIncidents.WithLabelValues(string(i))
	}
	for _, result := range []string{forwardAnswered, forwardUnsent, forwardLost} {
		m.forwards.WithLabelValues(result)
	}
	return m
}

func (m *Metrics) observe(i thriftnet.Incident) {
	m.incidents.WithLabelValues(string(i)).Inc()
	m.reportIncidents.WithLabelValues(string(i)).Inc()
}

// served counts a request that reached its handler. The code is OK, or that of the error.
func (m *Metrics) served(method, code string, took time.Duration) {
	m.requests.WithLabelValues(method, code).Inc()
	m.seconds.WithLabelValues(method).Observe(took.Seconds())
}

// forwarded counts a report by the error of ReportConfig.Forward.
func (m *Metrics) forwarded(err error) {
	result := forwardLost
	if err == nil {
		result = forwardAnswered
	} else if errors.Is(err, ErrUnsent) {
		result = forwardUnsent
	}
	m.forwards.WithLabelValues(result).Inc()
}
