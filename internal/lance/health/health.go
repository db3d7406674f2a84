// Package health says what a table needs, from its newest manifest alone.
package health

import (
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
)

// From these numbers on, a table needs care. An uncovered fragment costs every query about one read, and a segment costs
// a few reads once.
const (
	UncoveredShare     = 0.05 // of the rows are not in an index
	UncoveredFragments = 4
	SmallFragments     = 2 * tiers.Crowd
	UnusedBytes        = 1e9
	UnindexedVectors   = 100_000 // in a column without any index

	// A column gains from an index from so many vectors on, if they hold so many numbers in all. Workers give fewer
	// vectors an exact index, and fewer numbers are scanned in about the time that any query takes.
	gainingVectors = 10_000
	gainingNumbers = 500_000
	// smallRows is what a fragment has that is not small.
	smallRows = 100_000
	// leastDimension is that of an embedding. Shorter lists of numbers are mostly boxes, points or colours.
	leastDimension = 8
	// FewRows are too few to train a vector index, and are searched as fast without one.
	FewRows = 256
)

// Those that a worker goes by as well.
var (
	DeletedShare = tiers.Default.DeletedShare // of the rows of one fragment
	Segments     = tiers.Default.MaxSegments  // of one index
)

// Report is the health of a table.
type Report struct {
	Version int64 `json:"version"`
	Rows    int64 `json:"rows"` // -1: an old writer did not note it
	// Fragments are the pieces of the table. Small ones have fewer than 100,000 rows, worn ones over 10 % deleted rows
	// that a rewrite would free.
	Fragments      int `json:"fragments"`
	SmallFragments int `json:"small_fragments"`
	WornFragments  int `json:"worn_fragments"`
	// Tiered says that there are many small fragments, but a compaction could merge few of them.
	Tiered bool `json:"-" cbor:"tiered,omitzero"`
	// LiveBytes are in the files of the newest version; -1: an old writer did not note their sizes.
	LiveBytes int64 `json:"live_bytes"`
	// DeletedBytes is the part of them that deleted rows take, estimated from their share of each fragment.
	DeletedBytes int64 `json:"-" cbor:"deleted,omitzero"`
	// Deferred says that a compaction with defer_index_remap left the indexes behind. The next one brings them up to date.
	Deferred bool          `json:"deferred_remap"`
	Indexes  []IndexHealth `json:"indexes"`
	// Unindexed are the vector columns that have no index, and are large enough to gain from one.
	Unindexed []string `json:"unindexed_columns,omitzero"`

	Schema string `json:"-" cbor:"schema,omitzero"` // see SchemaOf
}

// IndexHealth is the health of an index.
type IndexHealth struct {
	Name     string         `json:"name"`
	Type     indextype.Type `json:"type,omitzero"` // missing: none that is built here
	Columns  []string       `json:"columns"`
	Metric   lance.Metric   `json:"metric,omitzero"`
	UUID     string         `json:"uuid,omitzero"` // of its first segment
	Segments int            `json:"segments"`
	// Mixed says that segments are of different columns or types.
	Mixed    bool      `json:"mixed"`
	At       time.Time `json:"at,omitzero"` // when its newest segment was made
	Coverage *Coverage `json:"coverage"`    // nil: not known
}

// Coverage is what an index has of a table.
type Coverage struct {
	Fragments          int   `json:"fragments"`
	UncoveredFragments int   `json:"uncovered_fragments"`
	UncoveredRows      int64 `json:"uncovered_rows"` // -1: not known
	// DoubledFragments are in more than one segment, so that a search may return their rows twice.
	DoubledFragments int `json:"doubled_fragments"`
}

// overlays is the feature by which some files of a table have no size in its manifest.
const overlays = 1 << 6

