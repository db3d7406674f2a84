package upkeep

import (
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/overview"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

type metrics struct {
	requests      prometheus.Counter
	storeRequests *prometheus.CounterVec
	freed         prometheus.Counter
	jobs          *prometheus.CounterVec
}

func newMetrics() *metrics {
	m := &metrics{
		requests: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "lancemaster_upkeep_requests_total", Help: "Requests to stores and disks for polling tables.",
		}),
		storeRequests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_upkeep_store_requests_total", Help: "Requests to object stores for polling tables, by billing class.",
		}, []string{"kind"}),
		freed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "lancemaster_upkeep_freed_bytes_total", Help: "Bytes that cleanups have freed.",
		}),
		jobs: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_upkeep_jobs_total", Help: "Maintenance jobs that have ended.",
		}, []string{"mutation", "result"}),
	}
	for _, kind := range mutation.All() {
		if kind.Idempotent {
			m.jobs.WithLabelValues(kind.Name, "ok")
			m.jobs.WithLabelValues(kind.Name, "failed")
			m.jobs.WithLabelValues(kind.Name, "stopped")
		}
	}
	for _, kind := range []objectstore.Request{objectstore.Head, objectstore.Get, objectstore.List} {
		m.storeRequests.WithLabelValues(string(kind))
	}
	return m
}

func (m *metrics) ended(r *job.Record) {
	if !r.Spec.Mutation.Upkeep() {
		return
	}
	result := "failed"
	if r.WentWell() {
		result = "ok"
	} else if r.Stopped {
		result = "stopped"
	}
	m.jobs.WithLabelValues(r.Spec.Mutation.String(), result).Inc()
	if r.Spec.Mutation == mutation.Cleanup && r.Result != nil {
		m.freed.Add(float64(r.Result.Work.Amount))
	}
}

func gauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("lancemaster_upkeep_"+name, help, labels, nil)
}

var (
	tablesDesc  = gauge("tables", "Tables under a rule. Only on the leader.")
	lateDesc    = gauge("late_tables", "Tables with an index that lags longer than the rule allows. Only on the leader.")
	failedDesc  = gauge("unreadable_tables", "Tables that could not be read at their last poll. Only on the leader.")
	wrongDesc   = gauge("wrong_tables", "Tables that need attention: their rule cannot maintain them until somebody acts. Only on the leader.")
	rowsDesc    = gauge("unindexed_rows", "Unindexed rows of all tables under a rule. Only on the leader.")
	overdueDesc = gauge("overdue_seconds", "The longest time that rows have stayed unindexed beyond their rule's lag. Only on the leader.")
	waitingDesc = gauge("waiting_tables", "Tables with work that is due and waits for a worker, or for another job. Only on the leader.")
	stalledDesc = gauge("stalled_seconds", "How long polls or jobs have been due without any progress. Only on the leader.")
	worstRows   = gauge("table_unindexed_rows", "Unindexed rows of the 20 worst tables. Only on the leader.", "table")
	worstLag    = gauge("table_overdue_seconds", "How long rows have stayed unindexed beyond the rule's lag, for the 20 worst tables. Only on the leader.", "table")

	unreadDesc   = gauge("unread_tables", "Tables under a rule that this leader has yet to read, because they are new or were busy at a failover. Only on the leader.")
	troubledDesc = gauge("troubled_tables", "Tables that need attention, are behind or have refused work. Only on the leader.", "reason")
	troubleDesc  = gauge("table_trouble", "1 for a table that needs attention, is behind or has refused work, up to 20 tables per reason. Only on the leader.", "catalog", "table", "reason", "condition")
	catalogDesc  = gauge("catalog_trouble", "1 for a catalog whose tables cannot be listed, up to 20 catalogs per reason. Only on the leader.", "catalog", "reason")
	delayedDesc  = gauge("delayed_tasks", "Maintenance tasks that are deferred or refused. Only on the leader.", "reason")
	holdDesc     = gauge("hold_age_seconds", "Age of each of the 20 oldest holds. Only on the leader.", "hold", "holder", "tables")

	observedDesc = gauge("observed_tables", "Tables under a rule whose calls lancemaster learn has observed. Only on the leader.")
	callsDesc    = gauge("observed_calls", "Calls that lancemaster learn has observed. Only on the leader.", "kind", "indexed")
	worstCalls   = gauge("table_observed_calls", "Observed calls of the 20 tables with the most scans. Only on the leader.", "table", "kind", "indexed")
	lastCallDesc = gauge("table_last_call_timestamp_seconds", "When a kind of call was last observed, for the 20 tables with the most scans. Only on the leader.", "table", "kind")
	builtDesc    = gauge("table_last_build_timestamp_seconds", "When the newest index was built, for the 20 tables with the most scans. Only on the leader.", "table")

	lowDesc    = gauge("low_recall_indexes", "Indexes whose recall is below target or has clearly dropped, or that return wrong rows or distances. Only on the leader.")
	recallDesc = gauge("index_recall", "The last measured recall@10 of the 20 worst indexes. Only on the leader.", "table", "index")
	filterDesc = gauge("index_filtered_recall", "The last measured recall@10 under the worst filter, for the 20 indexes with the worst recall. Only on the leader.", "table", "index")
	targetDesc = gauge("index_recall_target", "The recall target, if any, of the 20 worst indexes. Only on the leader.", "table", "index")
)

