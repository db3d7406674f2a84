package job

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Bounds on the measurements of one result.
const (
	MaxMeasurements = 32
	MaxQueryOptions = 8
	MaxWarnings     = 7 // one is for a wrong scale
	MaxFilterTrials = 12
	MaxLimitTrials  = 2 * indextype.MaxLimits // each without and with filters
)

// Measurement is what a worker found when it queried an index: before its commit, or in a CHECK. The engine writes it in
// its JSON form.
type Measurement struct {
	Index  string   `cbor:"1,keyasint" json:"index"`
	Column string   `cbor:"2,keyasint,omitzero" json:"column,omitzero"`
	Type   string   `cbor:"3,keyasint,omitzero" json:"type,omitzero"`
	Set    []string `cbor:"4,keyasint,omitzero" json:"set,omitzero" doc:"its parameters, as metric=cosine"`
	Rows   int64    `cbor:"5,keyasint,omitzero" json:"rows" doc:"of the table"`
	Bytes  int64    `cbor:"6,keyasint,omitzero" json:"bytes" doc:"the size of the index"`

	Queries int32 `cbor:"7,keyasint,omitzero" json:"queries" doc:"how many were compared with a scan; 0: none could be, and a warning says why"`
	// Recall is nil for an index that is exact, or was not measured.
	Recall      *float64 `cbor:"8,keyasint,omitzero" json:"recall,omitzero" doc:"of a vector index: the share of the 10 exact neighbours that a query without options finds"`
	RecallError float64  `cbor:"9,keyasint,omitzero" json:"recall_error,omitzero" doc:"half the width of its 95 % confidence interval"`
	QueryMillis float64  `cbor:"10,keyasint,omitzero" json:"query_ms,omitzero" doc:"the median time of a query with the index"`
	ScanMillis  float64  `cbor:"11,keyasint,omitzero" json:"scan_ms,omitzero" doc:"the same without it; of a large table, extrapolated from a part"`

	BuildSeconds  float64 `cbor:"12,keyasint,omitzero" json:"build_seconds,omitzero" doc:"with the choice of its type"`
	VerifySeconds float64 `cbor:"13,keyasint,omitzero" json:"verify_seconds,omitzero"`

	Options  []QueryOptions `cbor:"14,keyasint,omitzero" json:"options,omitzero" doc:"what queries with options achieve; measured by a CHECK, and where recall is low"`
	Wrong    string         `cbor:"15,keyasint,omitzero" json:"wrong,omitzero" doc:"a query that failed, or whose rows or distances differ from a scan's"`
	Warnings []string       `cbor:"16,keyasint,omitzero" json:"warnings,omitzero"`

	FilteredRecall      *float64      `cbor:"17,keyasint,omitzero" json:"filtered_recall,omitzero" level:"3" doc:"recall@10 under the worst of the filters"`
	FilteredRecallError float64       `cbor:"18,keyasint,omitzero" json:"filtered_recall_error,omitzero" level:"3" doc:"half the width of its 95 % confidence interval"`
	Filters             []FilterTrial `cbor:"19,keyasint,omitzero" json:"filters,omitzero" level:"3" doc:"the filters that were tried"`
	FilterOptions       *QueryOptions `cbor:"20,keyasint,omitzero" json:"filter_options,omitzero" level:"3" doc:"the options that cure the worst filter and infinite distances, with the filtered recall that they reach"`
	RecallAt100         *float64      `cbor:"21,keyasint,omitzero" json:"recall_at_100,omitzero" level:"3" doc:"the recall of a query with limit 100 and no filter"`

	DistanceError         *float64 `cbor:"22,keyasint,omitzero" json:"distance_error,omitzero" level:"3" doc:"95 % of the hits have a _distance within this much of the exact one; 0: distances are exact"`
	DistanceRelativeError float64  `cbor:"23,keyasint,omitzero" json:"distance_relative_error,omitzero" level:"3" doc:"the same as a share of the mean exact distance"`

	ColdBytes   int64 `cbor:"24,keyasint,omitzero" json:"cold_bytes,omitzero" level:"3" doc:"what the first query of a freshly opened table reads"`
	FetchesRows bool  `cbor:"25,keyasint,omitzero" json:"fetches_rows,omitzero" level:"3" doc:"the times are of a query with limit 10 that fetches all columns; otherwise of the search alone"`

	DistanceScale float64 `cbor:"26,keyasint,omitzero" json:"distance_scale,omitzero" level:"3" doc:"with wrong: the rows are right, but distances are so many times the exact ones"`

	LongTexts bool `cbor:"27,keyasint,omitzero" json:"long_texts,omitzero" level:"3" doc:"the column holds long texts, and the index finds only whole values"`

	Limits []LimitTrial `cbor:"28,keyasint,omitzero" json:"limits,omitzero" level:"5" doc:"the recall at the limits of the goal"`

	GraphMissed bool `cbor:"30,keyasint,omitzero" json:"graph_missed,omitzero" level:"6" doc:"the worker first built an HNSW graph of the whole table, which missed the target"`

	MovedQueries bool `cbor:"31,keyasint,omitzero" json:"moved_queries,omitzero" level:"7" doc:"the queries were moved off the stored vectors, which a graph finds more easily than new ones"`

	// Remarks are stored in place of Warnings. Read them with Notices.
	Remarks reason.Remarks `cbor:"29,keyasint,omitzero" json:"notices,omitzero" level:"5" doc:"the warnings with their fields; missing: only texts are known"`
}

