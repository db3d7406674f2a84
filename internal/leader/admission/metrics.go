package admission

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// What a submission came to, where it has no outcome.
const (
	resultRefused = "refused" // see the refusals by code
	resultError   = "error"   // no answer, or an ambiguous one
)

// refusals are the codes that a submission is refused with as a rule. Their series are
// there from the start; another code's comes with its first refusal.
var refusals = []refuse.Code{
	refuse.CodeInvalid, refuse.CodeNotFound, refuse.CodeGateClosed, refuse.CodeFenceHeld, refuse.CodeQuotaTable, refuse.CodeQuotaCatalog,
	refuse.CodeQuotaGlobal, refuse.CodeRequestConflict, refuse.CodeNotFormed, refuse.CodeQuarantined, refuse.CodeIndexExists,
	refuse.CodeIndexMissing, refuse.CodeColumn, refuse.CodeDatasetMissing, refuse.CodeDatasetDamaged, refuse.CodeDatasetUnreadable,
	refuse.CodeLocalDataset,
}

// metrics count submissions.
type metrics struct {
	submissions *prometheus.CounterVec
	refused     *prometheus.CounterVec
	duration    prometheus.Histogram
}

// Collector exports the service's metrics; the owner registers it once.
func (s *Service) Collector() prometheus.Collector { return s.metrics }

func newMetrics() *metrics {
	m := &metrics{
		submissions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_submissions_total",
			Help: "Submissions of jobs.",
		}, []string{"result"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lancemaster_submission_refusals_total",
			Help: "Submissions of jobs that were refused.",
		}, []string{"code"}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "lancemaster_submission_duration_seconds",
			Help:    "Time to admit or refuse a job, including the read of its table.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30},
		}),
	}
	for _, result := range []intake.SubmissionKind{
		intake.SubmissionAdmitted, intake.SubmissionExisting, intake.SubmissionNoop, intake.SubmissionSkipped, intake.SubmissionDryRun, resultRefused, resultError,
	} {
		m.submissions.WithLabelValues(string(result))
	}
	for _, code := range refusals {
		m.refused.WithLabelValues(code.String())
	}
	return m
}

// Describe names the metrics.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	m.submissions.Describe(ch)
	m.refused.Describe(ch)
	m.duration.Describe(ch)
}

// Collect reads the counters.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	m.submissions.Collect(ch)
	m.refused.Collect(ch)
	m.duration.Collect(ch)
}

func (m *metrics) count(out intake.SubmissionOutcome, err error, took time.Duration) {
	m.duration.Observe(took.Seconds())
	m.submissions.WithLabelValues(resultOf(out, err)).Inc()
	if refusal, ok := refuse.As(err); ok {
		m.refused.WithLabelValues(refusal.Code.String()).Inc()
	}
}

func resultOf(out intake.SubmissionOutcome, err error) string {
	if _, ok := refuse.As(err); ok {
		return resultRefused
	}
	if err != nil {
		return resultError
	}
	return string(out.Kind)
}

// Submit admits a job, finds that there is nothing to do, or refuses. The
// caller has waited for a read barrier, so that a request id it used before is
// known here.
func (s *Service) Submit(ctx context.Context, sub intake.Submission) (intake.SubmissionOutcome, error) {
	return s.counted(ctx, request{sub: sub})
}

func (s *Service) counted(ctx context.Context, r request) (intake.SubmissionOutcome, error) {
	began := time.Now()
	out, err := s.answer(ctx, r)
	s.metrics.count(out, err, time.Since(began))
	return out, err
}
