package text

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Measurements are those of a job that has ended.
func Measurements(j api.Job) []job.Measurement {
	if j.Result == nil {
		return nil
	}
	return j.Result.Measurements
}

// IndexType is the type of a job's index, or nothing while it is not known what the worker chooses.
func IndexType(j api.Job) indextype.Type {
	switch measured := Measurements(j); {
	case !j.Spec.Goal.Choose:
		return j.Spec.IndexType
	case len(measured) > 0:
		return indextype.Type(measured[0].Type)
	case guessWasBuilt(j):
		return j.Spec.IndexType
	}
	return ""
}

// guessWasBuilt reports whether the job was done by a backend that does not choose.
func guessWasBuilt(j api.Job) bool {
	return j.State == job.StateCommitted && j.Result != nil && j.Result.Outcome == ""
}

// chosen says what is built where the worker chooses.
func chosen(j api.Job) string {
	text := "the worker chooses the type for " + j.Spec.Column
	if kind := IndexType(j); kind != "" {
		text = fmt.Sprintf("the worker chose %s for %s", kind, j.Spec.Column)
	}
	if metric := j.Spec.Properties()["metric"]; metric != "" {
		text += ", metric=" + metric
	}
	return text
}

// Line is a named value.
type Line struct {
	Name, Value string
	Notice      reason.Notice // if the value is its line
}

type lines []Line

func (l *lines) add(when bool, name, format string, args ...any) {
	if when {
		*l = append(*l, Line{Name: name, Value: fmt.Sprintf(format, args...)})
	}
}

func (l *lines) addNotice(name string, n reason.Notice) {
	*l = append(*l, Line{Name: name, Value: n.Line(), Notice: n})
}

// Measured says what queries of an index have shown, but for the table of query options.
func Measured(m job.Measurement, j api.Job) []Line {
	var l lines
	l.add(m.Type != "", "type", "%s", strings.Join(append([]string{m.Type}, m.Set...), " "))
	l.add(m.Wrong != "" && m.DistanceScale == 0, "wrong", "%s", m.Wrong)
	l.add(m.DistanceScale != 0, "wrong", "%s; its rows are right. A rebuild corrects that, which changes the application's scores", m.Wrong)
	if m.Recall != nil {
		l.add(true, "recall@10", "%s, by %s", withError(*m.Recall, m.RecallError), queries(m.Queries))
	} else {
		l.add(m.Wrong == "" && m.Queries > 0, "rows", "the same as a scan's, in %s", queries(m.Queries))
	}
	l.addFilters(m)
	for _, t := range m.Limits {
		under := ""
		if t.Filtered {
			under = " under the worst filter"
		}
		l.add(true, fmt.Sprintf("recall@%d", t.Limit), "%s%s", withError(t.Recall, t.RecallError), under)
	}
	if m.RecallAt100 != nil && !slices.ContainsFunc(m.Limits, func(t job.LimitTrial) bool { return t.Limit == indextype.MaxLimit }) {
		l.add(true, "recall@100", "%s", job.FormatRecall(*m.RecallAt100))
	}
	l.addDistances(m)
	l.add(m.QueryMillis > 0, "query time", "%s", queryTime(m))
	l.add(m.ColdBytes > 0, "cold query", "reads %s, as the first one after the table is opened", Bytes(m.ColdBytes))
	l.add(m.Bytes > 0, "size", "%s for %s", Bytes(m.Bytes), safetext.Counted(m.Rows, "row"))
	l.add(m.BuildSeconds > 0, "build time", "%.1f s, and %.1f s to verify", m.BuildSeconds, m.VerifySeconds)
	for _, pair := range m.Set {
		metric, is := strings.CutPrefix(pair, "metric=")
		l.add(is, "metric", "%s; %s", metric, MetricEffect(j.Spec.OldestReader))
	}
	l.add(j.Spec.MetricSource == indextype.MetricUnknown, "note", "%s; to find it out, see: lancemaster learn --help", MayGoUnused)
	for _, n := range m.Notices() {
		l.addNotice(string(n.Severity), n)
	}
	l.addAdvice(m, j)
	return l
}

// Metric is that of a job's index, or nothing if it has none or neither the worker nor the request has named it.
func Metric(j api.Job) string {
	var measured string
	if all := Measurements(j); len(all) > 0 {
		measured = indextype.PairsToProperties(all[0].Set)["metric"]
	}
	return cmp.Or(measured, j.Spec.Properties()["metric"])
}

