package lance

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

// maxIndexFields bounds the columns of one index; Lance builds on one today.
const maxIndexFields = 64

// OtherIndex is the type of an index that is none of job's types, or that does not say enough to be sure, as a vector
// index without details.
const OtherIndex indextype.Type = ""

// Metric is the distance of a vector index.
type Metric string

// The metrics Lance knows, in the order of their numbers.
const (
	L2      Metric = "l2"
	Cosine  Metric = "cosine"
	Dot     Metric = "dot"
	Hamming Metric = "hamming"
)

var metrics = [...]Metric{L2, Cosine, Dot, Hamming}

// Known reports whether it is one of these.
func (m Metric) Known() bool { return slices.Contains(metrics[:], m) }

// Index is one entry of the manifest's index list. An index that was extended
// after it was built has several entries under one name, its segments.
type Index struct {
	UUID           string // 8-4-4-4-12 hex digits; "" when the manifest has none
	Name           string // the stored spelling
	FieldIDs       []int32
	DatasetVersion int64 // the version it was built from
	Type           indextype.Type
	TypeURL        string // of the details, as stored; "" when there are none
	FormatVersion  int32
	Covering       bool // it also holds the values of other columns

	// Of vector indexes; 0 when the manifest does not say, or if there are no
	// sub-vectors. A metric number this reader does not know reads metric(N).
	Metric        Metric
	NumBits       uint32
	NumSubVectors uint32

	CreatedAt time.Time // zero when the manifest does not say

	// Only a manifest that is read whole has these.
	Covers *roaring.Bitmap // ids of the fragments that it indexes; nil when the manifest does not say
	Bytes  int64           // of its files, or BytesUnknown
	Kept   int64           // the same, if a tag, a branch or a clone keeps them
}

func (d *decoder) indexSection(s *section) error {
	wanted := func(field int32) bool { return field == 1 }
	return s.walk(wanted, func(field int32, v value) error {
		if field != 1 {
			return nil
		}
		if len(d.dataset.Indexes) >= maxIndexes {
			return TooMuch("more than %d indexes", maxIndexes)
		}
		index, err := d.indexMetadata(v)
		if err != nil {
			return InPart(fmt.Sprintf("index %d", len(d.dataset.Indexes)+1), err)
		}
		d.dataset.Indexes = append(d.dataset.Indexes, index)
		return nil
	})
}

func (d *decoder) indexMetadata(v value) (Index, error) {
	var (
		index   Index
		details []byte
		carried []int32 // columns whose values the index only holds; they end the field ids, unless a flag says otherwise
	)
	b, err := v.message()
	if err != nil {
		return index, err
	}
	err = walkMessage(b, func(field int32, v value) (err error) {
		switch field {
		case 1:
			index.UUID, err = uuid(v, index.UUID)
			return InPart("uuid", err)
		case 2:
			index.FieldIDs, err = v.int32s(index.FieldIDs, maxIndexFields)
			return InPart("field ids", err)
		case 3:
			return InPart("name", d.text(&index.Name, v))
		case 4:
			index.DatasetVersion, err = v.natural()
			return InPart("dataset version", err)
		case 6:
			return InPart("details", d.indexDetails(&index, &details, v))
		case 7:
			index.FormatVersion, err = v.int32()
			return InPart("format version", err)
		case 8:
			index.CreatedAt, err = millis(v)
			return InPart("creation time", err)
		case 5, 9, 10:
			if d.whole {
				return extent(&index, field, v)
			}
		case 11:
			carried, err = v.int32s(carried, maxIndexFields)
			return InPart("covering fields", err)
		}
		return nil
	})
	if err != nil {
		return index, err
	}
	index.Covering = len(carried) > 0
	if d.dataset.ReaderFlags&(1<<independentCovering) != 0 {
		carried = nil
	}
	if len(carried) > len(index.FieldIDs) {
		return index, fmt.Errorf("%d covering fields of %d fields make no sense", len(carried), len(index.FieldIDs))
	}
	index.FieldIDs = index.FieldIDs[:len(index.FieldIDs)-len(carried)]
	if d.whole {
		d.complete(&index, details)
	}
	if err = classify(&index, details); err == nil && d.whole {
		d.dataset.Define(index.Name, Definition{index.Type, Parameters(index, details)})
	}
	return index, InPart("details", err)
}

// complete keeps the details of Lance's own indexes, which list no files, and notes if the size of another is unknown.
func (d *decoder) complete(index *Index, details []byte) {
	switch {
	case index.Name == memWALIndex:
		d.dataset.memWAL = append([]byte{}, details...)
	case index.Name == ReuseIndex:
		d.dataset.reuse = bytes.Clone(details)
	case index.Bytes == 0 && (index.Covers == nil || !index.Covers.IsEmpty()):
		index.Bytes = BytesUnknown // only an index of no rows has no files
	}
}