// collector exports what the present term knows of the tables.
type collector struct{ *Service }

// Describe names the metrics.
func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		tablesDesc, lateDesc, failedDesc, wrongDesc, rowsDesc, overdueDesc, waitingDesc, stalledDesc, worstRows, worstLag, lowDesc, recallDesc, filterDesc, targetDesc,
		unreadDesc, troubledDesc, troubleDesc, catalogDesc, delayedDesc, holdDesc, observedDesc, callsDesc, worstCalls, lastCallDesc, builtDesc,
	} {
		ch <- d
	}
	c.metrics.requests.Describe(ch)
	c.metrics.storeRequests.Describe(ch)
	c.metrics.freed.Describe(ch)
	c.metrics.jobs.Describe(ch)
}

// Collect reads the present state of the tables.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	c.metrics.requests.Collect(ch)
	c.metrics.storeRequests.Collect(ch)
	c.metrics.freed.Collect(ch)
	c.metrics.jobs.Collect(ch)
	t := c.current.Load()
	if !t.leads {
		return
	}
	sum := t.overview.Summary("")
	send := func(d *prometheus.Desc, v float64, labels ...string) {
		for i, label := range labels {
			if !utf8.ValidString(label) { // a folder may have any name
				labels[i] = strconv.Quote(label)
			}
		}
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	total := func(d *prometheus.Desc, v float64) {
		if v != 0 || !sum.Incomplete { // unknown is not zero
			send(d, v)
		}
	}
	total(tablesDesc, float64(sum.Tables))
	total(lateDesc, float64(sum.Late))
	total(failedDesc, float64(sum.Unreadable))
	total(wrongDesc, float64(sum.Wrong))
	total(rowsDesc, float64(sum.Rows))
	total(overdueDesc, time.Duration(sum.Overdue).Seconds())
	total(waitingDesc, float64(sum.Waiting))
	send(stalledDesc, time.Duration(sum.Stalled).Seconds())
	total(lowDesc, float64(sum.LowRecall))
	total(unreadDesc, float64(sum.Unread))
	total(observedDesc, float64(sum.Calls.Tables))
	collectCalls(sum.Calls, send)
	for code, n := range sum.Troubled {
		send(troubledDesc, float64(n), string(code))
	}
	for code, n := range sum.Delayed {
		send(delayedDesc, float64(n), string(code))
	}
	for _, h := range sum.Holds[:min(len(sum.Holds), overview.WorstShown)] {
		send(holdDesc, time.Duration(h.Age).Seconds(), h.ID, h.Holder, report.FirstNames(h.Tables))
	}
	for _, t := range sum.Troubles {
		if t.Table == "" {
			send(catalogDesc, 1, t.Catalog, string(t.Code))
		} else {
			send(troubleDesc, 1, t.Catalog, t.Table, string(t.Code), string(t.Condition))
		}
	}
	for _, x := range sum.Recalls {
		if x.Recall != nil {
			send(recallDesc, *x.Recall, x.Table, x.Index)
		}
		if x.FilteredRecall != nil {
			send(filterDesc, *x.FilteredRecall, x.Table, x.Index)
		}
		if x.Target != 0 {
			send(targetDesc, x.Target, x.Table, x.Index)
		}
	}
	for _, w := range sum.Worst {
		send(worstRows, float64(w.Rows), w.Name)
		send(worstLag, w.Late.Seconds(), w.Name)
	}
}

func collectCalls(calls report.CallSummary, send func(*prometheus.Desc, float64, ...string)) {
	for _, c := range calls.Totals {
		send(callsDesc, float64(c.Indexed), string(c.Kind), "true")
		send(callsDesc, float64(c.Count-c.Indexed), string(c.Kind), "false")
	}
	for _, t := range calls.Worst {
		if t.BuiltAt != 0 {
			send(builtDesc, float64(t.BuiltAt.Time().Unix()), t.Table)
		}
		for _, c := range t.Totals {
			send(worstCalls, float64(c.Indexed), t.Table, string(c.Kind), "true")
			send(worstCalls, float64(c.Count-c.Indexed), t.Table, string(c.Kind), "false")
			send(lastCallDesc, float64(c.LastAt.Time().Unix()), t.Table, string(c.Kind))
		}
	}
}

var wantedDesc = prometheus.NewDesc("lancemaster_workers_wanted",
	"Workers that would finish the running and due work in about five minutes: at least 1, and at most one for each job. "+
		"Work that is paused or waits for its store does not count. Only on the leader.", nil, nil)

// demandCollector exports the gauge for autoscalers.
type demandCollector struct{ *Service }

// Describe names the metric.
func (demandCollector) Describe(ch chan<- *prometheus.Desc) { ch <- wantedDesc }

// Collect estimates the present backlog.
func (c demandCollector) Collect(ch chan<- prometheus.Metric) {
	if t := c.current.Load(); t.leads {
		ch <- prometheus.MustNewConstMetric(wantedDesc, prometheus.GaugeValue, t.overview.WorkersWanted())
	}
}
