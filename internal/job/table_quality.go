package job

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Bounds of an index's quality. With MaxIndexStatuses of them, a table's status must fit a record, and once trimmed, a command.
const (
	MaxSamples    = 8
	maxSampleWord = 32
	maxSampleText = 256
)

// Quality is what an index was built for, and what its builds and checks have measured. It is replaced, never changed.
type Quality struct {
	// Goal has the bounds that a person has set, and whether the worker chose the definition. Those of a rule are not
	// kept, so that they end with it.
	Goal     indextype.Goal `cbor:"1,keyasint,omitzero"`
	BuiltFor float64        `cbor:"2,keyasint,omitzero"` // the recall that its build aimed at
	Set      string         `cbor:"3,keyasint,omitzero"` // the parameters that its build reported, with spaces between

	Baseline *Sample  `cbor:"4,keyasint,omitzero"` // of its build, or else its first check
	History  []Sample `cbor:"5,keyasint,omitzero"` // the oldest first; it goes on across rebuilds
	// OwnQueries is the last check with a caller's vectors. It is not comparable with the others, so nothing follows from it.
	OwnQueries *Sample `cbor:"6,keyasint,omitzero"`

	Wrong    string `cbor:"7,keyasint,omitzero"` // what the newest sample found
	Repaired bool   `cbor:"8,keyasint,omitzero"` // maintenance rebuilt it for being wrong, and no check has passed since

	// ChosenRows are those of the table when a worker chose the definition. 0: it did not, or a release up to 0.4.0 did.
	ChosenRows int64 `cbor:"9,keyasint,omitzero" level:"4"`
	// AskedExact is no longer set or read. Records of earlier releases have it.
	AskedExact bool `cbor:"10,keyasint,omitzero" level:"5"`

	// MetricSource is that of its build. Empty: a release up to 0.5.0 has built it, or somebody else.
	MetricSource indextype.MetricSource `cbor:"11,keyasint,omitzero" level:"5"`

	// FilteredPercent is that of the goal of its build.
	FilteredPercent int32 `cbor:"12,keyasint,omitzero" level:"6"`
	// GraphMissed says that a graph of the whole table has missed the target, in its build or in one that led to it.
	GraphMissed bool `cbor:"13,keyasint,omitzero" level:"6"`

	Unsafe   string `cbor:"14,keyasint,omitzero" level:"6"` // how it harms the application, as a worker has found
	Accepted bool   `cbor:"15,keyasint,omitzero" level:"6"` // a person has built it with a warning of that

	// Author is kept of the indexes through which upserts can match rows, since the job that tells it is soon removed.
	Author Author `cbor:"16,keyasint,omitzero" level:"7"`

	// Unfiltered is that of the goal of its build.
	Unfiltered indextype.Unfiltered `cbor:"17,keyasint,omitzero" level:"7"`
	// StandsIn marks a BLOOMFILTER that was built since a BTREE might have harmed upserts. HadProof says that its trial had some
	// that a log had shown to send whole rows.
	StandsIn bool `cbor:"18,keyasint,omitzero" level:"7"`
	HadProof bool `cbor:"19,keyasint,omitzero" level:"7"`

	// SlowsWrites says how many more bytes upserts have written through the index, as the newest check has found.
	SlowsWrites string `cbor:"20,keyasint,omitzero" level:"9"`
}

// Author says who has wanted an index. Empty: nobody has looked yet.
type Author string

// The authors are stored by name.
const (
	AuthorRule  Author = "rule"  // it was built for what was learned, and nobody had named it
	AuthorOther Author = "other" // a person or the application, or there is no proof
)

