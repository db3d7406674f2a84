package admission

import (
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// takeMetric gives a person's first index on a column the metric that its queries are known to send, unless the request names
// one. It notes the evidence for the metric of any build.
func (s *Service) takeMetric(p *plan, d *lance.Dataset, column lance.Column) error {
	if p.sub.Actor == job.ActorSystem {
		return nil
	}
	stored, err := s.state.TableRecord(p.target.TableKey())
	if err != nil {
		return err
	}
	evidence := planner.MetricEvidence{Manifest: d, Rule: s.ruleOf(p), Status: stored.PlannerStatus()}
	choice := evidence.Choose(rule.Index{Column: column.Path})
	named := slices.ContainsFunc(slices.Collect(maps.Keys(p.sub.Properties)), func(name string) bool { return strings.EqualFold(name, indextype.Metric) })
	exists := slices.ContainsFunc(d.Indexes, func(x lance.Index) bool { return slices.Contains(x.FieldIDs, column.ID) })
	switch observed := evidence.Rule.UseOf(column.Path).Metrics; {
	case choice.Source == "":
	case named:
		p.sub.MetricSource = indextype.MetricOfRequest
	case exists:
		p.sub.MetricSource = evidence.Present(column, "").Source
	case len(observed) > 1:
		return invalid("name the one to build for with --metric", "the queries on %s were observed to send %s", column.Path, strings.Join(observed, " and "))
	case choice.Source.IsSent(choice.Metric):
		properties := map[string]string{indextype.Metric: choice.Metric}
		maps.Copy(properties, p.sub.Properties)
		p.sub.Properties = properties
		p.sub.MetricSource = choice.Source
		chosen := reason.MetricChosen.Withf("the index gets the metric %s, %s", choice.Metric, choice.Source.Words())
		p.notices = append(p.notices, chosen.As(reason.Warning))
	case choice.Metric == string(lance.L2):
		p.sub.MetricSource = choice.Source
	default:
		p.sub.MetricSource = indextype.MetricUnknown
	}
	return nil
}

// noteMetric keeps the evidence for the metric, and warns if the job changes that of queries that name none.
func (p *plan) noteMetric(d *lance.Dataset) {
	if p.spec.Mutation == mutation.Drop {
		p.notices = append(p.notices, planner.DropChangesMetric(d, p.target.IndexName)...)
	} else if p.spec.IndexType.IsVector() {
		metric := planner.MetricChoice{Metric: p.spec.Properties()[indextype.Metric], Source: p.sub.MetricSource}
		p.notices = append(p.notices, planner.BuildChangesMetric(d, p.target.IndexName, p.spec.Column, metric)...)
	}
	if !p.onlyOthers {
		p.spec.MetricSource = p.sub.MetricSource
	}
}
