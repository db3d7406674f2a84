package indextype

import (
	"cmp"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// DefaultRecall is the target of a vector index whose request names no type.
const DefaultRecall = 0.95

// DefaultFilteredPercent of the searches are assumed to use the filter columns, unless a rule has learned how many do.
const DefaultFilteredPercent = 50

// Goal is what a build has to achieve. Only our workers heed it.
type Goal struct {
	// Choose leaves the type and its parameters to the worker. The type and the properties of the job, but for the metric, are
	// then only what another backend builds.
	Choose  bool    `cbor:"1,keyasint,omitzero" json:"choose,omitzero" doc:"the worker chooses the type and its parameters; the result says which"`
	Recall  float64 `cbor:"2,keyasint,omitzero" json:"recall,omitzero" doc:"the least recall@10 of a query without options; an index below it is not committed"`
	MaxSize int64   `cbor:"3,keyasint,omitzero" json:"max_size,omitzero" doc:"bytes; a larger index is not committed"`
	// MaxShare is in place of MaxSize; see SizeBound.
	MaxShare float64 `cbor:"16,keyasint,omitzero" json:"max_share,omitzero" level:"8" doc:"the same as a share of the column"`
	// NoWorse is set where nobody asked for the rebuild.
	NoWorse bool `cbor:"4,keyasint,omitzero" json:"no_worse,omitzero" doc:"an index with a lower recall than the old one is not committed"`
	// Inherited keeps the job from setting a target: one that came from a rule or the default must end with that.
	Inherited bool `cbor:"5,keyasint,omitzero" json:"inherited,omitzero" doc:"the request names no recall, so the job has that of the index that it replaces"`

	// Filters and Limits are all that a CHECK takes.
	Filters []string `cbor:"6,keyasint,omitzero" json:"filters,omitzero" level:"3" doc:"columns by which queries filter; the recall must hold under such filters, too"`
	// InheritedFilters is Inherited for the filters.
	InheritedFilters bool `cbor:"7,keyasint,omitzero" json:"inherited_filters,omitzero" level:"3" doc:"the request names no filters, so the job has those of the index"`
	// NoFilters tells an empty list from a missing one, which leaves the index its filter columns.
	NoFilters bool `cbor:"8,keyasint,omitzero" json:"no_filters,omitzero" level:"3" doc:"the request has an empty list of filters, so those of the index do not apply"`

	Calls *Calls `cbor:"13,keyasint,omitzero" json:"calls,omitzero" level:"6" doc:"nobody has named the index, so it is built only if one of these calls uses it, and none gets worse"`

	// Limits and ExactDistances come from the table's rule.
	Limits         []int64 `cbor:"9,keyasint,omitzero" json:"limits,omitzero" level:"5" doc:"of the application's queries, other than 10; the recall must hold there, too"`
	ExactDistances bool    `cbor:"10,keyasint,omitzero" json:"exact_distances,omitzero" level:"5" doc:"its queries need them, as for distance ranges, so the worker chooses no type that estimates distances"`

	// FilteredPercent and SkipGraphs only guide a choice, and bind no dispatch either.
	FilteredPercent int32 `cbor:"11,keyasint,omitzero" json:"filtered_percent,omitzero" level:"6" doc:"of the application's searches, how many have a prefilter; missing: half"`
	SkipGraphs      bool  `cbor:"12,keyasint,omitzero" json:"skip_graphs,omitzero" level:"6" doc:"an HNSW graph of the whole table has missed this target before, so the worker builds none"`

	KnowsReaders bool `cbor:"17,keyasint,omitzero" json:"knows_readers,omitzero" level:"8" doc:"a person has named the oldest reader, so the worker may choose an HNSW graph"`

	// Upgradable says that a BLOOMFILTER, if the trial of Calls leads to one, may later give way to a BTREE.
	Upgradable bool `cbor:"15,keyasint,omitzero" json:"-" level:"7"`

	Unfiltered Unfiltered `cbor:"14,keyasint,omitzero" json:"unfiltered,omitzero" level:"7" enum:"refuted,so_far,watched,stated" doc:"the evidence that no search has a prefilter; if that is watched or stated, the worker may choose partitions that fail one"`
}

// IsZero reports whether nothing is asked for.
func (g Goal) IsZero() bool {
	return !g.Choose && !g.Binding() && !g.NoWorse && !g.Inherited && !g.InheritedFilters && !g.NoFilters && g.Calls == nil &&
		len(g.Limits) == 0 && !g.ExactDistances && g.FilteredPercent == 0 && !g.SkipGraphs && !g.KnowsReaders && g.Unfiltered == ""
}

// Binding reports whether somebody has set a bound, which only a worker can keep. Choose alone aims at DefaultRecall on a
// worker, and lets other backends build what they always did.
func (g Goal) Binding() bool { return g.Recall != 0 || !g.Bound().IsZero() || len(g.Filters) > 0 }

// CheckGoal refuses a goal that is malformed, or that the job cannot take.
func CheckGoal(m mutation.Kind, g Goal) *refuse.Refusal {
	switch {
	case g.IsZero():
		return nil
	case len(g.Filters) > 0 && !m.Builds() && m != mutation.Check:
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s takes no filter columns", m), "leave them out")
	case !m.Builds() && (g.Choose || g.Recall != 0 || !g.Bound().IsZero() || len(g.Filters)+len(g.Limits) == 0 && !g.NoFilters):
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s takes no recall target or size bound", m), "leave them out")
	case (g.NoWorse || g.Inherited) && m != mutation.Replace:
		return refuse.Invalid("only a REPLACE has an old index to compare with")
	}
	return cmp.Or(g.checkLearned(m), g.CheckBounds())
}

// CheckBounds refuses a recall, a size, a filter column or a limit that is none. 0 stands for one that is not set.
func (g Goal) CheckBounds() *refuse.Refusal {
	const share = "the recall is a share above 0 and at most 1, not %v"
	switch {
	case g.Recall > 1 && g.Recall <= 100:
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf(share, g.Recall), fmt.Sprintf("for %v %% write %.6g", g.Recall, g.Recall/100))
	case !(g.Recall >= 0 && g.Recall <= 1): // NaN, too
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf(share, g.Recall), "write it as 0.95")
	case g.MaxSize < 0:
		return refuse.Invalid("the size bound is negative")
	case !(g.MaxShare >= 0 && g.MaxShare <= 1):
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("max_share is above 0 and at most 1, not %v", g.MaxShare), "write it as 0.25")
	case g.MaxShare != 0 && g.MaxSize != 0:
		return refuse.With(refuse.CodeInvalid, "the size bound is given in bytes and as a share", "keep one")
	case g.FilteredPercent < 0 || g.FilteredPercent > 100:
		return refuse.Invalid("filtered_percent takes a number from 1 to 100, not %d", g.FilteredPercent)
	}
	return cmp.Or(checkFilters(g.Filters), checkLimits(g.Limits))
}
