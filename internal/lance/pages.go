package lance

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// maxColumnMetadata bounds what is read at once of a data file, in bytes.
const maxColumnMetadata = 16 << 20

// DataFile reads the metadata of one in a format from 2.0 on.
type DataFile struct {
	Object
	columns int64 // the offset of the table that says where each column lists its pages
}

// DataPage is a run of values of one column.
type DataPage struct {
	Rows           uint64
	offsets, sizes []uint64 // of its buffers
}

// NewDataFile decodes the footer of a data file.
func NewDataFile(ctx context.Context, object Object) (*DataFile, error) {
	const footer = 40
	f := &DataFile{Object: object}
	end, err := f.read(ctx, object.Size()-footer, footer)
	if err != nil {
		return nil, err
	}
	f.columns = signed(binary.LittleEndian.Uint64(end[8:]))
	return f, nil
}

func (f *DataFile) read(ctx context.Context, at, length int64) ([]byte, error) {
	if at < 0 || length < 0 || length > min(maxColumnMetadata, f.Size()-at) {
		return nil, errors.New("the file's footer is damaged")
	}
	b := make([]byte, length)
	return b, f.ReadRange(ctx, b, at)
}

// Pages lists those of the column that has some place in the file.
func (f *DataFile) Pages(ctx context.Context, place int32) (list []DataPage, _ error) {
	const pages, bufferOffsets, bufferSizes, length = 2, 1, 2, 3
	where, err := f.read(ctx, f.columns+16*int64(place), 16)
	if err != nil {
		return nil, err
	}
	metadata, err := f.read(ctx, signed(binary.LittleEndian.Uint64(where)), signed(binary.LittleEndian.Uint64(where[8:])))
	if err != nil {
		return nil, err
	}
	var o outliner
	for _, v := range o.fields(value{bytes: metadata})[pages] {
		page := o.fields(v)
		list = append(list, DataPage{page.number(length), varints(page.last(bufferOffsets).bytes), varints(page.last(bufferSizes).bytes)})
	}
	return list, o.err
}

// Bytes adds up the sizes of its buffers.
func (p DataPage) Bytes() (sum uint64) {
	for _, size := range p.sizes {
		sum += size
	}
	return sum
}

// BytesOf returns the size of some rows in a page that begins with another row. It is exact for long values of any length.
func (f *DataFile) BytesOf(ctx context.Context, rows *roaring.Bitmap, p DataPage, first uint64) (sum uint64) {
	if p.Rows == 0 || first+p.Rows > math.MaxUint32 {
		return 0
	}
	within := roaring.New()
	within.AddRange(first, first+p.Rows)
	if within.And(rows); within.IsEmpty() {
		return 0
	}
	bounds := f.bounds(ctx, p)
	if bounds == nil {
		return uint64(float64(p.Bytes()) * float64(within.GetCardinality()) / float64(p.Rows))
	}
	for _, row := range within.ToArray() {
		at := uint64(row) - first
		sum += bounds[at+1] - bounds[at]
	}
	return sum
}

// bounds returns where each value of a page begins and the last one ends, if the page has a buffer for that. It follows the
// values from format 2.1 on. In 2.0 it comes first, has no leading zero, and adds the size of all values and one for a null.
func (f *DataFile) bounds(ctx context.Context, p DataPage) []uint64 {
	if len(p.sizes) != 2 || len(p.offsets) != 2 {
		return nil
	}
	var bounds []uint64
	index, values, count := 1, p.sizes[0], p.Rows+1
	if p.sizes[0] == 8*p.Rows {
		index, values, count = 0, p.sizes[1], p.Rows
		bounds = []uint64{0}
	}
	width := p.sizes[index] / count
	if width == 0 || width > 8 || width*count != p.sizes[index] || values >= math.MaxInt64 {
		return nil
	}
	stored, err := f.read(ctx, signed(p.offsets[index]), signed(p.sizes[index]))
	if err != nil {
		return nil
	}
	for ; len(stored) > 0; stored = stored[width:] {
		var number [8]byte
		copy(number[:], stored[:width])
		bounds = append(bounds, binary.LittleEndian.Uint64(number[:])%(values+1))
	}
	if !slices.IsSorted(bounds) || bounds[len(bounds)-1] != values {
		return nil
	}
	return bounds
}

func varints(packed []byte) (list []uint64) {
	for {
		n, length := binary.Uvarint(packed)
		if length <= 0 {
			return list
		}
		list = append(list, n)
		packed = packed[length:]
	}
}