// Sample is the part of a Measurement that a table's status keeps.
type Sample struct {
	At          times.Millis `cbor:"1,keyasint" json:"at"`
	Job         ID           `cbor:"2,keyasint,omitzero" json:"job_id"`
	Built       bool         `cbor:"3,keyasint,omitzero" json:"built,omitzero" doc:"measured by the index's build, and not by a check"`
	Type        string       `cbor:"4,keyasint,omitzero" json:"type,omitzero"`
	Metric      string       `cbor:"5,keyasint,omitzero" json:"metric,omitzero"`
	Rows        int64        `cbor:"6,keyasint,omitzero" json:"rows" doc:"of the table"`
	Bytes       int64        `cbor:"7,keyasint,omitzero" json:"bytes" doc:"the size of the index"`
	Recall      *float64     `cbor:"8,keyasint,omitzero" json:"recall,omitzero" doc:"recall@10 of a query without options; missing: the index is exact, or could not be measured"`
	RecallError float64      `cbor:"9,keyasint,omitzero" json:"recall_error,omitzero" doc:"half the width of its 95 % confidence interval"`
	QueryMillis float64      `cbor:"10,keyasint,omitzero" json:"query_ms,omitzero"`
	ScanMillis  float64      `cbor:"11,keyasint,omitzero" json:"scan_ms,omitzero" doc:"the same query without the index"`

	// Version is that of the table, and Transaction the one that made it. 0: the table was overwritten since.
	Version     int64  `cbor:"12,keyasint,omitzero" json:"-"`
	Transaction string `cbor:"13,keyasint,omitzero" json:"-"`
	AddedRows   int64  `cbor:"14,keyasint,omitzero" json:"-"` // IndexStatus.AddedRows then
	Unindexed   int64  `cbor:"15,keyasint,omitzero" json:"-"` // about how many rows its queries had to scan

	FilteredRecall      *float64 `cbor:"16,keyasint,omitzero" json:"filtered_recall,omitzero" level:"3" doc:"recall@10 under the worst of the filters that were tried"`
	FilteredRecallError float64  `cbor:"17,keyasint,omitzero" json:"filtered_recall_error,omitzero" level:"3" doc:"half the width of its 95 % confidence interval"`
	FilterKey           int64    `cbor:"18,keyasint,omitzero" json:"-" level:"3"` // indextype.FilterKey of the job's filter columns
	ColdBytes           int64    `cbor:"19,keyasint,omitzero" json:"cold_bytes,omitzero" level:"3" doc:"what the first query of a freshly opened table reads"`
	FetchesRows         bool     `cbor:"20,keyasint,omitzero" json:"fetches_rows,omitzero" level:"3" doc:"the times are of a query that fetches its rows; otherwise of the search alone"`
	DistanceScale       float64  `cbor:"21,keyasint,omitzero" json:"distance_scale,omitzero" level:"3" doc:"its distances are so many times the exact ones; missing: their scale is right"`

	Limits     []int64     `cbor:"22,keyasint,omitzero" json:"-" level:"5"` // of the job's goal, whether or not its worker knew of limits
	WorstLimit *LimitTrial `cbor:"23,keyasint,omitzero" json:"worst_limit,omitzero" level:"5" doc:"the lowest recall at the limits of the application's queries"`

	GuardedKeys bool `cbor:"24,keyasint,omitzero" json:"-" level:"7"` // see Spec.GuardsKeys

	MovedQueries bool `cbor:"25,keyasint,omitzero" json:"-" level:"7"`
}

// Compares reports whether two samples had equally hard queries.
func (s *Sample) Compares(other *Sample) bool {
	return s.FetchesRows == other.FetchesRows && s.MovedQueries == other.MovedQueries
}

// MeasuredUnder reports whether the sample's job had exactly these filter columns.
func (s *Sample) MeasuredUnder(filters []string) bool {
	return s.FilterKey == indextype.FilterKey(filters)
}

// superseded returns a sample without what is read only of the newest one.
func superseded(s Sample) Sample {
	s.FilteredRecallError = 0
	s.FilterKey = 0
	s.ColdBytes = 0
	s.DistanceScale = 0
	s.Limits = nil
	s.WorstLimit = nil
	return s
}

// OtherKind reports whether an index is known to have another type or metric than was measured. The sample may be nil.
func (s *Sample) OtherKind(kind, metric string) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	return s != nil && (differ(s.Type, kind) || differ(s.Metric, metric))
}

// Newest returns the last sample of the history, or nil.
func (q Quality) Newest() *Sample {
	if len(q.History) == 0 {
		return nil
	}
	return &q.History[len(q.History)-1]
}

// Built reports whether a job has built the index.
func (q Quality) Built() bool { return q.Set != "" }

// Partitions returns how many the index was built with; 0 is not known.
func (q Quality) Partitions() int { return q.setting("num_partitions") }

// unsplitRows is a size of partitions at which Lance never splits one. The engine's flat.py has the same.
const unsplitRows = 1 << 30

// IsUnsplit reports whether it keeps its few partitions however the table grows, so that no filter leads a search astray.
func (q Quality) IsUnsplit() bool { return q.setting("target_partition_size") >= unsplitRows }

