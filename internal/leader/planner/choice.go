package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/estimate"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// When a new choice of a vector index clearly pays. Costs are multiples of the time of any query.
const (
	// uncompressedCost is that of a search of all vectors as they are, from which codes are clearly faster.
	uncompressedCost = 1.25
	// onePartitionCost is clearly more than a worker pays for a single partition. Below onePartitionRows, the probes of
	// a query would cover all partitions anyway.
	onePartitionCost, onePartitionRows = 1.75, 100_000
	// choiceLasts is by what factor a table grows before a choice that has tried the alternatives is made again. All
	// builds of a table's life then cost less than twice the last one.
	choiceLasts = 2
)

// mayChoose reports whether a type is safe to build and to maintain for the table's application.
func (t *table) mayChoose(kind indextype.Type, features ...string) bool {
	return slices.Concat(t.Manifest.Features(), features, readers.Features{readers.Chosen}).Check(t.reader, mutation.Create, kind) == nil
}

// mayIndex reports whether some type of vector index is safe: for one of the columns without an index, if there are any.
func (p *planner) mayIndex() bool {
	if len(p.report.Unindexed) == 0 {
		return p.mayChoose(indextype.IVFFlat)
	}
	return slices.ContainsFunc(p.report.Unindexed, func(path string) bool { return p.mayChoose(indextype.IVFFlat, p.columnFeatures(path)...) })
}

// choosesNew reports whether the task creates an index whose type is left to the worker.
func (c *Task) choosesNew() bool { return c.Mutation == mutation.Create && c.leavesChoice() }

// noTypeIsSafe reports whether a worker has refused such a task for the application's sake. Only it sees NULLs and partial upserts.
func (c *Task) noTypeIsSafe(b job.Backoff) bool {
	return c.choosesNew() && b.Code == reason.ReaderTooOld
}

// optimizesBloomFilter reports whether the task is for a type that releases up to 0.5.0 chose for older applications.
func (p *planner) optimizesBloomFilter(c *Task) bool {
	x, _ := p.health(c.Index)
	return c.Mutation == mutation.Optimize && p.typeOf(x) == indextype.BloomFilter
}

// choosingAgain says why an index that a worker has chosen is to be chosen again, as retraining does.
func (p *planner) choosingAgain(q IndexQuality, st job.IndexStatus) (short, why string) {
	now, built := q.Current, st.Quality.Baseline
	if built.Recall != nil && *now.Recall < q.Target && *built.Recall-*now.Recall > math.Hypot(now.RecallError, built.RecallError) {
		return "its recall has fallen to its target", fmt.Sprintf("the index has recall %s, down from %s, and its target is %g",
			job.FormatRecall(*now.Recall), job.FormatRecall(*built.Recall), q.Target)
	}
	column, err := p.Manifest.Column(st.Column)
	if err != nil || q.Target == 1 || p.report.Rows <= estimate.LosslessRows {
		return "", ""
	}
	if waste := p.readsTooMuch(q, st, int64(column.Type().Dimension)); waste != "" {
		return "narrower partitions would read less", waste
	}
	drawback := p.drawback(q, st, int64(column.Type().Dimension))
	if drawback == "" {
		return "", ""
	}
	return "the table has outgrown it", fmt.Sprintf("the index was chosen for %d rows, and %s", cmp.Or(st.Quality.ChosenRows, st.TrainedRows), drawback)
}

// estimatesDespiteRule reports whether a worker has chosen a compressed index before the rule asked for exact distances. One
// rebuild is all that it gets, since a backend that ignores this goal would choose the same again.
func (p *planner) estimatesDespiteRule(q IndexQuality, st job.IndexStatus) bool {
	built := st.Quality.Baseline
	ours := q.Goal.Choose && st.Quality.Built() && q.Current != nil && built != nil
	return ours && p.measures() && p.needsExact(st.Column) && !st.Quality.AskedExact && indextype.Type(built.Type).Estimates()
}

// staysExact reports whether a worker would choose the same exact index again, which has nothing to train.
func (p *planner) staysExact(st job.IndexStatus) bool {
	q := st.Quality
	exact := q.Goal.Choose && q.Baseline.Type == string(indextype.IVFFlat) && q.Partitions() == 1
	return exact && (p.report.Rows <= estimate.LosslessRows || p.quality(st.Name).Target == 1)
}

// drawback says what makes an index costly at the table's size, or nothing.
func (p *planner) drawback(q IndexQuality, st job.IndexStatus, dimension int64) string {
	kind, rows := indextype.Type(st.Quality.Baseline.Type), p.report.Rows
	chosenFor := cmp.Or(st.Quality.ChosenRows, st.TrainedRows)
	grown := rows >= choiceLasts*chosenFor
	// Releases up to 0.4.0 held a choice to the recall of an exact predecessor, which ruled out all codes.
	codesUntried := chosenFor <= estimate.LosslessRows || st.Quality.ChosenRows == 0 && rows <= manyRows
	switch {
	case strings.HasSuffix(string(kind), "FLAT") && (grown || codesUntried) && p.mayCompress(st) &&
		estimate.ScanCost(indextype.IVFFlat, dimension, rows) >= uncompressedCost:
		return fmt.Sprintf("is as large as %d vectors now; a compressed one estimates its distances", rows)
	case grown && len(q.Filters) == 0 && st.Quality.Partitions() == 1 &&
		rows >= onePartitionRows && estimate.ScanCost(kind, dimension, rows) >= onePartitionCost:
		return fmt.Sprintf("has one partition, so each query goes through %d rows now", rows)
	case len(q.Filters) > 0 && p.mayTakeGraph(q, st):
		now := unfiltered(rows, p.Rule.UseOf(st.Column).FilteredPercent)
		if now >= choiceLasts*unfiltered(chosenFor, st.Quality.FilteredPercent) && estimate.ScanCost(kind, dimension, now) >= onePartitionCost {
			return fmt.Sprintf("each search without a filter goes through %d rows now", rows)
		}
	}
	return ""
}

// unfiltered weighs a table's rows by the share of the searches that have no filter. Only those gain from a graph.
func unfiltered(rows int64, filteredPercent int32) int64 {
	return rows * int64(100-cmp.Or(filteredPercent, indextype.DefaultFilteredPercent)) / 100
}

// goodGraphsSince is the first Lance for which a worker chooses HNSW.
var goodGraphsSince = readers.Lance(11, 0)

// mayTakeGraph reports whether a worker would try a graph, which alone holds recall under filters without a search of all rows.
func (p *planner) mayTakeGraph(q IndexQuality, st job.IndexStatus) bool {
	return !p.reader.Before(goodGraphsSince) && p.mayChoose(indextype.IVFHNSWFlat) && !st.Quality.RulesOutGraphs(q.Target) &&
		!p.needsExact(st.Column)
}

// mayCompress reports whether the column and the table's application allow an index of codes. Bits are their own code.
func (p *planner) mayCompress(st job.IndexStatus) bool {
	have := slices.Concat(p.Manifest.Features(), strings.Fields(st.Quality.Set), readers.Features{readers.Chosen})
	if p.needsExact(st.Column) {
		return false
	}
	return !slices.Contains(have, "metric=hamming") && have.Check(p.reader, mutation.Replace, indextype.IVFSQ) == nil
}
