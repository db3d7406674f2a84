package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// clearFall is how much recall an index without a target may lose, beyond the error of both measurements.
const clearFall = 0.02

// PoorRecall is below what users are told of an index without a target. Nothing is rebuilt for that, and nobody is paged.
const PoorRecall = 0.9

// IndexQuality is how well an index answers, as builds and checks have measured it.
type IndexQuality struct {
	Index      string       `json:"index"`
	Target     float64      `json:"target,omitzero" doc:"the recall that a rule keeps"`
	Filters    []string     `json:"filters,omitzero" doc:"the columns under whose filters the target must hold, too"`
	Limits     []int64      `json:"limits,omitzero" doc:"of the application's queries, other than 10; the target must hold there, too"`
	Ignored    string       `json:"ignored_filters,omitzero" doc:"which of its filter columns the table lacks"`
	Current    *job.Sample  `json:"current,omitempty" doc:"the newest measurement; missing: there is none, the index covers no rows, or somebody else has replaced it since"`
	OwnQueries *job.Sample  `json:"own_queries,omitempty" doc:"the newest measurement with a caller's vectors"`
	History    []job.Sample `json:"history,omitzero" doc:"the last 8 measurements, the oldest first, also of the indexes that it has replaced"`
	Low        string       `json:"low,omitzero" doc:"how its recall is below its target, also under its filters or at its limits, or clearly below what it had"`
	Wrong      string       `json:"wrong,omitzero" doc:"a query that failed, or whose rows or distances differ from a scan's"`
	OwnScale   string       `json:"own_scale,omitzero" doc:"how the distances of an index that the application has built differ from a scan's; it gets the same without maintenance"`

	MetricSource indextype.MetricSource `json:"metric_source,omitzero" enum:"request,rule,queries,index,application,unknown" doc:"the evidence that queries use its metric; only in a table's health"`

	// Goal is what a rebuild has to achieve: the target, the filters, a person's size bound, and whether the worker may choose.
	Goal indextype.Goal `json:"-"`
	// Empty says that the index covers no rows, so that no measurement describes it.
	Empty bool `json:"-" cbor:"empty,omitzero"`
}

// Recall returns the current one, if it is known.
func (q IndexQuality) Recall() (recall float64, known bool) {
	if q.Current == nil || q.Current.Recall == nil {
		return 0, false
	}
	return *q.Current.Recall, true
}

// WrongScale reports whether only the scale of its distances is wrong. Applications may have tuned their thresholds to it.
func (q IndexQuality) WrongScale() bool { return q.Wrong != "" && q.Current.DistanceScale != 0 }

// Problem says why searches with the index do not work as they should, or nothing.
func (q IndexQuality) Problem() string {
	switch {
	case q.WrongScale():
		return fmt.Sprintf("index %s gives right rows, but %s", q.Index, q.Wrong)
	case q.Wrong != "":
		return fmt.Sprintf("index %s gives wrong rows: %s", q.Index, q.Wrong)
	case q.Low != "":
		return fmt.Sprintf("index %s has %s", q.Index, q.Low)
	}
	return ""
}

// Poor says that an index has no target and finds few neighbours, or nothing.
func (q IndexQuality) Poor() string {
	if recall, known := q.Recall(); known && q.Target == 0 && recall < PoorRecall {
		return fmt.Sprintf("index %s has recall %s", q.Index, job.FormatRecall(recall))
	}
	return ""
}

// Why is Problem or Poor with its code. It is zero if there is neither.
func (q IndexQuality) Why() reason.Reason {
	switch {
	case q.Wrong != "":
		return reason.IndexWrong.With(q.Problem())
	case q.Low != "":
		return reason.RecallLow.With(q.Problem())
	case q.Poor() != "":
		return reason.RecallPoor.With(q.Poor())
	}
	return reason.Reason{}
}

// Qualities returns those of a table's indexes that have a measurement or a target. The rule and the status may be nil,
// and the manifest need not be whole.
func Qualities(r *rule.Rule, d *lance.Dataset, status *job.PlannerStatus) (list []IndexQuality) {
	wanted := map[string]rule.Index{}
	for _, x := range wantedIndexes(r, d, status) {
		if m, found := seek(forColumn(x, d), d, map[string]bool{}); found {
			wanted[m.index.Name] = m.index
		}
	}
	for _, st := range status.Clone().Indexes {
		i := slices.IndexFunc(d.Indexes, func(x lance.Index) bool { return x.Name == st.Name })
		if i < 0 {
			continue
		}
		q := IndexQuality{Index: st.Name, History: st.Quality.History}
		if otherKind(st.Quality.Baseline, d.Indexes[i]) {
			st.Quality.Goal = indextype.Goal{}
		}
		if hasVectors(d, st.Column) {
			q.Target = targetOf(wanted[st.Name], st.Quality.Goal)
			q.Filters = filtersOf(d, wanted[st.Name].Filters, st.Quality.Goal.Filters, appFilters(d, wanted[st.Name], st.Quality.Goal))
			q.Limits = indextype.OtherLimits(r.UseOf(st.Column).Limits)
			q.Ignored = ignoredFilters(d, slices.Concat(askedFor(r, st.Column, st.Name).Filters, st.Quality.Goal.Filters))
			q.Goal = indextype.Goal{
				Choose: leftToWorker(wanted[st.Name], st.Quality.Goal), Recall: q.Target, Filters: q.Filters,
			}
			q.Goal = q.Goal.WithBound(st.Quality.Goal.Bound())
		}
		q.Empty = isEmpty(st, d)
		if !q.Empty && describes(st.Quality.OwnQueries, d, st.Name) {
			q.OwnQueries = st.Quality.OwnQueries
		}
		if newest := st.Quality.Newest(); !q.Empty && describes(newest, d, st.Name) {
			q.Current = newest
			q.Wrong = st.Quality.Wrong
			if q.WrongScale() && !st.Quality.Built() {
				q.OwnScale = q.Wrong
				q.Wrong = ""
			}
			q.Low = cmp.Or(low(newest, st.Quality.Baseline, q.Target), q.lowUnderFilters(st.Quality), q.lowAtLimits())
		}
		if q.Target != 0 || len(q.History) > 0 || q.OwnQueries != nil || q.Ignored != "" {
			list = append(list, q)
		}
	}
	slices.SortFunc(list, func(a, b IndexQuality) int { return cmp.Compare(a.Index, b.Index) })
	return list
}

