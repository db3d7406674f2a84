package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// What a rule leaves open follows from what is known of the table's application.

// appFilters returns the columns by which the application prefilters its queries, if the worker chooses their index.
func appFilters(d *lance.Dataset, x rule.Index, remembered indextype.Goal) []string {
	column, err := d.Column(x.Column)
	if app := d.Application(); err == nil && app.Searches(column.Path) && leftToWorker(x, remembered) {
		return app.Filters
	}
	return nil
}

// needsExact reports whether the queries on a column are known to need an uncompressed index.
func (p *planner) needsExact(column string) bool {
	return p.Rule.UseOf(column).ExactDistances || p.app.NeedsExactHits(column)
}

// metricOf returns the metric for one of the table's indexes, or for one that it is to get.
func (t *table) metricOf(column, index string) MetricChoice {
	x := askedFor(t.Rule, column, index)
	x.Column = column
	if _, there := t.health(index); there {
		x.Name = index
	}
	return MetricEvidence{Manifest: t.Manifest, Rule: t.Rule, Status: t.status, Reader: t.reader}.Choose(x)
}

// withMetric gives an index of the rule the metric that the queries are known to send. Any other is inherited, or the default.
func (t *table) withMetric(x rule.Index) rule.Index {
	choice := t.metricOf(x.Column, x.IndexName())
	sent := choice.Source == indextype.MetricOfQueries || choice.Source == indextype.MetricOfApplication
	if !sent || choice.Metric == "" || sets(x.Set, indextype.Metric) {
		return x
	}
	if m, found := seek(x, t.Manifest, map[string]bool{}); found { // a search would not use a second index on the column
		x.Name = m.index.Name
	}
	x.Set = append(slices.Clip(x.Set), indextype.Metric+"="+choice.Metric)
	return x
}

// changesScores says why a new index could give the application distances that it has not asked for, or nothing.
func (t *table) changesScores(x rule.Index) reason.Reason {
	switch choice := t.metricOf(x.Column, x.Name); {
	case choice.Source == indextype.MetricOfQueries && choice.Metric == "" && len(t.Rule.UseOf(x.Column).Metrics) == 1:
		why := reason.MetricUnknown.With(t.observedMetrics(x.Column) + ", and an index of multivectors would give them cosine")
		return why.Then(remedy.Run("to accept that, run", t.metricCommand(x.Column, string(lance.Cosine))))
	case choice.Source == indextype.MetricOfQueries && choice.Metric == "":
		why := reason.MetricUnknown.With(t.observedMetrics(x.Column) + ", so any index would change the distances that some of them return")
		return why.Then(t.sameMetric(x.Column))
	case choice.Source == indextype.MetricUnknown && t.reader.IgnoresMetric() && !sets(x.Set, indextype.Metric):
		return reason.MetricUnknown.With(t.ignoresMetric()).Then(remedy.Do(findMetric))
	}
	return reason.Reason{}
}

const findMetric = "find the metric with lancemaster learn, or give the rule --metric cosine if your queries use cosine, or --metric l2 if they set no metric"

func (t *table) ignoresMetric() string {
	return t.reader.String() + " ignores the metric of a query once the column has an index, and returns distances in the index's metric"
}

// metricWarnings names the indexes that are, or may be, for another metric than the application sends, and that stay.
func (p *planner) metricWarnings() (list reason.Notices) {
	for _, x := range p.report.Indexes {
		_, said := p.bypassing(x)
		if why := p.otherMetric(p.index(x.Name)); why.Code != "" && !said {
			list = append(list, why.As(reason.Warning))
		}
	}
	return list
}

func (p *planner) otherMetric(st job.IndexStatus) reason.Reason {
	has := metricIn(st.Set)
	if has == "" || p.differs(st.Name) {
		return reason.Reason{}
	}
	source := p.metricOf(st.Column, st.Name).Source
	sender, sent := p.sentMetrics(st.Column)
	isFor := fmt.Sprintf("index %s is for the metric %s", st.Name, has)
	switch {
	case len(sent) > 1 && source != indextype.MetricOfRule:
		return reason.MetricMismatch.Withf("%s, but %s, so some %s", isFor, p.observedMetrics(st.Column), p.reader.OtherMetricEffect()).
			Then(p.sameMetric(st.Column))
	case len(sent) == 1 && sent[0] != has && sent[0] != l2:
		why := reason.MetricMismatch.Withf("%s, but %s send %s and %s", isFor, sender, sent[0], p.reader.OtherMetricEffect())
		return why.Then(remedy.Run("switch this table with", p.metricCommand(st.Column, sent[0])))
	case has == l2 && source == indextype.MetricUnknown && p.reader.IgnoresMetric():
		return reason.MetricUnknown.With(isFor + ": " + p.ignoresMetric()).Then(remedy.Do(findMetric + p.indexFlag(st)))
	}
	return reason.Reason{}
}

// sentMetrics returns whose queries on a column are known to name which metrics.
func (t *table) sentMetrics(column string) (sender string, metrics []string) {
	if observed := t.Rule.UseOf(column).Metrics; len(observed) > 0 {
		return "the observed queries", observed
	}
	if sent := t.app.MetricOn(column); sent != application.NoMetric && sent != application.UnknownMetric {
		return "the queries of " + t.app.Name, []string{sent}
	}
	return "", nil
}

// indexFlag is what a rule needs beside --metric to reach an index, as the end of a sentence.
func (p *planner) indexFlag(st job.IndexStatus) string {
	if askedFor(p.Rule, st.Column, st.Name).Column != "" {
		return ""
	}
	return ", with --index " + safetext.Quoted(st.Column)
}

// guessedMetrics names the indexes to which release 0.5.0 may have given a metric that only some releases of the application
// send. They stay, since the application may have been tuned to their scores since.
func (p *planner) guessedMetrics() (list reason.Notices) {
	for _, x := range p.report.Indexes {
		st := p.index(x.Name)
		source := p.metricOf(st.Column, x.Name).Source
		settled := source == indextype.MetricOfRule || source == indextype.MetricOfQueries
		ours := st.Quality.Built() && cmp.Or(st.Quality.MetricSource, indextype.MetricUnknown) == indextype.MetricUnknown
		if ours && !settled && p.app.Searches(st.Column) && p.app.MaySend != "" && metricIn(st.Set) == p.app.MaySend {
			why := reason.MetricGuessed.Withf("index %s may be for %s only because the table has the columns of %s. Some releases of that"+
				" application set no metric, so the index changes their distances", x.Name, p.app.MaySend, p.app.Name)
			step := remedy.Do("give the rule --metric l2 if your release sets no metric, or --metric " + p.app.MaySend + " if it uses that one" + p.indexFlag(st))
			list = append(list, why.Then(step).As(reason.Warning))
		}
	}
	return list
}
