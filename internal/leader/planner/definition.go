package planner

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// remembered returns the index that has answered to a rule's and is gone, as after an overwrite.
func (t *table) remembered(x rule.Index, earlier []rule.Index) (was job.IndexStatus, found bool) {
	for _, st := range t.status.Indexes {
		_, there := t.health(st.Name)
		taken := slices.ContainsFunc(earlier, func(w rule.Index) bool { return w.Name == st.Name }) ||
			slices.ContainsFunc(t.Rule.Indexes, func(o rule.Index) bool { return o.Name == st.Name })
		if there || !strings.EqualFold(st.Column, strings.ReplaceAll(x.Column, "`", "")) {
			continue
		}
		if indextype.NormalizeName(st.Name) == indextype.NormalizeName(x.IndexName()) {
			return st, true
		}
		if x.Name == "" && !found && !taken && (x.Type == "" || st.Type == "" || st.Type == string(x.Type)) {
			was, found = st, true
		}
	}
	return was, found
}

// tuning are the parameters that change only the size and speed of an index. The others change what a search finds.
var tuning = []string{"num_bits", "num_sub_vectors", "m", "ef_construction"}

// restore gives a missing index the definition and the goal that it had, where the rule says nothing else. What the worker
// chose, it chooses again. An index that would answer differently is not built.
func (t *table) restore(m *missing, was job.IndexStatus, choose func(rule.Index) (indextype.Type, *refuse.Refusal)) {
	x, goal := &m.index, was.Quality.Goal
	chosen := leftToWorker(*x, goal)
	if _, refusal := choose(rule.Index{Type: indextype.Type(was.Type)}); x.Type == "" && !chosen && refusal == nil { // else the column has changed
		x.Type = indextype.Type(was.Type)
	}
	kind, refusal := choose(*x)
	if refusal != nil {
		return
	}
	if kind.Takes("metric") {
		x.Recall = cmp.Or(x.Recall, goal.Recall)
		*x = x.WithBound(cmp.Or(x.Bound(), goal.Bound()))
		x.Filters = filtersOf(t.Manifest, x.Filters, goal.Filters)
	}
	for _, pair := range was.Set {
		name, _, _ := strings.Cut(pair, "=")
		optional := slices.Contains(tuning, name)
		if sets(x.Set, name) || !kind.Takes(name) || optional && string(kind) != was.Type || chosen && !isMetric(pair) {
			continue
		}
		with := *x
		with.Set = append(slices.Clip(x.Set), pair)
		if _, refusal := choose(with); refusal == nil {
			*x = with
		} else if !optional {
			why := reason.IndexIrreproducible.With("the former index had " + pair + ", which only Lance itself can build")
			m.escalate(why.Then(remedy.Do("build it with Lance, or set another value in the rule")))
		}
	}
	if kind.Takes("metric") && !sets(x.Set, "metric") && was.Set == nil && (was.Type == "" || indextype.Type(was.Type).Takes("metric")) {
		step := remedy.Run("set one in the rule, or run", hint.CreateCommand(t.Table, x.Column, x.Name).With("--metric", "METRIC"))
		m.escalate(reason.MetricUnknown.With("the metric of the former index is not known").Then(step))
	}
}

// sets reports whether one of the pairs gives a parameter.
func sets(pairs []string, name string) bool {
	return slices.ContainsFunc(pairs, func(pair string) bool { return strings.HasPrefix(strings.ToLower(pair), name+"=") })
}
