package backends

import (
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
)

// result classes one heartbeat.
type result string

const (
	resultOK          result = "ok"
	resultRefused     result = "refused"       // a status other than OK, or a worker that is too old
	resultNoStartTime result = "no_start_time" // OK, but not which process answered
	resultTimeout     result = "timeout"
	resultError       result = "error" // no complete answer
)

var results = []result{resultOK, resultRefused, resultNoStartTime, resultTimeout, resultError}

// judge classes an answer. One without a remote address does not count: the listener it came from is unknown.
func judge(reply backendapi.HeartbeatReply, err error) result {
	switch {
	case errors.Is(err, errLate):
		return resultTimeout
	case err != nil:
		return resultError
	case reply.Status != 0, isTooOld(reply):
		return resultRefused
	case reply.ProcessEpoch <= 0 || reply.RemoteAddr == "":
		return resultNoStartTime
	default:
		return resultOK
	}
}

func isTooOld(reply backendapi.HeartbeatReply) bool {
	return reply.Worker != nil && reply.Worker.Protocol < job.OldestProtocol
}

type metrics struct{ heartbeats *prometheus.CounterVec }

func newMetrics() *metrics {
	m := &metrics{heartbeats: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "lancemaster_backend_heartbeats_total",
		Help: "Heartbeats that this master has sent as the leader.",
	}, []string{"result"})}
	for _, r := range results {
		m.heartbeats.WithLabelValues(string(r))
	}
	return m
}

// MaxSeries is how many backends have series of their own in one metric: those with the
// lowest ids. All others share the series of the label OtherBackends.
const MaxSeries = 64

// OtherBackends is the backend_id of the series that the backends beyond MaxSeries share.
const OtherBackends = "other"

// SeriesLabel returns the backend_id for the backend at a position in the ascending list
// of all registered ones.
func SeriesLabel(position int, id job.BackendID) string {
	if position >= MaxSeries {
		return OtherBackends
	}
	return strconv.FormatInt(int64(id), 10)
}

// collector exports what the heartbeats of the present term know of each backend. A
// master that does not lead asks no backend, and exports none of it.
type collector struct {
	m                 *Monitor
	up, age, failures *prometheus.Desc
	info, online      *prometheus.Desc
	expiry            *prometheus.Desc
}

func newCollector(m *Monitor) *collector {
	d := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("lancemaster_backend_"+name, help, []string{"backend_id"}, nil)
	}
	return &collector{
		m:        m,
		info:     prometheus.NewDesc("lancemaster_backend_info", "Always 1. The labels give each backend's address. Only on the leader.", []string{"backend_id", "address"}, nil),
		online:   prometheus.NewDesc("lancemaster_backends_online", "Workers and backends that answer the leader's heartbeats. Only on the leader.", nil, nil),
		up:       d("up", "1 while the backend answers heartbeats. A worker that was stopped on purpose has no series. Only on the leader."),
		age:      d("heartbeat_age_seconds", "Time since the backend's last successful heartbeat under this leader, or else since the first attempt. Only on the leader."),
		expiry:   d("certificate_expiry_timestamp_seconds", "When the backend's certificate or its CA expires. Only on the leader."),
		failures: d("heartbeat_failures_total", "The backend's failed heartbeats under this leader. Only on the leader."),
	}
}

// Describe names the metrics.
func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- c.up
	ch <- c.info
	ch <- c.online
	ch <- c.age
	ch <- c.failures
	ch <- c.expiry
	c.m.metrics.heartbeats.Describe(ch)
}

// Collect reads the present term's heartbeats.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	c.m.metrics.heartbeats.Collect(ch)
	statuses := c.m.Statuses()
	if statuses == nil {
		return
	}
	online := 0
	now := time.Now()
	type series struct {
		up, age, failures float64
		expiry            time.Time
	}
	var order []string
	byLabel := make(map[string]*series)
	for i, s := range statuses {
		var b *job.Backend
		c.m.cfg.Reader.Read(func(l *job.Live) { b = l.Backend(s.Backend) })
		if b == nil || s.Stopped(b) {
			continue
		}
		label := SeriesLabel(i, s.Backend)
		one := byLabel[label]
		if one == nil {
			one = &series{up: 1}
			byLabel[label] = one
			order = append(order, label)
			ch <- prometheus.MustNewConstMetric(c.info, prometheus.GaugeValue, 1, label, addressLabel(label, b))
		}
		if s.Alive {
			online++
		} else {
			one.up = 0
		}
		since := s.LastOK
		if since.IsZero() {
			since = s.FirstAsked
		}
		one.age = max(one.age, now.Sub(since).Seconds())
		one.failures += float64(s.Failures)
		if until := s.Certificate.Until; !until.IsZero() && (one.expiry.IsZero() || until.Before(one.expiry)) {
			one.expiry = until
		}
	}
	ch <- prometheus.MustNewConstMetric(c.online, prometheus.GaugeValue, float64(online))
	for _, label := range order {
		s := byLabel[label]
		ch <- prometheus.MustNewConstMetric(c.up, prometheus.GaugeValue, s.up, label)
		ch <- prometheus.MustNewConstMetric(c.age, prometheus.GaugeValue, s.age, label)
		ch <- prometheus.MustNewConstMetric(c.failures, prometheus.CounterValue, s.failures, label)
		if !s.expiry.IsZero() {
			ch <- prometheus.MustNewConstMetric(c.expiry, prometheus.GaugeValue, float64(s.expiry.Unix()), label)
		}
	}
}

func addressLabel(series string, b *job.Backend) string {
	if series == OtherBackends {
		return OtherBackends
	}
	return net.JoinHostPort(b.Address.Host, strconv.Itoa(int(b.Address.BePort)))
}
