package planner

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// What a rule leaves open follows from the table's application, if that is recognized.

// SentMetric returns the metric that the application's queries on a column name, or nothing.
func SentMetric(app application.Application, d *lance.Dataset, path string) string {
	column, err := d.Column(path)
	if err != nil || !choosesMetric(column) {
		return ""
	}
	return app.SentMetric(column.Path)
}

// choosesMetric reports whether queries on a column have several metrics to choose from. Bits and multivectors have one.
func choosesMetric(column lance.Column) bool {
	return column.Type().Kind == lance.VectorKind && unindexedMetric(column) == string(lance.L2)
}

// withSentMetric gives an index of the rule the metric that the application sends. One that somebody else has defined stays as it is.
func (p *planner) withSentMetric(x rule.Index) rule.Index {
	metric := SentMetric(p.app, p.Manifest, x.Column)
	if metric == "" || sets(x.Set, indextype.Metric) {
		return x
	}
	if m, found := seek(x, p.Manifest, map[string]bool{}); found && !p.builtByRule(m.index.Name) {
		return x
	}
	x.Set = append(slices.Clip(x.Set), indextype.Metric+"="+metric)
	return x
}

// builtByRule reports whether a worker has chosen an index, and no person has set its goal.
func (p *planner) builtByRule(index string) bool {
	q := p.index(index).Quality
	return q.Built() && q.Goal.Choose && !q.Goal.Binding()
}

// appFilters returns the columns by which the application prefilters its queries, if the worker chooses their index.
func appFilters(d *lance.Dataset, x rule.Index, remembered indextype.Goal) []string {
	column, err := d.Column(x.Column)
	if app := d.Application(); err == nil && app.Searches(column.Path) && leftToWorker(x, remembered) {
		return app.Filters
	}
	return nil
}

// guessesMetric reports whether an index for the default metric could give the application distances that it has not asked for.
func (p *planner) guessesMetric(x rule.Index) bool {
	column, err := p.Manifest.Column(x.Column)
	return err == nil && choosesMetric(column) && p.reader.IgnoresMetric() && !sets(x.Set, indextype.Metric) && !p.app.Searches(column.Path)
}

// metricChoice asks a person what the application sends.
func (p *planner) metricChoice() string {
	return fmt.Sprintf("%s answers a query from the index whatever metric it names, and returns the index's distances;"+
		" give the rule --metric cosine if your queries send that, or --metric l2 if they name none", p.reader)
}

// metricWarnings names our indexes that are, or may be, for another metric than the application sends, and that stay.
func (p *planner) metricWarnings() (list []string) {
	for _, x := range p.report.Indexes {
		st := p.index(x.Name)
		has := indextype.PairsToProperties(st.Set)[indextype.Metric]
		if has == "" || p.differs(x.Name) {
			continue
		}
		asked := askedFor(p.Rule, st.Column, x.Name)
		named := ""
		if asked.Column == "" {
			named = ", with --index " + safetext.Quoted(st.Column)
		}
		asked.Column = st.Column
		if sent := SentMetric(p.app, p.Manifest, st.Column); sent != "" && sent != has {
			list = append(list, fmt.Sprintf("index %s is for the metric %s, but the queries of %s send %s and %s; give the rule --metric %[4]s%[6]s",
				x.Name, has, p.app.Name, sent, p.reader.OtherMetricEffect(), named))
		} else if has == string(lance.L2) && st.Quality.Built() && p.guessesMetric(asked) {
			list = append(list, fmt.Sprintf("index %s is for the metric l2: %s%s", x.Name, p.metricChoice(), named))
		}
	}
	return list
}