func (q Quality) setting(name string) int {
	for setting := range strings.FieldsSeq(q.Set) {
		if value, found := strings.CutPrefix(setting, name+"="); found {
			number, _ := strconv.Atoi(value)
			return number
		}
	}
	return 0
}

// Builds returns the samples of the builds since a time. The newest is among them also when checks have displaced it from
// the history.
func (q Quality) Builds(since times.Millis) []Sample {
	list := slices.Clone(q.History)
	if b := q.Baseline; b != nil && !slices.ContainsFunc(list, func(s Sample) bool { return s.Job == b.Job }) {
		list = append(list, *b)
	}
	return slices.DeleteFunc(list, func(s Sample) bool { return !s.Built || s.At < since })
}

// RulesOutGraphs reports whether a graph is known to miss a recall target.
func (q Quality) RulesOutGraphs(target float64) bool {
	return q.GraphMissed && cmp.Or(target, indextype.DefaultRecall) >= q.BuiltFor
}

// Voided returns the quality once the index that was measured is gone. Its goal and its history stay.
func (q Quality) Voided() Quality {
	history := slices.Clone(q.History)
	for i := range history {
		history[i].Version = 0
	}
	return Quality{Goal: q.Goal, History: history, ChosenRows: q.ChosenRows, MetricSource: q.MetricSource}
}

// Without returns the quality without what was measured in some versions of the table.
func (q Quality) Without(isDiscarded func(version int64) bool) Quality {
	goes := func(s Sample) bool { return isDiscarded(s.Version) }
	if q.Baseline != nil && goes(*q.Baseline) {
		q.Baseline = nil
	}
	if q.OwnQueries != nil && goes(*q.OwnQueries) {
		q.OwnQueries = nil
	}
	if newest := q.Newest(); newest == nil || !goes(*newest) {
		return q
	}
	q.History = slices.DeleteFunc(slices.Clone(q.History), goes)
	if newest := q.Newest(); newest != nil && q.Wrong != "" { // it may have found the same, so measure again
		newest.Version = 0
	}
	q.Wrong = ""
	q.SlowsWrites = ""
	return q
}

func (q Quality) with(s Sample) Quality {
	q.History = slices.Clone(q.History[max(len(q.History)-MaxSamples+1, 0):])
	if last := q.Newest(); last != nil {
		*last = superseded(*last)
	}
	q.History = append(q.History, s)
	baseline := superseded(s)
	baseline.FilterKey = s.FilterKey
	if q.Baseline == nil || q.Baseline.Recall == nil || q.Baseline.OtherKind(s.Type, s.Metric) {
		q.Baseline = &baseline
	}
	// Earlier releases tested with easier queries, and timed only the search.
	if s.FetchesRows && !q.Baseline.FetchesRows || s.MovedQueries && !q.Baseline.MovedQueries {
		q.Baseline = &baseline
		q.BuiltFor = 0
	}
	return q
}

// afterBuild returns the quality of the index that a job has built in the place of this one.
func (q Quality) afterBuild(r *Record) Quality {
	goal := r.Spec.Goal
	m := Measurement{}
	if len(r.Result.Measurements) > 0 {
		m = r.Result.Measurements[0]
	}
	next := q.Voided()
	next.Set = safetext.Cut(strings.Join(m.Set, " "), maxSampleText)
	next.BuiltFor = goal.Recall
	next.FilteredPercent = goal.FilteredPercent
	next.Unfiltered = goal.Unfiltered
	next.StandsIn, next.HadProof = standsIn(&r.Spec, m)
	next.GraphMissed = m.GraphMissed || goal.SkipGraphs
	next.MetricSource = r.Spec.MetricSource
	next.Repaired = r.Creator == ActorSystem && (q.wrongRows() || q.Repaired)
	if r.Creator == ActorSystem && r.Spec.Mutation == mutation.Replace {
		next.Author = q.Author
	}
	if goal.Choose {
		next.BuiltFor = cmp.Or(goal.Recall, indextype.DefaultRecall)
	}
	// A plain rebuild, or one by maintenance, leaves what a person has asked for.
	same := r.Spec.Mutation == mutation.Replace && !q.redefinedBy(m)
	switch {
	case goal.Inherited:
		next.Goal.Choose = goal.Choose || q.Goal.Choose
		next.Goal = next.Goal.WithBound(goal.Bound())
		next.Goal.Filters = q.filtersAfter(goal)
	case r.Creator == ActorSystem || same && !goal.Binding():
		next.Goal.Choose = goal.Choose || same && q.Goal.Choose
	default:
		next.Goal = indextype.Goal{Choose: goal.Choose, Recall: goal.Recall, MaxSize: goal.MaxSize, MaxShare: goal.MaxShare, Filters: q.filtersAfter(goal)}
	}
	if goal.NoFilters {
		next.Goal.Filters = nil
	}
	if len(r.Result.Measurements) == 0 { // an older worker, or another backend
		next.Goal.Choose = false
		next.BuiltFor = 0
		return next
	}
	s := SampleOf(r, m)
	s.Built = true
	s.Version = cmp.Or(r.Result.Commit.Version, r.Snapshot.DatasetVersion+1)
	s.Transaction = r.Result.Commit.Transaction
	return next.with(s)
}

