package health

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// Cure is what helps against a problem.
type Cure string

// The cures, in the order in which to apply them: compacting first leaves fewer fragments to index.
const (
	NoCure   Cure = "" // a person must look
	Compact  Cure = "compact"
	Optimize Cure = "optimize"
	Index    Cure = "index"
	Retarget Cure = "retarget" // a rebuild whose type the worker chooses
	Cleanup  Cure = "cleanup"
	Repair   Cure = "repair" // a person starts it, so it is not among Cures
	Drop     Cure = "drop"   // of an index, likewise
)

// Cures are those of maintenance, in their order.
var Cures = []Cure{Compact, Optimize, Index, Retarget, Cleanup}

// Application is the cure of a problem that ends only when the application, or what its rule says of it, changes.
const Application Cure = "application"

// Problem is why a table needs care.
type Problem struct {
	reason.Reason
	Cure Cure
	// Column is the one on which to build an index, if that helps, and Index the one to rebuild there.
	Column, Index string
	// Searches are those that scan, if that is the problem.
	Searches usage.Searches
	// Degree is how many times the limit is reached: 1 or more.
	Degree float64
	// OnlyWarns says that it fails no run, though the table needs attention: earlier releases ended such a run with 0.
	OnlyWarns bool
}

// NeedsPerson reports whether the table needs attention for it.
func (p Problem) NeedsPerson() bool {
	return p.Cure == Repair || p.Cure == Drop || p.Cure == Application
}

// NeedsRetention reports whether a rule cures it only if it has a retention.
func (p Problem) NeedsRetention() bool { return p.Cure == Compact || p.Cure == Cleanup }

// NeedsRepair reports whether one of some problems calls for a repair.
func NeedsRepair(problems []Problem) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool { return p.Cure == Repair })
}

// Problems returns what is wrong with a table. stored are the bytes of all its files, or 0 if nobody has counted them.
func (t Report) Problems(stored int64) []Problem {
	var list problems
	for _, x := range t.Indexes {
		for _, p := range t.indexProblems(x) {
			if p.Cure == Optimize && indextype.OptimizeRuins(x.Type, string(x.Metric)) {
				p.Reason = reason.RebuildNeeded.With(p.Detail + ", and an optimize would ruin its recall").Then(remedy.Step{})
				p.Cure = Retarget
				p.Column = strings.Join(x.Columns, ",")
				p.Index = x.Name
			}
			list = append(list, p)
		}
	}
	if t.Rows >= UnindexedVectors {
		for _, column := range t.Unindexed { // each search reads all rows, as with an index that covers nothing
			why := reason.NoIndex.Withf("column %s has %d vectors and no index", column, t.Rows)
			list = append(list, Problem{Reason: why, Cure: Index, Column: column, Degree: 1 / UncoveredShare})
		}
	}
	if t.Rows == indextype.RowsUnknown {
		list.add(1, NoCure, reason.NotCompactable.With("the number of its rows is unknown: a very old Lance wrote it").Then(remedy.Step{}))
	} else {
		if !t.Tiered {
			list.add(float64(t.SmallFragments)/SmallFragments, Compact, reason.Fragmented.Withf("%d small fragments", t.SmallFragments))
		}
		if t.WornFragments > 0 {
			share := float64(t.WornFragments) / float64(t.Fragments)
			why := reason.Fragmented.Withf("over %.0f %% of the rows are deleted in %s", DeletedShare*100, fragments(t.WornFragments))
			list.add(max(share/DeletedShare, 1), Compact, why)
		}
	}
	if t.LiveBytes != lance.BytesUnknown {
		unused := float64(stored - t.LiveBytes)
		list.add(unused/UnusedBytes, Cleanup, reason.DeadSpace.Withf("up to %.1f GB can be freed", unused/1e9))
	}
	return list
}

type problems []Problem

// add leaves out what is below its limit.
func (list *problems) add(degree float64, cure Cure, why reason.Reason) {
	if degree >= 1 {
		*list = append(*list, Problem{Reason: why, Cure: cure, Degree: degree})
	}
}

func (t Report) indexProblems(x IndexHealth) (list problems) {
	c := x.Coverage
	if x.Mixed {
		why := reason.TableDamaged.With("two different indexes have the name " + x.Name)
		list.add(math.Inf(1), NoCure, why.Then(remedy.Do("drop it and create them again")))
	}
	list.add(float64(x.Segments-1)/float64(Segments), Optimize, reason.IndexStale.Withf("index %s has %d segments", x.Name, x.Segments))
	if c == nil {
		list.add(1, NoCure, t.unknownCoverage(x))
		return list
	}
	if c.DoubledFragments > 0 {
		why := reason.TableDamaged.Withf("index %s has %s twice", x.Name, fragments(c.DoubledFragments))
		list.add(math.Inf(1), NoCure, why.Then(remedy.Do("drop it and create it again")))
	}
	if t.Rows != indextype.RowsUnknown && t.Rows < FewRows {
		return list
	}
	share := float64(c.UncoveredRows) / float64(max(t.Rows, 1)) // below 0 if unknown
	degree := max(share/UncoveredShare, float64(c.UncoveredFragments)/UncoveredFragments)
	switch {
	case c.Fragments == 0:
		list.add(max(degree, 1/UncoveredShare), Optimize, reason.IndexStale.Withf("index %s covers nothing", x.Name))
	case share >= UncoveredShare:
		list.add(degree, Optimize, reason.IndexStale.Withf("%.0f %% of the rows are not in index %s", math.Floor(share*100), x.Name))
	default:
		list.add(degree, Optimize, reason.IndexStale.Withf("%s are not in index %s", fragments(c.UncoveredFragments), x.Name))
	}
	return list
}

func (t Report) unknownCoverage(x IndexHealth) reason.Reason {
	if t.Deferred {
		why := reason.DeferredRemap.Withf("a compaction with defer_index_remap hides what index %s covers", x.Name)
		return why.Then(remedy.Run("finish it with", remedy.Lancemaster("table", "compact", remedy.Table)))
	}
	return reason.RebuildNeeded.Withf("what index %s covers is unknown", x.Name).Then(remedy.Do("create it again"))
}

func fragments(n int) string {
	if n == 1 {
		return "1 fragment"
	}
	return fmt.Sprintf("%d fragments", n)
}
