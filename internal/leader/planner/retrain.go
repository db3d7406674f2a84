package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

const (
	// muchChanged is the share of new or deleted rows from which a table counts as another one.
	muchChanged = 0.5
	// slower is by what factor queries must have slowed down, and noticeMillis by how much at least.
	slower, noticeMillis = 3, 5
	// outgrown is by what factor a table must have grown, if the scan has slowed down along with the index.
	outgrown = 4
)

// retraining says why a vector index is to be trained again, in a few words and in full; or nothing.
func (p *planner) retraining(st job.IndexStatus) (short, reason string) {
	q := p.quality(st.Name)
	_, known := q.Recall()
	expected := p.expectsFilters(q, st)
	switch {
	case p.report.Rows < health.FewRows:
	case p.outgrewTarget(st):
		return "it cannot take new rows", "with the new rows, the index would miss its recall target"
	case expected != "":
		return expected, "the index was chosen for searches without a filter, and would lose rows under one"
	case !p.measures(), !p.Rule.Allows(mutation.Check) && q.Low == "", q.Current != nil && !known:
		return p.mostlyNew(st)
	case q.Low != "" && !asGoodAsBuilt(q, st.Quality):
		return "its recall is low", "the index has " + q.Low
	case known && p.slowSamples(st) > 1:
		return "its queries have become slow", fmt.Sprintf("a query takes %.0f ms on %d rows, and took %.0f ms on %d",
			q.Current.QueryMillis, q.Current.Rows, st.Quality.Baseline.QueryMillis, st.Quality.Baseline.Rows)
	case known && q.Target != 0 && st.Quality.Goal.Choose && st.Quality.Baseline != nil:
		return p.choosingAgain(q, st)
	}
	return "", ""
}

// ScaleAdvice precedes the rebuild of an index with distances of another scale. That must let the worker choose the type, since
// the old one is refused for such an application.
const ScaleAdvice = "adjust the application's thresholds to the corrected scale; then either upgrade LanceDB past 0.40 and check the index again, or "

// escalateScale keeps distances of another scale from causing a rebuild, and says what a person can do.
func (p *planner) escalateScale(c *Task, column string) {
	rebuild := retargetTo(cmp.Or(p.quality(c.Index).Target, indextype.DefaultRecall), p.Table, p.Rule, column, c.Index)
	c.Escalate(reason.IndexWrong.With("correcting the scale changes the application's scores").Then(rebuild.Preceded(ScaleAdvice)))
}

// asGoodAsBuilt reports whether a build for this target has ended below it, and recall has not fallen since. Another one
// would end likewise.
func asGoodAsBuilt(q IndexQuality, kept job.Quality) bool {
	return q.Target != 0 && kept.BuiltFor >= q.Target && kept.Baseline != nil && (len(q.Filters) == 0 || kept.Baseline.MeasuredUnder(q.Filters)) &&
		low(kept.Baseline, nil, q.Target) != "" && !fallen(q.Current, kept.Baseline)
}

// mostlyNew stands in for a measurement where none can be had.
func (p *planner) mostlyNew(st job.IndexStatus) (short, reason string) {
	rows := p.report.Rows
	newer := max(rows-st.TrainedRows, st.AddedRows)
	if !sets(st.Set, "metric") || st.TrainedRows == 0 || staysExact(st) || float64(newer) < muchChanged*float64(rows) {
		return "", ""
	}
	return "half of its rows are new", fmt.Sprintf("the index was trained on %d rows, and %d of %d are newer", st.TrainedRows, min(newer, rows), rows)
}

// slowSamples counts the newest measurements in a row whose queries were clearly slower than at first. Times are noisy, so
// they count only once much of the table has changed.
func (p *planner) slowSamples(st job.IndexStatus) (n int) {
	first := st.Quality.Baseline
	if first == nil || first.QueryMillis <= 0 || staysExact(st) || !p.changedMuch(st, first.Rows, first.AddedRows) {
		return 0
	}
	for _, s := range slices.Backward(st.Quality.History) {
		if s.At <= first.At || s.FetchesRows != first.FetchesRows || !slow(s, *first) {
			break
		}
		n++
	}
	return n
}

// slow compares two samples, which different machines may have measured. A slower machine has a slower scan, too; so has a
// larger table, but there a new index helps.
func slow(s, first job.Sample) bool {
	own := s.QueryMillis - s.ScanMillis*float64(s.Unindexed)/float64(max(s.Rows, 1)) // no rebuild is needed for unindexed rows
	if own < max(slower*first.QueryMillis, first.QueryMillis+noticeMillis) {
		return false
	}
	return s.Rows >= outgrown*first.Rows || s.ScanMillis > 0 && own*first.ScanMillis >= slower*first.QueryMillis*s.ScanMillis
}

func (t *table) changedMuch(st job.IndexStatus, rows, addedRows int64) bool {
	return float64(t.changedSince(st, rows, addedRows)) >= muchChanged*float64(max(rows, t.report.Rows, 1))
}

func (p *planner) rejected(m mutation.Kind, index string) bool {
	return p.status.Backoff(m, index).Cause == job.CauseRejected
}

// observeRejections notes how the table was when a build was rejected, and lets it be tried again once that has changed much.
func (t *table) observeRejections() {
	for i := range t.status.Backoffs {
		if b := &t.status.Backoffs[i]; b.Cause == job.CauseRejected && b.Rows == 0 {
			b.Rows, b.AddedRows = max(t.report.Rows, 0), t.index(b.Index).AddedRows
		}
	}
	t.status.Backoffs = slices.DeleteFunc(t.status.Backoffs, func(b job.Backoff) bool {
		if b.Declined() && t.Written.Sub(b.TriedAt.Time()) > harmMemory { // the application may write otherwise by now
			return true
		}
		return b.Cause == job.CauseRejected && t.report.Rows > 0 && t.changedMuch(t.index(b.Index), b.Rows, b.AddedRows)
	})
}