// extent reads which fragments an index was built on, and how large it is.
func extent(x *Index, field int32, v value) error {
	switch field {
	case 9: // its files are in the folder of another dataset
		x.Bytes = BytesUnknown
		return nil
	case 10:
		return InPart("files", addFile(&x.Bytes, v, 2))
	}
	b, err := v.message()
	if err != nil || len(b) == 0 {
		return InPart("fragment bitmap", err)
	}
	x.Covers, err = readBitmap(b)
	return InPart("fragment bitmap", err)
}

func readBitmap(b []byte) (*roaring.Bitmap, error) {
	bitmap := roaring.New()
	if _, err := bitmap.ReadFrom(bytes.NewReader(b)); err != nil {
		return nil, err
	}
	if err := bitmap.Validate(); err != nil {
		return nil, err
	}
	return bitmap, nil
}

// uuid reads sixteen bytes within a message of their own.
func uuid(v value, before string) (string, error) {
	b, err := v.message()
	if err != nil {
		return before, err
	}
	err = walkMessage(b, func(field int32, v value) error {
		if field != 1 {
			return nil
		}
		u, err := v.message()
		if err != nil {
			return err
		}
		if len(u) != 16 {
			return fmt.Errorf("%d bytes where 16 are expected", len(u))
		}
		digits := hex.EncodeToString(u)
		before = digits[:8] + "-" + digits[8:12] + "-" + digits[12:16] + "-" + digits[16:20] + "-" + digits[20:]
		return nil
	})
	return before, err
}

func millis(v value) (time.Time, error) {
	ms, err := v.natural()
	if err != nil {
		return time.Time{}, err
	}
	return wallTime(ms/1000, ms%1000*int64(time.Millisecond))
}

// indexDetails reads a type-tagged message: what it is, and its bytes.
func (d *decoder) indexDetails(index *Index, details *[]byte, v value) error {
	b, err := v.message()
	if err != nil {
		return err
	}
	return walkMessage(b, func(field int32, v value) (err error) {
		switch field {
		case 1:
			return d.text(&index.TypeURL, v)
		case 2:
			*details, err = v.message()
		}
		return err
	})
}

// classify decides the type. The package before the message's name has moved
// between releases, so only the name counts.
func classify(x *Index, details []byte) error {
	if x.Vector() {
		return vectorDetails(x, details)
	}
	x.Type = indextype.OfDetails(x.details())
	return nil
}

func (x Index) details() string { return x.TypeURL[strings.LastIndexAny(x.TypeURL, "./")+1:] }

// Vector reports whether the manifest says that this is a vector index, of whatever type.
func (x Index) Vector() bool { return strings.EqualFold(x.details(), "VectorIndexDetails") }

// MayBe reports whether the index is of a type, for all that the manifest says. Old writers did not note it.
func (x Index) MayBe(t indextype.Type) bool {
	return x.Type == t || x.Type == OtherIndex && (x.TypeURL == "" || x.Vector() && t.Takes("metric"))
}

// compressions are those of vector indexes, by the field that holds their parameters.
var compressions = map[int32]string{4: "PQ", 5: "SQ", 6: "RQ", 8: "FLAT"}

// vectorDetails finds the type of a vector index by its compression, and by whether there is a graph over the vectors.
// Older writers left the details empty for every kind, so that any type would be a guess.
func vectorDetails(x *Index, b []byte) error {
	var metric uint64
	graph, compression := "", ""
	var read Index
	err := walkMessage(b, func(field int32, v value) (err error) {
		switch field {
		case 1:
			metric, err = v.uint64()
			return InPart("metric", err)
		case 3:
			graph = "HNSW_"
		case 4, 5, 6, 8:
			compression = compressions[field]
			return InPart("compression", codes(&read, compression, v))
		}
		return nil
	})
	kind, known := indextype.Parse("IVF_" + graph + compression)
	if err != nil || !known {
		return err
	}
	x.Type, x.NumBits, x.NumSubVectors = kind, read.NumBits, read.NumSubVectors
	if metric < uint64(len(metrics)) {
		x.Metric = metrics[metric]
	} else {
		x.Metric = Metric(fmt.Sprintf("metric(%d)", metric))
	}
	return nil
}

// codes reads how long the codes of compressed vectors are.
func codes(x *Index, compression string, v value) error {
	b, err := v.message()
	if err != nil {
		return err
	}
	return walkMessage(b, func(field int32, v value) (err error) {
		switch {
		case field == 1:
			x.NumBits, err = v.uint32()
		case field == 2 && compression == "PQ":
			x.NumSubVectors, err = v.uint32()
		}
		return err
	})
}
