package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// What the application was seen to get from its indexes.

// quicklyScanned are the rows below which an index is hardly faster than a scan.
const quicklyScanned = 10_000

// bypassedIndexes returns a problem for each index beside which searches still scan.
func (p *planner) bypassedIndexes() (list []health.Problem) {
	for _, x := range p.report.Indexes {
		if scans, found := p.bypassing(x); found {
			why := p.whyBypassed(p.index(x.Name), scans)
			list = append(list, health.Problem{Reason: why, Cure: health.Application, Searches: scans, Degree: math.MaxFloat64}) // after wrong rows
		}
	}
	return list
}

func (p *planner) bypassing(x health.IndexHealth) (_ usage.Searches, found bool) {
	st := p.index(x.Name)
	since := st.TrainedAt
	if !p.builtByJob(x.Name) && !x.At.IsZero() { // that is only when it was first seen
		since = min(since, times.MillisOf(x.At))
	}
	empty, _ := health.CoversNothing(p.Manifest, x.Name)
	scans, found := st.Bypassing(p.Usage, since, times.MillisOf(p.Now))
	harmless := p.report.Rows < quicklyScanned && scans.Metric == metricIn(st.Set)
	return scans, found && !empty && !harmless && !p.differs(x.Name)
}

// whyBypassed ends with the searches that scan. Reports add when those were last seen, since the journal learns that late.
func (p *planner) whyBypassed(st job.IndexStatus, scans usage.Searches) reason.Reason {
	has := metricIn(st.Set)
	if scans.Metric == has {
		why := reason.SearchesScan.Withf("most likely the application opened the table before %s was built, so searches of %s still scan it", st.Name, st.Column)
		return why.Then(remedy.Do("restart your application, or have it call checkout_latest()"))
	}
	why := reason.SearchesScan.Withf("%s is for %s%s, so the table is scanned by searches of %s with %s",
		st.Name, has, LastSeen(p.searches(st.Column, has).LastAt), st.Column, scans.Metric)
	action := "switch this table with"
	if scans.Metric == l2 {
		action = "if those searches set no metric, restart your application, and they will use " + has + "; otherwise " + action
	}
	return why.Then(remedy.Run(action, p.metricCommand(st.Column, scans.Metric)))
}

// LastSeen says in parentheses when some searches were, or nothing for 0.
func LastSeen(at times.Millis) string {
	if at == 0 {
		return ""
	}
	return at.Time().UTC().Format(" (last seen 2006-01-02 15:04 MST)")
}

func (t *table) searches(column, metric string) usage.Searches {
	return t.Usage.Value().SearchesOf(column, metric)
}

// observedMetrics says which the queries on a column send, and when each was last seen.
func (t *table) observedMetrics(column string) string {
	metrics := slices.Clone(t.Rule.UseOf(column).Metrics)
	for i, metric := range metrics {
		metrics[i] += LastSeen(t.searches(column, metric).LastAt)
	}
	return fmt.Sprintf("the queries on %s use %s", column, strings.Join(metrics, " and "))
}

// metricCommand changes the metric of this table alone, since others under its rule may be searched with another.
func (t *table) metricCommand(column, metric string) remedy.Command {
	return hint.MetricCommand(rule.OnlyTable(t.Table), t.Rule.Indexes, column, metric)
}

// sameMetric is the step for a column with several metrics. It takes the one that was seen last.
func (t *table) sameMetric(column string) remedy.Step {
	seenAt := func(metric string) times.Millis {
		if !slices.Contains(rule.UseIn(t.Usage.Value().Learned, column).Metrics, metric) { // a preview of learn has just seen it
			return times.MillisOf(t.Now)
		}
		return t.searches(column, metric).LastAt
	}
	last := slices.MaxFunc(t.Rule.UseOf(column).Metrics, func(a, b string) int { return cmp.Compare(seenAt(a), seenAt(b)) })
	return remedy.Run("once all searches use "+last+", switch this table with", t.metricCommand(column, last))
}

// contradicted says that a rule's metric is not what the queries were seen to send, or nothing.
func (p *planner) contradicted(column string, choice MetricChoice) reason.Reason {
	chosen := p.searches(column, choice.Metric)
	goesOn := func(metric string) bool {
		return metric != choice.Metric && !chosen.Replace(p.searches(column, metric))
	}
	if choice.Source != indextype.MetricOfRule || !slices.ContainsFunc(p.Rule.UseOf(column).Metrics, goesOn) {
		return reason.Reason{}
	}
	why := reason.MetricMismatch.Withf("the index will be built for %s, but %s; searches with another metric will scan the table, or get other distances",
		choice.Metric, p.observedMetrics(column))
	return why.Then(remedy.Do("give --metric only to the tables that need it"))
}

// replacedIndexes returns a problem for each index that the application has built in the place of ours, and that finds too little.
// Its last measurement still counts when it has been replaced once more.
func (p *planner) replacedIndexes(tasks []Task) (list []health.Problem) {
	for _, q := range p.qualities {
		quality := p.index(q.Index).Quality
		last := quality.Newest()
		if last == nil || last.Built || last.Recall == nil || *last.Recall+last.RecallError >= min(q.Target, PoorRecall) {
			continue
		}
		theirs := slices.Contains(p.managed, q.Index) || !quality.Built() && len(quality.Builds(0)) > 0
		mended := slices.ContainsFunc(tasks, func(c Task) bool { return c.Index == q.Index && c.Mutation.Builds() && !c.State.Stopped() })
		if theirs && !mended {
			why := reason.RecallLow.Withf("the application replaces index %s with its own, which had recall %s", q.Index, job.FormatRecall(*last.Recall))
			step := remedy.Run("have it call create_index only if the index is missing; then rebuild once with",
				hint.RebuildCommand(p.Table, p.index(q.Index).Column, q.Index, q.Target))
			list = append(list, health.Problem{Reason: why.Then(step), Cure: health.Application, Degree: math.Inf(1)})
		}
	}
	return list
}