// standsIn returns Quality.StandsIn and Quality.HadProof of a build.
func standsIn(s *Spec, m Measurement) (is, hadProof bool) {
	is = s.Goal.Upgradable && !s.GuardsKeys && m.Type == string(indextype.BloomFilter)
	return is, is && s.Goal.Calls != nil && s.Goal.Calls.Whole.Count > 0
}

// wrongRows reports whether the newest sample found more than distances of another scale.
func (q Quality) wrongRows() bool {
	return q.Wrong != "" && cmp.Or(q.Newest(), &Sample{}).DistanceScale == 0
}

// filtersAfter returns the filter columns that a person has set, once a person's build has ended. Inherited ones may be a rule's.
func (q Quality) filtersAfter(goal indextype.Goal) []string {
	if goal.InheritedFilters {
		return q.Goal.Filters
	}
	return goal.Filters
}

// afterCheck returns the quality of an index once a CHECK has measured it.
func (x IndexStatus) afterCheck(r *Record, m Measurement) Quality {
	q := x.Quality
	s := SampleOf(r, m)
	if last := q.Newest(); last != nil && last.Built && last.At > r.CreatedAt && last.Version > s.Version {
		return q // it ran beside a rebuild, and may have measured the old index
	}
	s.AddedRows = x.AddedRows
	if x.StaleSince != 0 {
		s.Unindexed = max(m.Rows-x.CoveredRows, 0)
	}
	if r.Spec.Queries != "" && m.Recall != nil {
		q.OwnQueries = &s
	}
	if r.Spec.Queries != "" {
		return q
	}
	if q.Baseline.OtherKind(s.Type, s.Metric) {
		q = Quality{History: q.Voided().History} // somebody else has built another index under this name
	}
	q.Wrong = safetext.Cut(m.Wrong, maxSampleText)
	q.Repaired = q.Repaired && m.Wrong != ""
	return q.with(s)
}

// SampleOf returns what a status keeps of one of a job's measurements.
func SampleOf(r *Record, m Measurement) Sample {
	s := Sample{
		At: r.Result.At, Job: r.ID, Type: safetext.Cut(m.Type, maxSampleWord), Rows: m.Rows, Bytes: m.Bytes,
		Recall: m.Recall, RecallError: m.RecallError, QueryMillis: m.QueryMillis, ScanMillis: m.ScanMillis,
		Version: r.Snapshot.DatasetVersion, Transaction: r.Snapshot.Transaction,
		FilteredRecall: m.FilteredRecall, FilteredRecallError: m.FilteredRecallError, FilterKey: indextype.FilterKey(r.Spec.Goal.Filters),
		ColdBytes: m.ColdBytes, FetchesRows: m.FetchesRows, DistanceScale: m.DistanceScale,
		Limits: r.Spec.Goal.Limits, WorstLimit: m.WorstLimit(), GuardedKeys: r.Spec.GuardsKeys, MovedQueries: m.MovedQueries,
	}
	for _, pair := range m.Set {
		if name, ok := strings.CutPrefix(safetext.Lower(pair), "metric="); ok {
			s.Metric = safetext.Cut(name, maxSampleWord)
		}
	}
	return s
}

// redefinedBy reports whether a build has changed the type or a parameter. Those of the partitions follow the table, and
// the metric follows the queries.
func (q Quality) redefinedBy(m Measurement) bool {
	was := indextype.PairsToProperties(strings.Fields(q.Set))
	return q.Newest().OtherKind(m.Type, "") || slices.ContainsFunc(m.Set, func(pair string) bool {
		name, value, _ := strings.Cut(pair, "=")
		return was[name] != "" && was[name] != value && name != indextype.Metric && !strings.Contains(name, "partition")
	})
}