// MetricEffect says what an index's metric means for the queries of a table's oldest reader.
func MetricEffect(reader readers.LanceVersion) string {
	return "queries that name no metric adopt it, and those that name another " + reader.OtherMetricEffect()
}

// Caveats are the lines of Measured that an application must know of, but for the warnings.
func Caveats(j api.Job) []Line {
	var l lines
	for _, m := range Measurements(j) {
		if m.FilteredRecall != nil {
			l.add(true, "filtered", "%s", filteredRecall(m))
		}
		if m.RecallAt100 != nil && *m.RecallAt100 < aim(m, j) {
			l.add(true, "recall@100", "%s is the recall of a query with limit 100", job.FormatRecall(*m.RecallAt100))
		}
		if j.Spec.Mutation.Builds() && j.State == job.StateCommitted {
			l.addDistances(m)
		}
		l.addAdvice(m, j)
	}
	return l
}

func (l *lines) addFilters(m job.Measurement) {
	if m.FilteredRecall != nil {
		l.add(true, "filtered", "%s", filteredRecall(m))
	}
	for _, f := range m.Filters {
		text := withError(f.Recall, f.RecallError) + " for " + f.Filter
		if f.InfiniteDistances {
			text += "; some hits have an infinite _distance"
		}
		l.add(true, "filter", "%s", text)
	}
}

func filteredRecall(m job.Measurement) string {
	return withError(*m.FilteredRecall, m.FilteredRecallError) + " is the recall@10 under the worst filter that was tested"
}

func (l *lines) addDistances(m job.Measurement) {
	if m.DistanceError == nil || m.DistanceScale != 0 {
		return
	}
	l.add(*m.DistanceError == 0, "distances", "exact")
	l.add(*m.DistanceError > 0, "distances", "estimates, 95 %% of them within %s (%s %%) of the exact ones; they can be negative, so give"+
		" distance_range no lower bound of 0; .refine_factor(1) gives exact distances for a threshold, and an index without --type and --max-size exact ranges",
		twoDigits(*m.DistanceError), twoDigits(100*m.DistanceRelativeError))
}

// twoDigits writes a number without an exponent, since distances have any scale.
func twoDigits(x float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(x, 'g', 2, 64), 64) // it reads what it wrote
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

func queryTime(m job.Measurement) string {
	text := Millis(m.QueryMillis)
	if m.ScanMillis > 0 {
		text += fmt.Sprintf(", and %s without the index", Millis(m.ScanMillis))
	}
	if m.FetchesRows {
		text += ", for 10 rows with all their columns"
	}
	return text
}

func (l *lines) addAdvice(m job.Measurement, j api.Job) {
	problem := cmp.Or(shortfall(m, j), filteredShortfall(m, j), limitShortfall(m, j))
	l.add(problem != "", "problem", "%s", problem)
	if o, found := optionsFor(m, aim(m, j)); found {
		l.add(true, "use", "table.%s for a recall of %s", Search(o), job.FormatRecall(o.Recall))
	}
	if o := m.FilterOptions; o != nil {
		l.add(true, "use", "table.%s.where(filter) for a filtered recall of %s, in %s", Search(*o), job.FormatRecall(o.Recall), Millis(o.QueryMillis))
	}
}

// aim is the recall that an index is judged by.
func aim(m job.Measurement, j api.Job) float64 {
	return cmp.Or(j.Spec.Goal.Recall, j.Targets[m.Index], indextype.DefaultRecall)
}

// filteredShortfall is shortfall under the filter columns that a check was given.
func filteredShortfall(m job.Measurement, j api.Job) string {
	goal := j.Spec.Goal
	target := cmp.Or(j.Targets[m.Index], indextype.DefaultRecall)
	if !Checked(j) || len(goal.Filters) == 0 || m.FilteredRecall == nil || *m.FilteredRecall+m.FilteredRecallError >= target {
		return ""
	}
	if goal.InheritedFilters && j.Targets[m.Index] == 0 { // an index with filter columns has a target
		return ""
	}
	if goal.InheritedFilters {
		return fmt.Sprintf("filtered recall is below the index's target of %g", target)
	}
	command := hint.RebuildCommand(TableName(j.Target), m.Column, m.Index, 0).String()
	for _, column := range goal.Filters {
		command += " --filter " + safetext.Quoted(FormatColumns([]string{column}))
	}
	return fmt.Sprintf("filtered recall is below %g; for an index that holds it, run: %s", target, command)
}

