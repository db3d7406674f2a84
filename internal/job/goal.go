package job

import (
	"fmt"
	"slices"
)

// DefaultRecall is the target of a vector index whose request names no type.
const DefaultRecall = 0.95

// Goal is what a build has to achieve. Only our workers heed it.
type Goal struct {
	// Choose leaves the type and its parameters to the worker. Spec.IndexType and the properties, but for the metric, are
	// then only what another backend builds.
	Choose  bool    `cbor:"1,keyasint,omitzero" json:"choose,omitzero" doc:"the worker chooses the type and its parameters; the result says which"`
	Recall  float64 `cbor:"2,keyasint,omitzero" json:"recall,omitzero" doc:"the least recall@10 of a query without options; an index below it is not committed"`
	MaxSize int64   `cbor:"3,keyasint,omitzero" json:"max_size,omitzero" doc:"bytes; a larger index is not committed"`
	// NoWorse is set where nobody asked for the rebuild.
	NoWorse bool `cbor:"4,keyasint,omitzero" json:"no_worse,omitzero" doc:"an index with a lower recall than the old one is not committed"`
	// Inherited keeps the job from setting a target: one that came from a rule or the default must end with that.
	Inherited bool `cbor:"5,keyasint,omitzero" json:"inherited,omitzero" doc:"the request names no recall, so the job has that of the index that it replaces"`
}

// Binding reports whether somebody has set a bound, which only a worker can keep. Choose alone aims at DefaultRecall on a
// worker, and lets other backends build what they always did.
func (g Goal) Binding() bool { return g.Recall != 0 || g.MaxSize != 0 }

// LeavesChoice reports whether a request names no type, and no parameter but the metric. That one says what the
// application's queries mean, and not how the index is built.
func LeavesChoice(indexType string, properties map[string]string) bool {
	for name := range properties { //order: any one decides
		if lower(name) != metric.Name {
			return false
		}
	}
	return indexType == ""
}

// Choices returns types that a worker with a choice can build on a column; the first is the master's guess. That is the
// usual type if it fits. The others stand for what a worker falls back on: few rows, or an old reader.
func Choices(usual string, given map[string]string, c Column, s Settings) (types []IndexType) {
	for _, asked := range []IndexType{IndexType(usual), IndexIVFFlat, IndexBitmap, IndexBloomFilter} {
		column := c
		column.Rows = c.RowsFor(asked)
		if kind, _, refusal := ChooseIndex(string(asked), given, column, s, true); refusal == nil && !slices.Contains(types, kind) {
			types = append(types, kind)
		}
	}
	return types
}

// LacksOnlyRows reports whether a column is empty, and a worker could choose an index for it otherwise.
func LacksOnlyRows(given map[string]string, c Column, s Settings) bool {
	one := c
	one.Rows = 1
	return c.Rows == 0 && len(Choices("", given, one, s)) > 0
}

// RowsFor returns the rows from which the parameters of a guess follow. A fallback is never built as it is guessed, so
// it does without them.
func (c Column) RowsFor(guess IndexType) int64 {
	if guess == IndexIVFFlat && c.Rows == RowsUnknown {
		return 1
	}
	return c.Rows
}

// needsChoice reports whether the guess must not be built as it stands.
func (s *Spec) needsChoice() bool {
	if !s.Goal.Choose {
		return false
	}
	return s.IndexType == IndexIVFFlat || s.Features(Snapshot{}).Check(s.OldestReader, s.Mutation, s.IndexType) != nil
}

// CheckGoal refuses a goal that is malformed, or that the job or the cluster cannot take.
func CheckGoal(level int32, m Mutation, g Goal) *Refusal {
	switch {
	case g == Goal{}:
		return nil
	case !m.Builds():
		return refuse(CodeInvalid, fmt.Sprintf("%s takes no recall target or size bound", m), "leave them out")
	case (g.NoWorse || g.Inherited) && m != MutationReplace:
		return invalid("only a REPLACE has an old index to compare with")
	}
	if refusal := g.CheckBounds(); refusal != nil {
		return refusal
	}
	if level < 2 {
		return aboveLevel("a recall target or a size bound", 2, level)
	}
	return nil
}

// CheckBounds refuses a recall or a size that is none. 0 stands for one that is not set.
func (g Goal) CheckBounds() *Refusal {
	const share = "the recall is a share above 0 and at most 1, not %v"
	switch {
	case g.Recall > 1 && g.Recall <= 100:
		return refuse(CodeInvalid, fmt.Sprintf(share, g.Recall), fmt.Sprintf("for %v %% write %.6g", g.Recall, g.Recall/100))
	case !(g.Recall >= 0 && g.Recall <= 1): // NaN, too
		return refuse(CodeInvalid, fmt.Sprintf(share, g.Recall), "write it as 0.95")
	case g.MaxSize < 0:
		return invalid("the size bound is negative")
	}
	return nil
}

// CheckGoalFits refuses a recall target for an index that is exact.
func CheckGoalFits(spec Spec) *Refusal {
	if spec.Goal.Recall != 0 && !spec.IndexType.Takes(metric.Name) {
		return refuse(CodeInvalid, fmt.Sprintf("a recall target goes with vector indexes only, and column %+q gets none", clipped(spec.Column)),
			"leave it out: other indexes are exact")
	}
	return nil
}

// Metrics are the ways in which vector indexes compare two vectors.
func Metrics() (names []string) {
	for _, d := range indexTypes {
		for _, p := range d.Params {
			for _, word := range p.Words {
				if p.Name == metric.Name && !slices.Contains(names, word) {
					names = append(names, word)
				}
			}
		}
	}
	return names
}

// MayBeVector reports whether a rule's index is for vectors, as far as the rule tells. It does not know the columns.
func (x RuleIndex) MayBeVector() bool { return x.Type == "" || x.Type.Takes(metric.Name) }
