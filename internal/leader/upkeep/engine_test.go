package upkeep

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	vectorBytes = 4096
	recallError = 0.01
)

// engine is the part of a worker that chooses, verifies and checks the indexes on the column vec. The world's lock guards it.
type engine struct {
	best    float64 // the recall of a new index; one of IVF_PQ has 0.7
	drift   float64 // the recall that an index loses until all its rows are new
	trained map[string]int64
	recall  map[string]float64 // of each index when it was built
	wrong   string
	own     float64                                       // the recall of a caller's queries
	times   func(m job.Measurement) (query, scan float64) // nil: they stay the same
	mute    bool                                          // its checks measure nothing
	checks  int

	filtered   float64         // the recall under filters of an index that was not built for them; 0: it is not measured
	forFilters map[string]bool // the indexes that were
	scale      float64         // of the distances that checks find; 0: the right one
	set        []string        // further parameters of what it builds
	fetches    bool            // its queries fetch their rows

	limited   float64         // the recall at other limits of an index that was not built for them; 0: it knows no limits or ranges
	forLimits map[string]bool // the indexes that were

	graphMisses bool // a build first tries a graph in vain, unless it is told not to
}

// measuring gives the worker an engine.
func measuring(w *world) *engine {
	w.service.Stop()
	w.engine = &engine{best: 0.98, trained: map[string]int64{}, recall: map[string]float64{}, forFilters: map[string]bool{}, forLimits: map[string]bool{}}
	w.restart()
	return w.engine
}

func metricOf(rec *job.Record) lance.Metric {
	return lance.Metric(cmp.Or(rec.Spec.Properties()["metric"], "l2"))
}

// do returns the job as it is carried out, or nil if its index is rejected.
func (e *engine) do(rec *job.Record, d *lance.Dataset) (*job.Record, []job.Measurement) {
	name := rec.Target.IndexName
	old := slices.IndexFunc(d.Indexes, func(x lance.Index) bool { return x.Name == name })
	switch {
	case rec.Spec.Mutation == mutation.Check:
		m := e.measure(d.Indexes[old], e.now(d.Indexes[old], d), d)
		m.Limits = e.atLimits(rec, *m.Recall)
		if e.checks, m.Wrong = e.checks+1, e.wrong; rec.Spec.Queries != "" {
			m.Recall = new(e.own)
		}
		if e.wrong != "" {
			m.Set, m.Recall = nil, nil
		}
		if e.scale != 0 {
			m.Wrong = "its distances are 2.0 times the exact ones"
			m.DistanceScale = e.scale
		}
		if e.mute {
			return rec, nil
		}
		return rec, []job.Measurement{m}
	case !rec.Spec.Mutation.Builds() || !strings.HasPrefix(rec.Spec.Column, "vec"):
		return rec, nil
	}
	rec, goal := rec.Clone(), rec.Spec.Goal
	if goal.Choose {
		if rec.Spec.IndexType = indextype.IVFRQ; d.Rows < 5000 || goal.ExactDistances && e.limited != 0 {
			rec.Spec.IndexType = indextype.IVFFlat
		}
	}
	recall := e.fresh(rec.Spec.IndexType)
	e.forFilters[name] = len(goal.Filters) > 0
	measured := []job.Measurement{e.measure(lance.Index{Name: name, Type: rec.Spec.IndexType, Metric: metricOf(rec)}, recall, d)}
	e.forLimits[name] = len(goal.Limits) > 0
	measured[0].Limits = e.atLimits(rec, recall)
	measured[0].GraphMissed = e.graphMisses && !goal.SkipGraphs
	if recall < goal.Recall || goal.NoWorse && recall+recallError < e.now(d.Indexes[old], d) {
		return nil, measured
	}
	measured[0].Set = append(measured[0].Set, "num_bits="+cmp.Or(rec.Spec.Properties()["num_bits"], "8"))
	measured[0].Set = append(measured[0].Set, e.set...)
	e.trained[name], e.recall[name] = written(d), recall
	return rec, measured
}

func (e *engine) atLimits(rec *job.Record, recall float64) (trials []job.LimitTrial) {
	if e.limited == 0 {
		return nil
	}
	if !e.forLimits[rec.Target.IndexName] {
		recall = e.limited
	}
	for _, limit := range rec.Spec.Goal.Limits {
		trials = append(trials, job.LimitTrial{Limit: limit, Recall: recall, RecallError: recallError})
	}
	return trials
}

func (e *engine) fresh(kind indextype.Type) float64 {
	if kind == indextype.IVFPQ {
		return min(e.best, 0.7)
	}
	return e.best
}

// written counts the rows that a table has ever had, if all its fragments are of one size.
func written(d *lance.Dataset) int64 {
	last := d.Fragments[len(d.Fragments)-1]
	return int64(last.ID+1) * last.Rows
}

func (e *engine) now(x lance.Index, d *lance.Dataset) float64 {
	newer := float64(written(d)-e.trained[x.Name]) / float64(d.Rows)
	return cmp.Or(e.recall[x.Name], e.fresh(x.Type)) - e.drift*min(max(newer, 0), 1)
}

func (e *engine) measure(x lance.Index, recall float64, d *lance.Dataset) job.Measurement {
	m := job.Measurement{
		Index: x.Name, Column: "vec", Type: string(x.Type), Set: []string{"metric=" + string(x.Metric)}, Rows: d.Rows,
		Queries: 100, Recall: &recall, RecallError: recallError, QueryMillis: 5, ScanMillis: 100,
	}
	m.FetchesRows = e.fetches
	if e.forFilters[x.Name] {
		m.FilteredRecall = &recall
	} else if e.filtered != 0 {
		m.FilteredRecall = new(e.filtered)
	}
	if e.times != nil {
		m.QueryMillis, m.ScanMillis = e.times(m)
	}
	return m
}