// Notices returns the warnings and notes.
func (m Measurement) Notices() reason.Notices {
	if len(m.Remarks) > 0 {
		return m.Remarks.Notices()
	}
	return reason.Uncoded(reason.Warning, m.Warnings)
}

// WithLines returns the measurement with the lines of its remarks as Warnings.
func (m Measurement) WithLines() Measurement {
	if len(m.Remarks) > 0 {
		m.Warnings = nil
	}
	for _, r := range m.Remarks {
		m.Warnings = append(m.Warnings, r.Parts.Line())
	}
	return m
}

// LimitTrial is the recall of vector queries with another limit than 10.
type LimitTrial struct {
	Limit       int64   `cbor:"1,keyasint" json:"limit"`
	Filtered    bool    `cbor:"2,keyasint,omitzero" json:"filtered,omitzero" doc:"under the worst of the filters; tried only if the goal has filter columns"`
	Recall      float64 `cbor:"3,keyasint,omitzero" json:"recall"`
	RecallError float64 `cbor:"4,keyasint,omitzero" json:"recall_error,omitzero" doc:"half the width of its 95 % confidence interval"`
}

// Label names the figure, as "filtered recall@50".
func (t LimitTrial) Label() string {
	if t.Filtered {
		return fmt.Sprintf("filtered recall@%d", t.Limit)
	}
	return fmt.Sprintf("recall@%d", t.Limit)
}

// Misses reports whether the recall is below a target by more than its error.
func (t LimitTrial) Misses(target float64) bool { return t.Recall+t.RecallError < target }

// WorstLimit returns the trial that is the first to miss a target, or nil.
func (m Measurement) WorstLimit() *LimitTrial {
	if len(m.Limits) == 0 {
		return nil
	}
	return new(slices.MinFunc(m.Limits, func(a, b LimitTrial) int { return cmp.Compare(a.Recall+a.RecallError, b.Recall+b.RecallError) }))
}

// FilterTrial is the recall of vector queries under one kind of filter.
type FilterTrial struct {
	Filter            string  `cbor:"1,keyasint" json:"filter" doc:"the rows that pass, in words"`
	Column            string  `cbor:"2,keyasint,omitzero" json:"column,omitzero" doc:"missing: the filter is on no column of the table"`
	Recall            float64 `cbor:"3,keyasint,omitzero" json:"recall"`
	RecallError       float64 `cbor:"4,keyasint,omitzero" json:"recall_error,omitzero" doc:"half the width of its 95 % confidence interval"`
	InfiniteDistances bool    `cbor:"5,keyasint,omitzero" json:"infinite_distances,omitzero" doc:"some hits had an infinite _distance"`
}

// QueryOptions are options of a vector query, and what they achieve. One that is 0 is left to Lance.
type QueryOptions struct {
	Nprobes      int32   `cbor:"1,keyasint,omitzero" json:"nprobes,omitzero"`
	RefineFactor int32   `cbor:"2,keyasint,omitzero" json:"refine_factor,omitzero"`
	Ef           int32   `cbor:"3,keyasint,omitzero" json:"ef,omitzero"`
	Recall       float64 `cbor:"4,keyasint,omitzero" json:"recall"`
	QueryMillis  float64 `cbor:"5,keyasint,omitzero" json:"query_ms"`
}

// Bounded returns the measurement within the bounds of the journal. A result is never lost for the sake of one.
func (m Measurement) Bounded() Measurement {
	m.Index, m.Column, m.Type, m.Wrong = boundName(m.Index), boundName(m.Column), boundName(m.Type), safetext.SanitizeMessage(m.Wrong)
	m.Set, m.Warnings = firstOf(m.Set, maxParameters, boundName), firstOf(m.Warnings, MaxWarnings, safetext.SanitizeMessage)
	m.Remarks = m.Remarks.Bounded(MaxWarnings, safetext.SanitizeMessage)
	m.Options = nilIfEmpty(m.Options[:min(len(m.Options), MaxQueryOptions)])
	m.Filters = nilIfEmpty(slices.Clone(m.Filters[:min(len(m.Filters), MaxFilterTrials)]))
	m.Limits = nilIfEmpty(m.Limits[:min(len(m.Limits), MaxLimitTrials)])
	for i := range m.Filters {
		f := &m.Filters[i]
		f.Filter = safetext.Cut(boundName(f.Filter), maxFilterText)
		f.Column = safetext.Cut(boundName(f.Column), maxFilterText)
	}
	return m
}

// Stored returns a reported measurement as the journal keeps it: with either remarks or warnings.
func (m Measurement) Stored() Measurement {
	if m.DistanceScale != 0 && m.Wrong == "" && len(m.Warnings) > 0 {
		m.Wrong = m.Warnings[0]
		m.Warnings = nilIfEmpty(m.Warnings[1:])
	}
	if len(m.Remarks) > 0 {
		m.Warnings = nil
	}
	return m
}

const (
	maxParameters = 32
	maxFilterText = 256
)

func firstOf(texts []string, most int, bound func(string) string) (kept []string) {
	for _, text := range texts[:min(len(texts), most)] {
		kept = append(kept, bound(text))
	}
	return kept
}

// boundName is SanitizeMessage for a name, which must still equal what it names: nothing is masked or trimmed.
func boundName(s string) string {
	if refuse.CheckName("", s) == nil {
		return s
	}
	return safetext.Cut(safetext.WithoutControls(safetext.Cut(s, safetext.MaxName)), safetext.MaxName)
}

// FormatRecall writes a measured recall. It rounds down, so that one below its target never looks equal to it.
func FormatRecall(recall float64) string {
	return fmt.Sprintf("%.3f", math.Floor(recall*1000+1e-6)/1000)
}