// limitShortfall is shortfall at the limits of the application's queries.
func limitShortfall(m job.Measurement, j api.Job) string {
	worst := m.WorstLimit()
	if !Checked(j) || worst == nil || !worst.Misses(j.Targets[m.Index]) {
		return ""
	}
	return fmt.Sprintf("%s is below the index's target of %g", worst.Label(), j.Targets[m.Index])
}

// shortfall says that a check has found a low recall, or nothing. A build says so in its message or in a warning.
func shortfall(m job.Measurement, j api.Job) string {
	switch target := j.Targets[m.Index]; {
	case !Checked(j) || m.Recall == nil:
	case *m.Recall+m.RecallError < target:
		return fmt.Sprintf("recall is below the index's target of %g", target)
	case *m.Recall < target:
		return fmt.Sprintf("recall is below the index's target of %g, but within the error of the measurement", target)
	case target == 0 && *m.Recall < planner.PoorRecall:
		return "recall is low; for a better index, run: " + hint.RebuildCommand(TableName(j.Target), m.Column, m.Index, indextype.DefaultRecall).String()
	}
	return ""
}

func queries(n int32) string {
	if n == 1 {
		return "1 query"
	}
	return fmt.Sprintf("%d queries", n)
}

// optionsFor returns the fastest options that reach a target which a query without options misses.
func optionsFor(m job.Measurement, target float64) (job.QueryOptions, bool) {
	enough := slices.DeleteFunc(slices.Clone(m.Options), func(o job.QueryOptions) bool { return o.Recall < target })
	if m.Recall == nil || *m.Recall >= target || len(enough) == 0 {
		return job.QueryOptions{}, false
	}
	return slices.MinFunc(enough, func(a, b job.QueryOptions) int { return cmp.Compare(a.QueryMillis, b.QueryMillis) }), true
}

// Options are the rows of the table of query options. The first is the query without any, to compare with.
func Options(m job.Measurement) []job.QueryOptions {
	plain := func(o job.QueryOptions) bool { return o.Nprobes == 0 && o.RefineFactor == 0 && o.Ef == 0 }
	if m.Recall == nil || m.QueryMillis == 0 || len(m.Options) == 0 || slices.ContainsFunc(m.Options, plain) {
		return m.Options
	}
	return append([]job.QueryOptions{{Recall: *m.Recall, QueryMillis: m.QueryMillis}}, m.Options...)
}

// Search is a query with options, as LanceDB's Python client takes it.
func Search(o job.QueryOptions) string {
	text := "search(vector)"
	for _, option := range []struct {
		name  string
		value int32
	}{{"nprobes", o.Nprobes}, {"refine_factor", o.RefineFactor}, {"ef", o.Ef}} {
		if option.value > 0 {
			text += fmt.Sprintf(".%s(%d)", option.name, option.value)
		}
	}
	return text
}

// Millis is the time of a query.
func Millis(ms float64) string {
	if ms < 100 {
		return fmt.Sprintf("%.1f ms", ms)
	}
	return fmt.Sprintf("%.0f ms", ms)
}

// Rebuilds are the commands that rebuild the indexes that gave wrong rows or distances.
func Rebuilds(j api.Job) (commands []remedy.Command) {
	for _, m := range Measurements(j) {
		var recall float64
		if m.DistanceScale != 0 { // see planner.ScaleAdvice
			recall = cmp.Or(j.Targets[m.Index], indextype.DefaultRecall)
		}
		if m.Wrong != "" {
			commands = append(commands, hint.RebuildCommand(TableName(j.Target), cmp.Or(m.Column, "COLUMN"), m.Index, recall))
		}
	}
	return commands
}

// WrongIndexes names the indexes that gave wrong rows or distances.
func WrongIndexes(j api.Job) (names []string) {
	for _, m := range Measurements(j) {
		if m.Wrong != "" {
			names = append(names, m.Index)
		}
	}
	return names
}

// Fault says in a few words what is wrong with the indexes of a check.
func Fault(j api.Job) string {
	if slices.ContainsFunc(Measurements(j), func(m job.Measurement) bool { return m.Wrong != "" && m.DistanceScale == 0 }) {
		return WrongRows
	}
	return "wrong distances"
}

// WrongRows is the Fault of an index that must be rebuilt.
const WrongRows = "wrong rows"