// Of returns the health of a table that a Whole reader has read.
func Of(d *lance.Dataset) Report {
	t := Report{Version: d.Version, Rows: d.Rows, Fragments: len(d.Fragments), Indexes: []IndexHealth{}}
	living := roaring.New()
	for _, f := range d.Fragments {
		living.Add(f.ID)
		if f.Rows < smallRows {
			t.SmallFragments++
		}
		t.LiveBytes = sum(t.LiveBytes, f.Bytes)
		t.DeletedBytes += f.DeletedBytes()
	}
	t.WornFragments = len(wornFragments(d))
	t.Tiered = t.SmallFragments >= SmallFragments && NextCompaction(d, Policy{}).Saves < tiers.Crowd
	segments := map[string][]lance.Index{}
	for _, x := range d.Indexes {
		t.LiveBytes = sum(t.LiveBytes, x.Bytes)
		t.Deferred = t.Deferred || x.Name == lance.ReuseIndex
		if !strings.HasPrefix(x.Name, "__lance") {
			segments[x.Name] = append(segments[x.Name], x)
		}
	}
	for name, list := range segments {
		first := list[0]
		x := IndexHealth{Name: name, Type: first.Type, Columns: []string{}, Metric: first.Metric, UUID: first.UUID, Segments: len(list), Mixed: slices.ContainsFunc(list, func(x lance.Index) bool { return differ(x, list[0]) })}
		for _, id := range first.FieldIDs {
			x.Columns = append(x.Columns, d.PathOf(id))
		}
		for _, segment := range list {
			if segment.CreatedAt.After(x.At) {
				x.At = segment.CreatedAt
			}
		}
		x.Coverage = coverage(d, living, list)
		t.Indexes = append(t.Indexes, x)
	}
	if d.ReaderFlags&overlays != 0 {
		t.LiveBytes = lance.BytesUnknown
	}
	slices.SortFunc(t.Indexes, func(a, b IndexHealth) int { return strings.Compare(a.Name, b.Name) })
	t.Unindexed = unindexed(d)
	t.Schema = SchemaOf(d)
	return t
}

// SchemaOf returns a digest of the names and the types of a table's columns.
func SchemaOf(d *lance.Dataset) string {
	sum := sha256.New()
	for _, f := range d.Fields {
		sum.Write([]byte(f.Name + "\x00" + f.LogicalType + "\x00"))
	}
	return string(sum.Sum(nil))
}

// UnindexedRows are those of the index that has the most.
func (t Report) UnindexedRows() (most int64) {
	for _, x := range t.Indexes {
		if x.Coverage != nil {
			most = max(most, x.Coverage.UncoveredRows)
		}
	}
	return most
}

func unindexed(d *lance.Dataset) (columns []string) {
	if d.Rows < gainingVectors {
		return nil
	}
	for _, f := range d.Fields {
		kind := f.Type()
		if kind.Kind != lance.VectorKind || kind.Dimension < leastDimension || !strings.HasPrefix(kind.Element, "float") {
			continue
		}
		if d.Rows*int64(kind.Dimension) < gainingNumbers {
			continue
		}
		column, err := d.Column(d.PathOf(f.ID))
		if err == nil && !slices.ContainsFunc(d.Indexes, func(x lance.Index) bool { return slices.Contains(x.FieldIDs, f.ID) }) {
			columns = append(columns, column.Path)
		}
	}
	return columns
}

// differ reports whether two segments cannot be of one index. The type of some is not known.
func differ(a, b lance.Index) bool {
	return !slices.Equal(a.FieldIDs, b.FieldIDs) || a.Type != b.Type && a.Type != lance.OtherIndex && b.Type != lance.OtherIndex
}

func sum(a, b int64) int64 {
	if a == lance.BytesUnknown || b == lance.BytesUnknown {
		return lance.BytesUnknown
	}
	return a + b
}

// coverage returns nil if a segment does not say what it covers.
func coverage(d *lance.Dataset, living *roaring.Bitmap, segments []lance.Index) *Coverage {
	covered, doubled := roaring.New(), roaring.New()
	for _, x := range segments {
		if x.Covers == nil {
			return nil
		}
		present := roaring.And(x.Covers, living)
		doubled.Or(roaring.And(covered, present))
		covered.Or(present)
	}
	c := &Coverage{Fragments: size(covered), DoubledFragments: size(doubled)}
	for _, f := range d.Fragments {
		if !covered.Contains(f.ID) {
			c.UncoveredFragments++
			c.UncoveredRows += f.Rows - f.Deleted
		}
	}
	if d.Rows == indextype.RowsUnknown {
		c.UncoveredRows = indextype.RowsUnknown
	}
	return c
}

func size(b *roaring.Bitmap) int { return int(b.GetCardinality()) }
