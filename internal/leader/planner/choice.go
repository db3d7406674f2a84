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
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// When a new choice of a vector index clearly pays. Costs are multiples of the time of any query.
const (
	// onePartitionCost is clearly more than a worker pays for a single partition.
	onePartitionCost = 1.75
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
	if bound := p.exceededBound(q, st); !bound.IsZero() {
		return "it is larger than allowed", fmt.Sprintf("the index keeps the full vectors, and may take only %s", bound.Words())
	}
	column, err := p.Manifest.Column(st.Column)
	if err != nil || q.Target == 1 {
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

// exceededBound returns the bound by which the owner has asked to compress an exact index, if any. One in bytes counts only for
// the size at its build, so growth alone changes no distances. A share leaves only the smallest tables an exact index.
func (p *planner) exceededBound(q IndexQuality, st job.IndexStatus) (none indextype.SizeBound) {
	built := st.Quality.Baseline
	bound := cmp.Or(askedFor(p.Rule, st.Column, st.Name).Bound(), q.Goal.Bound())
	exceeds := bound.Bytes != 0 && built.Bytes > bound.Bytes || bound.Share != 0 && q.Current.Bytes > indextype.LeastBound
	if !exceeds || !q.Goal.Choose || indextype.Type(built.Type).Estimates() || p.needsExact(st.Column) {
		return none
	}
	return bound
}

// staysExact reports whether a worker has chosen the single flat partition, which has nothing to train.
func staysExact(st job.IndexStatus) bool {
	q := st.Quality
	return q.Goal.Choose && q.Baseline != nil && q.Baseline.Type == string(indextype.IVFFlat) && q.Partitions() == 1
}

// drawback says what makes an index unfit at the table's size, or nothing.
func (p *planner) drawback(q IndexQuality, st job.IndexStatus, dimension int64) string {
	kind, rows := indextype.Type(st.Quality.Baseline.Type), p.report.Rows
	chosenFor := cmp.Or(st.Quality.ChosenRows, st.TrainedRows)
	grown := rows >= choiceLasts*chosenFor
	partitions := st.Quality.Partitions()
	switch {
	case p.noFilters(q, st).IsKnown():
		if grown && partitions == 1 && estimate.ScanCost(kind, dimension, rows) >= onePartitionCost {
			return fmt.Sprintf("has one partition, so each query goes through %d rows now", rows)
		}
	case grown && mayBeSplit(st.Quality):
		return fmt.Sprintf("would lose rows under a filter, as Lance splits its partitions for %d", rows)
	case partitions <= health.AlwaysProbed && p.mayTakeGraph(q, st):
		now := unfiltered(rows, p.Rule.UseOf(st.Column).FilteredPercent)
		if now >= choiceLasts*unfiltered(chosenFor, st.Quality.FilteredPercent) && estimate.ScanCost(kind, dimension, now) >= onePartitionCost {
			return fmt.Sprintf("each search without a filter goes through %d rows now", rows)
		}
	}
	return ""
}

// mayBeSplit reports whether an earlier release has chosen the index, with partitions whose number follows the table. A compressed
// one that has many already stays as it is.
func mayBeSplit(q job.Quality) bool {
	kind := indextype.Type(q.Baseline.Type)
	follows := strings.Contains(q.Set, "target_partition_size=") && !q.IsUnsplit() && !kind.Takes("m")
	return follows && !q.Unfiltered.IsKnown() && (q.Partitions() <= health.AlwaysProbed || !kind.Estimates())
}

// unfiltered weighs a table's rows by the share of the searches that have no filter. Only those gain from a graph.
func unfiltered(rows int64, filteredPercent int32) int64 {
	return rows * int64(100-cmp.Or(filteredPercent, indextype.DefaultFilteredPercent)) / 100
}

// goodGraphsSince is the first Lance for which a worker chooses HNSW.
var goodGraphsSince = readers.Lance(11, 0)

// mayTakeGraph reports whether a worker would try a graph, which alone holds recall under filters without a search of all rows.
func (p *planner) mayTakeGraph(q IndexQuality, st job.IndexStatus) bool {
	return p.Rule.OldestReader != 0 && !p.reader.Before(goodGraphsSince) && p.mayChoose(indextype.IVFHNSWFlat) && !st.Quality.RulesOutGraphs(q.Target) &&
		!p.needsExact(st.Column)
}
