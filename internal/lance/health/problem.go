package health

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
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
)

// Cures are those of maintenance, in their order.
var Cures = []Cure{Compact, Optimize, Index, Retarget, Cleanup}

// Problem is why a table needs care.
type Problem struct {
	Text string
	Cure Cure
	// Column is the one on which to build an index, if that helps, and Index the one to rebuild there.
	Column, Index string
	// Degree is how many times the limit is reached: 1 or more.
	Degree float64
}

// NeedsRepair reports whether one of some problems calls for a repair.
func NeedsRepair(problems []Problem) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool { return p.Cure == Repair })
}

// Problems returns what is wrong with a table. stored are the bytes of all its files, or 0 if nobody has counted them.
func (t Report) Problems(stored int64) []Problem {
	var list []Problem
	add := func(degree float64, cure Cure, format string, args ...any) {
		if degree >= 1 {
			list = append(list, Problem{Text: fmt.Sprintf(format, args...), Cure: cure, Degree: degree})
		}
	}
	for _, x := range t.Indexes {
		before := len(list)
		t.index(x, add)
		for i := range list[before:] {
			if p := &list[before+i]; p.Cure == Optimize && indextype.OptimizeRuins(x.Type, string(x.Metric)) {
				p.Text += ", and an optimize would ruin its recall"
				p.Cure, p.Column, p.Index = Retarget, strings.Join(x.Columns, ","), x.Name
			}
		}
	}
	if t.Rows >= UnindexedVectors {
		for _, column := range t.Unindexed { // each search reads all rows, as with an index that covers nothing
			text := fmt.Sprintf("column %s has %d vectors and no index", column, t.Rows)
			list = append(list, Problem{Text: text, Cure: Index, Column: column, Degree: 1 / UncoveredShare})
		}
	}
	if t.Rows == indextype.RowsUnknown {
		add(1, NoCure, "the number of its rows is unknown: a very old Lance wrote it")
	} else {
		if !t.Tiered {
			add(float64(t.SmallFragments)/SmallFragments, Compact, "%d small fragments", t.SmallFragments)
		}
		if t.WornFragments > 0 {
			share := float64(t.WornFragments) / float64(t.Fragments)
			add(max(share/DeletedShare, 1), Compact, "over %.0f %% of the rows are deleted in %s", DeletedShare*100, fragments(t.WornFragments))
		}
	}
	if t.LiveBytes != lance.BytesUnknown {
		unused := float64(stored - t.LiveBytes)
		add(unused/UnusedBytes, Cleanup, "up to %.1f GB can be freed", unused/1e9)
	}
	return list
}

func (t Report) index(x IndexHealth, add func(degree float64, cure Cure, format string, args ...any)) {
	c := x.Coverage
	if x.Mixed {
		add(math.Inf(1), NoCure, "two different indexes have the name %s; drop it and create them again", x.Name)
	}
	add(float64(x.Segments-1)/Segments, Optimize, "index %s has %d segments", x.Name, x.Segments)
	if c == nil {
		if t.Deferred {
			add(1, NoCure, "a compaction with defer_index_remap hides what index %s covers; lancemaster table compact ends that", x.Name)
		} else {
			add(1, NoCure, "what index %s covers is unknown; create it again", x.Name)
		}
		return
	}
	if c.DoubledFragments > 0 {
		add(math.Inf(1), NoCure, "index %s has %s twice; drop it and create it again", x.Name, fragments(c.DoubledFragments))
	}
	if t.Rows != indextype.RowsUnknown && t.Rows < FewRows {
		return
	}
	share := float64(c.UncoveredRows) / float64(max(t.Rows, 1)) // below 0 if unknown
	degree := max(share/UncoveredShare, float64(c.UncoveredFragments)/UncoveredFragments)
	switch {
	case c.Fragments == 0:
		add(max(degree, 1/UncoveredShare), Optimize, "index %s covers nothing", x.Name)
	case share >= UncoveredShare:
		add(degree, Optimize, "%.0f %% of the rows are not in index %s", math.Floor(share*100), x.Name)
	default:
		add(degree, Optimize, "%s are not in index %s", fragments(c.UncoveredFragments), x.Name)
	}
}

func fragments(n int) string {
	if n == 1 {
		return "1 fragment"
	}
	return fmt.Sprintf("%d fragments", n)
}
