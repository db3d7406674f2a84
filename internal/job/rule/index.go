package rule

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Index is an index that a rule asks for.
type Index struct {
	Column string         `cbor:"1,keyasint" json:"column"`
	Name   string         `cbor:"2,keyasint,omitzero" json:"name,omitzero" doc:"default: COLUMN_idx"`
	Type   indextype.Type `cbor:"3,keyasint,omitzero" json:"type,omitzero" doc:"default: follows from the column"`
	Set    []string       `cbor:"4,keyasint,omitzero" json:"set,omitzero" doc:"parameters, as metric=cosine"`

	Recall   float64 `cbor:"5,keyasint,omitzero" json:"recall,omitzero" level:"2" doc:"of a vector index: the recall to reach and to keep; default: 0.95 for a new index without a type"`
	MaxSize  int64   `cbor:"6,keyasint,omitzero" json:"max_size,omitzero" level:"2" doc:"the most bytes that the index may have when it is built; a vector index is compressed only if its full vectors exceed that"`
	MaxShare float64 `cbor:"8,keyasint,omitzero" json:"max_share,omitzero" level:"8" doc:"in place of max_size: a share of the column, above 0 and at most 1; max_size also takes it, as 25%"`

	Filters []string `cbor:"7,keyasint,omitzero" json:"filters,omitzero" level:"3" doc:"of a vector index: up to 4 columns by which queries filter; its recall must hold under such filters, too"`
}

func sameIndex(a, b Index) bool {
	return a.Column == b.Column && a.Name == b.Name && a.Type == b.Type && slices.Equal(a.Set, b.Set) &&
		a.Recall == b.Recall && a.Bound() == b.Bound() && slices.Equal(a.Filters, b.Filters)
}

// Bound returns the most that the index may take.
func (x Index) Bound() indextype.SizeBound {
	return indextype.SizeBound{Bytes: x.MaxSize, Share: x.MaxShare}
}

// WithBound returns a copy with another.
func (x Index) WithBound(b indextype.SizeBound) Index {
	x.MaxSize = b.Bytes
	x.MaxShare = b.Share
	return x
}

// IndexName is the name that the index gets.
func (x Index) IndexName() string { return cmp.Or(x.Name, x.Column+"_idx") }

// Properties are the parameters, as a submission has them.
func (x Index) Properties() map[string]string { return indextype.PairsToProperties(x.Set) }

// MayBeVector reports whether a rule's index is for vectors, as far as the rule tells. It does not know the columns.
func (x Index) MayBeVector() bool { return x.Type == "" || x.Type.IsVector() }

// FeatureLevel is the feature level of the masters that accept the parameters.
func (x Index) FeatureLevel() int32 {
	need := int32(1)
	for _, pair := range x.Set {
		need = max(need, x.Type.PairLevel(pair))
	}
	return need
}

// Word is the index as AskFor takes it.
func (x Index) Word() string {
	if column, _ := splitIndexWord(x.Column); x.Type == "" && column == x.Column {
		return x.Column
	}
	return x.Column + ":" + safetext.Lower(string(x.Type))
}

// splitIndexWord takes COLUMN:TYPE apart. A column's name may have colons too, as dc:title. So what follows the last one is
// a type only if it is empty, the name of a type, or a misspelling of one.
func splitIndexWord(word string) (column, kind string) {
	i := strings.LastIndexByte(word, ':')
	if i < 0 {
		return word, ""
	}
	kind = indextype.Spell(strings.TrimSpace(word[i+1:]))
	if kind == "" || indextype.ResemblesType(kind) {
		return word[:i], kind
	}
	return word, ""
}

// dropVectorSettings removes what an index got only because its column might have held vectors.
func dropVectorSettings(x *Index) {
	IndexGoal{Recall: new(0.0), MaxSize: new(int64(0)), Metric: new(""), Filters: []string{}}.Set(x)
}

// AskFor changes which indexes the rule asks for. Each word is COLUMN or COLUMN:TYPE. What the rule says of such an index
// already, as its name, stays.
func (r *Rule) AskFor(words []string) {
	old := r.Indexes
	r.Indexes = nil
	for _, word := range words {
		column, kind := splitIndexWord(strings.TrimSpace(word))
		if column == "" && kind == "" {
			continue
		}
		x := Index{Column: column}
		if i := slices.IndexFunc(old, func(o Index) bool {
			return o.Column == column && (kind == "" || o.Type == "" || safetext.Lower(kind) == safetext.Lower(string(o.Type)))
		}); i >= 0 {
			x = old[i]
			old = slices.Delete(slices.Clone(old), i, i+1)
		}
		if t, known := indextype.Parse(kind); known && !t.IsVector() && x.Type == "" {
			dropVectorSettings(&x)
		}
		if kind != "" {
			x.Type = indextype.Type(kind)
		}
		r.Indexes = append(r.Indexes, x)
	}
}

// StillAsksFor reports whether the rule asks for the indexes of an earlier one. Both are excerpts for one column. More
// observations of its queries change nothing, unless they would change the scores.
func (r *Rule) StillAsksFor(earlier *Rule) bool {
	if !slices.EqualFunc(r.Indexes, earlier.Indexes, sameIndex) {
		return false
	}
	if len(r.Learned) == 0 {
		return len(earlier.Learned) == 0
	}
	now := r.Learned[0]
	was := earlier.UseOf(now.Column)
	return slices.Equal(now.Metrics, was.Metrics) && now.ExactDistances == was.ExactDistances &&
		(!was.Text || now.Text && slices.Equal(now.Filters, was.Filters))
}
