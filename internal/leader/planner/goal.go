package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// forColumn leaves out what only a vector index takes, unless the column holds vectors: keep puts that on all indexes.
// It also leaves out the filter columns that the table lacks.
func forColumn(x rule.Index, d *lance.Dataset) rule.Index {
	if !hasVectors(d, x.Column) {
		x.Recall = 0
		x = x.WithBound(indextype.SizeBound{})
		x.Set = slices.DeleteFunc(slices.Clone(x.Set), isMetric)
		x.Filters = nil
	}
	x.Filters, _ = usableFilters(d, x.Filters)
	return x
}

func hasVectors(d *lance.Dataset, path string) bool {
	column, err := d.Column(path)
	return err == nil && column.HasVectors()
}

func isMetric(pair string) bool { return sets([]string{pair}, "metric") }

// leftToWorker reports whether the worker chooses the definition of an index that has been there: the rule names none,
// and either has a goal, or the worker chose the last one.
func leftToWorker(x rule.Index, remembered indextype.Goal) bool {
	return indextype.LeavesChoice(string(x.Type), x.Properties()) && (x.Recall != 0 || !x.Bound().IsZero() || len(x.Filters) > 0 || remembered.Choose)
}

// targetOf returns the recall to keep, or 0: that of the rule, else a person's, else the default if the worker chooses or there are
// filter columns.
func targetOf(x rule.Index, remembered indextype.Goal) float64 {
	if leftToWorker(x, remembered) || len(x.Filters)+len(remembered.Filters) > 0 {
		return cmp.Or(x.Recall, remembered.Recall, indextype.DefaultRecall)
	}
	return cmp.Or(x.Recall, remembered.Recall)
}

// escapes reports whether a rebuild turns an index that cannot be optimized into one that can: the worker chooses no such type.
func (p *planner) escapes(x rule.Index) bool {
	has, _ := p.health(x.Name)
	return (p.unoptimizable(has) || p.needsOtherType(has)) && p.measures() && p.quality(x.Name).Target != 0 && indextype.LeavesChoice(string(x.Type), x.Properties())
}

// Retarget says how a person gets an index whose type the worker chooses. A rule that names the type would undo a command.
func Retarget(table string, r *rule.Rule, column, index string) remedy.Step {
	return retargetTo(indextype.DefaultRecall, table, r, column, index)
}

func retargetTo(recall float64, table string, r *rule.Rule, column, index string) remedy.Step {
	if r != nil && slices.ContainsFunc(r.Indexes, func(x rule.Index) bool {
		return isAbout(x, column, index) && !indextype.LeavesChoice(string(x.Type), x.Properties())
	}) {
		return remedy.Do(fmt.Sprintf("take its type and parameters out of the rule for %s, and give it --recall %g", r.Tables, recall))
	}
	return remedy.Run("run", hint.RebuildCommand(table, column, index, recall))
}

// Target returns the recall that an index is to keep, or 0, as far as can be told without the table. The rule may be nil.
func Target(r *rule.Rule, st job.IndexStatus) float64 {
	x := askedFor(r, st.Column, st.Name)
	if use := r.UseOf(st.Column); use.Column != "" && indextype.Type(st.Type).IsVector() {
		x = forSearches(x, use, &job.PlannerStatus{Indexes: []job.IndexStatus{st}})
	}
	return targetOf(x, st.Quality.Goal)
}

// askedFor returns what a rule says of an index, which may be nothing. The rule may be nil.
func askedFor(r *rule.Rule, column, index string) rule.Index {
	for _, x := range cmp.Or(r, &rule.Rule{}).Indexes {
		if isAbout(x, column, index) {
			return x
		}
	}
	return rule.Index{}
}

func isAbout(x rule.Index, column, index string) bool {
	return strings.EqualFold(x.Column, column) && (x.Name == "" || indextype.NormalizeName(x.Name) == indextype.NormalizeName(index))
}

// aimed returns the request that rebuilds an index. With a target and no type, it lets the worker choose again.
func (p *planner) aimed(x rule.Index) rule.Index {
	st := p.index(x.Name)
	if !p.measures() || !hasVectors(p.Manifest, x.Column) {
		return x
	}
	goal := st.Quality.Goal
	if goal.Binding() && !leftToWorker(x, goal) && !p.escapes(x) {
		x.Type = cmp.Or(x.Type, indextype.Type(st.Type))
	}
	x = x.WithBound(cmp.Or(x.Bound(), goal.Bound()))
	if x.Bound().IsZero() && leftToWorker(x, goal) && p.staysCompressed(x, st) {
		x = x.WithBound(indextype.BelowColumn())
	}
	x.Recall = targetOf(x, goal)
	x.Filters = filtersOf(p.Manifest, x.Filters, goal.Filters)
	if len(x.Filters) == 0 {
		x.Filters = filtersOf(p.Manifest, appFilters(p.Manifest, x, goal))
	}
	return x
}

// staysCompressed reports whether an index is compressed, and its owner has not asked for another. A higher target does, and
// one that cannot take new rows needs whichever type can.
func (p *planner) staysCompressed(x rule.Index, st job.IndexStatus) bool {
	has, _ := p.health(x.Name)
	isRaised := askedFor(p.Rule, st.Column, st.Name).Recall > st.Quality.BuiltFor
	return p.typeOf(has).Estimates() && !isRaised && !p.escapes(x)
}
