package planner

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const l2 = string(lance.L2)

// MetricChoice is the metric that a vector index is to have, and the evidence for it. The zero value is that of a column
// whose queries have no choice.
type MetricChoice struct {
	Metric string // empty where an old index does not tell its own, and where no index is harmless
	Source indextype.MetricSource
}

// MetricEvidence is all from which the metric of a table's vector indexes follows.
type MetricEvidence struct {
	Manifest *lance.Dataset
	Rule     *rule.Rule         // may be nil
	Status   *job.PlannerStatus // may be nil
	Reader   readers.LanceVersion
}

// Choose returns the metric for an index that a rule or a person asks for. The order of evidence is: what they name, the
// observed queries, an index that somebody else has defined, and the recognized application.
func (e MetricEvidence) Choose(x rule.Index) MetricChoice {
	column, err := e.Manifest.Column(x.Column)
	if err != nil {
		return MetricChoice{}
	}
	named := x.Properties()[indextype.Metric]
	observed := e.Rule.UseOf(column.Path).Metrics
	// A scan of multivectors takes any metric, but their index is always for cosine.
	if column.Items != "" && named == "" && slices.ContainsFunc(observed, func(metric string) bool { return metric != string(lance.Cosine) }) {
		return MetricChoice{Source: indextype.MetricOfQueries}
	}
	if !choosesMetric(column) {
		return MetricChoice{}
	}
	if named != "" {
		return MetricChoice{strings.ToLower(named), indextype.MetricOfRule}
	}
	present := e.Present(column, x.Name)
	if len(observed) > 0 {
		exists := slices.ContainsFunc(e.Manifest.Indexes, func(has lance.Index) bool { return isOn(has, column) })
		if !exists && present.Source != indextype.MetricOfRequest { // no query adopts the metric of an index that is gone
			present = MetricChoice{}
		}
		return e.byQueries(observed, present)
	}
	if present.Source != "" && present.Source != indextype.MetricUnknown {
		return present
	}
	switch sent := e.Manifest.Application().MetricOn(column.Path); {
	case sent == application.UnknownMetric:
	case sent != application.NoMetric:
		return MetricChoice{sent, indextype.MetricOfApplication}
	case cmp.Or(present.Metric, l2) == l2 && !e.Reader.IgnoresMetric(): // there a wrong l2 changes no score
		return MetricChoice{l2, indextype.MetricOfApplication}
	}
	return MetricChoice{cmp.Or(present.Metric, l2), indextype.MetricUnknown}
}

// byQueries weighs the observed metrics against the present index. A logged l2 may mean that the query names none, and such
// a query has adopted the metric of whatever index was built since.
func (e MetricEvidence) byQueries(observed []string, present MetricChoice) MetricChoice {
	if len(observed) > 1 {
		switch {
		case present.Source != "":
			return present
		case slices.Contains(observed, l2) && !e.Reader.IgnoresMetric(): // the others scan, as they do without it
			return MetricChoice{l2, indextype.MetricOfQueries}
		}
		return MetricChoice{Source: indextype.MetricOfQueries}
	}
	sent := MetricChoice{observed[0], indextype.MetricOfQueries}
	theirs := present.Source == indextype.MetricOfIndex
	switch {
	case present.Source == "", present.Metric == sent.Metric && !theirs:
		return sent
	case present.Metric == sent.Metric, present.Source == indextype.MetricOfRequest:
		return present
	case sent.Metric == l2 && !theirs: // they get back the scores that they had without our index
		return sent
	case present.Metric == l2 && (!theirs || !e.Reader.IgnoresMetric()): // any search that it serves would have logged l2
		return sent
	}
	return present
}

// Present returns the metric of a column's vector index, or of the one that it had before an overwrite. Without either it is
// the zero value. An empty name stands for any index.
func (e MetricEvidence) Present(column lance.Column, name string) MetricChoice {
	status := cmp.Or(e.Status, &job.PlannerStatus{})
	for _, x := range e.Manifest.Indexes {
		if isOn(x, column) && (name == "" || isNamed(x, name)) {
			st := *cmp.Or(status.Index(x.Name), &job.IndexStatus{})
			return withSource(cmp.Or(string(x.Metric), metricIn(e.Manifest.Definitions[x.Name].Set), metricIn(st.Set)), st.Quality)
		}
	}
	for _, st := range status.Indexes {
		if metric := metricIn(st.Set); metric != "" && strings.EqualFold(st.Column, lance.PlainPath(column.Path)) {
			return withSource(metric, st.Quality)
		}
	}
	return MetricChoice{}
}

// withSource adds on what evidence an index has got its metric.
func withSource(metric string, q job.Quality) MetricChoice {
	switch {
	case q.Newest() == nil || q.Newest().Metric != metric: // no build of ours has given it this one
	case q.MetricSource != "":
		return MetricChoice{metric, q.MetricSource}
	case q.Built() && q.Goal.Choose && !q.Goal.Binding() && q.History[0].Built: // releases up to 0.5.0 kept no source
		return MetricChoice{metric, indextype.MetricUnknown}
	}
	return MetricChoice{metric, indextype.MetricOfIndex}
}

func metricIn(set []string) string { return indextype.PairsToProperties(set)[indextype.Metric] }

// choosesMetric reports whether queries on a column have several metrics to choose from. Bits and multivectors have one.
func choosesMetric(column lance.Column) bool {
	return column.Type().Kind == lance.VectorKind && unindexedMetric(column) == l2
}