// QualityOf finds that of an index in a list. It is empty if there is none.
func QualityOf(list []IndexQuality, index string) IndexQuality {
	if i := slices.IndexFunc(list, func(q IndexQuality) bool { return q.Index == index }); i >= 0 {
		return list[i]
	}
	return IndexQuality{}
}

// describes reports whether a sample is of the index that a table has now. Optimize and compaction keep the version from
// which the oldest segment was built, and only a new build has a later one.
func describes(s *job.Sample, d *lance.Dataset, index string) bool {
	if s == nil || d.Version < s.Version || d.Version == s.Version && s.Transaction != "" && d.Transaction != s.Transaction {
		return false // the table was created again
	}
	return slices.ContainsFunc(d.Indexes, func(x lance.Index) bool {
		return x.Name == index && x.DatasetVersion < s.Version && !otherKind(s, x)
	})
}

// isEmpty reports whether an index covers no rows, as after an overwrite. Where the manifest does not tell, the status may.
func isEmpty(st job.IndexStatus, d *lance.Dataset) bool {
	if empty, known := health.CoversNothing(d, st.Name); known {
		return empty
	}
	return st.CoversNothing()
}

func otherKind(s *job.Sample, x lance.Index) bool {
	return s.OtherKind(string(x.Type), string(x.Metric))
}

// low says how a recall is too low, or nothing. The error of a measurement is never enough for that.
func low(s, baseline *job.Sample, target float64) string {
	switch {
	case s.Recall == nil:
	case *s.Recall+s.RecallError < target:
		return fmt.Sprintf("recall %s, and its target is %g", job.FormatRecall(*s.Recall), target)
	case target == 0 && fallen(s, baseline):
		return fmt.Sprintf("recall %s, down from %s", job.FormatRecall(*s.Recall), job.FormatRecall(*baseline.Recall))
	}
	return ""
}

// lowUnderFilters is low for the filter columns that somebody has named, and for any filter if the index was chosen to hold under
// those. An application's optimize can split its partitions. Of other indexes, such filters are only shown.
func (q IndexQuality) lowUnderFilters(built job.Quality) string {
	s := q.Current
	if s.FilteredRecall == nil || *s.FilteredRecall+s.FilteredRecallError >= q.Target {
		return ""
	}
	missed := fmt.Sprintf("filtered recall %s, and its target is %g, also under ", job.FormatRecall(*s.FilteredRecall), q.Target)
	switch {
	case len(q.Filters) > 0 && s.MeasuredUnder(q.Filters):
		return missed + indextype.FilterWords(q.Filters)
	case len(q.Filters) == 0 && built.Goal.Choose && built.IsUnsplit() && !built.Unfiltered.IsKnown():
		return missed + "filters"
	}
	return ""
}

// lowAtLimits is low for the limits of the application's queries.
func (q IndexQuality) lowAtLimits() string {
	worst := q.Current.WorstLimit
	if worst == nil || !slices.Contains(q.Limits, worst.Limit) || !worst.Misses(q.Target) {
		return ""
	}
	if worst.Filtered && (len(q.Filters) == 0 || !q.Current.MeasuredUnder(q.Filters)) {
		return ""
	}
	return fmt.Sprintf("%s of %s, and its target is %g", worst.Label(), job.FormatRecall(worst.Recall), q.Target)
}

func fallen(s, baseline *job.Sample) bool {
	return baseline != nil && baseline.Recall != nil && baseline.Compares(s) &&
		*baseline.Recall-*s.Recall > clearFall+math.Hypot(s.RecallError, baseline.RecallError)
}

// scaleWarnings names the application's own indexes whose distances have another scale.
func (p *planner) scaleWarnings() (list reason.Notices) {
	for _, q := range p.qualities {
		if q.OwnScale != "" {
			why := reason.OwnScale.Withf("the application's own index %s gives right rows, but %s; maintenance did not cause this", q.Index, q.OwnScale)
			list = append(list, why.As(reason.Warning))
		}
	}
	return list
}

// qualityProblems ranks an index with wrong rows beside a damaged one, and one with low recall beside one that covers nothing.
func (p *planner) qualityProblems() (list []health.Problem) {
	for _, q := range p.qualities {
		problem := health.Problem{Reason: q.Why().Then(remedy.Step{}), Column: p.index(q.Index).Column, Index: q.Index, Degree: 1 / health.UncoveredShare}
		if q.Wrong != "" {
			problem.Degree = math.Inf(1)
		} else if q.Poor() != "" {
			problem.Cure = health.Retarget
		}
		if problem.Code != "" {
			list = append(list, problem)
		}
	}
	return list
}
