package thriftnet

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Forwarding is what became of a request that was handed to the leader.
type Forwarding string

// The results of forwarding.
const (
	Answered Forwarding = "answered" // by the leader, a refusal too
	Unsent   Forwarding = "unsent"   // the leader could not be reached
	Lost     Forwarding = "lost"     // it may have been served
)

// Incidents lists the incidents.
func Incidents() []Incident {
	return []Incident{
		IncidentAccept, IncidentEvicted, IncidentFull, IncidentForeign, IncidentHandshake, IncidentUnreadable, IncidentUnknownMethod, IncidentPanic,
	}
}

// Calls counts the requests of one service. Labels take few and fixed values.
type Calls struct {
	requests, incidents, forwards *prometheus.CounterVec
	seconds                       *prometheus.HistogramVec
}

// NewCalls registers the metrics of a service, with series for the methods that are named.
func NewCalls(r prometheus.Registerer, service string, methods ...string) *Calls {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"service": service}}, labels)
	}
	c := &Calls{
		requests: counter("lancemaster_rpc_requests_total",
			"Thrift requests that reached a handler, by the code they were answered with.", "method", "code"),
		incidents: counter("lancemaster_rpc_incidents_total",
			"What went wrong on a Thrift port outside of any handler: refused connections, unreadable requests, panics.", "kind"),
		forwards: counter("lancemaster_rpc_forwarded_total",
			"Thrift requests that this node forwarded to the leader, by whether they were answered, certainly not sent, or lost.", "result"),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "lancemaster_rpc_request_duration_seconds", Help: "Time from a Thrift request's arrival at its handler to the handler's answer.",
			ConstLabels: prometheus.Labels{"service": service}, Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60},
		}, []string{"method"}),
	}
	r.MustRegister(c.requests, c.incidents, c.forwards, c.seconds)
	for _, method := range methods {
		c.requests.WithLabelValues(method, "OK")
		c.seconds.WithLabelValues(method)
	}
	for _, i := range Incidents() {
		c.incidents.WithLabelValues(string(i))
	}
	for _, f := range []Forwarding{Answered, Unsent, Lost} {
		c.forwards.WithLabelValues(string(f))
	}
	return c
}

// Served counts a request that reached its handler. The code is OK, or that of the error.
func (c *Calls) Served(method, code string, took time.Duration) {
	c.requests.WithLabelValues(method, code).Inc()
	c.seconds.WithLabelValues(method).Observe(took.Seconds())
}

// Forwarded counts a request that was handed to the leader.
func (c *Calls) Forwarded(f Forwarding) { c.forwards.WithLabelValues(string(f)).Inc() }

// Observe counts an incident.
func (c *Calls) Observe(i Incident) { c.incidents.WithLabelValues(string(i)).Inc() }
