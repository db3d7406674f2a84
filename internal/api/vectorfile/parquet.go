package vectorfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
	"github.com/x448/float16"
)

// list is a column of a Parquet file that holds a list of numbers in each row.
type list struct {
	name   string
	leaf   *parquet.Column
	number func(parquet.Value) float64
}

func readParquet(file *io.SectionReader, names []string) (sample Sample, err error) {
	defer func() {
		if problem := recover(); problem != nil { // the library trusts some offsets of a file
			sample, err = Sample{}, damaged(fmt.Errorf("%v", problem))
		}
	}()
	f, err := parquet.OpenFile(file, file.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return Sample{}, damaged(err)
	}
	column, err := choose(lists(f.Root()), names)
	if err != nil {
		return Sample{}, err
	}
	if f.NumRows() <= 0 {
		return Sample{}, errEmpty
	}
	s := sampler{list: column, Sample: Sample{Total: f.NumRows()}, row: -1, wanted: []int64{0}}
	for _, group := range f.RowGroups() {
		if err := s.readChunk(group.ColumnChunks()[column.leaf.Index()]); err != nil {
			return Sample{}, err
		}
	}
	if err := s.endRow(); err != nil {
		return Sample{}, err
	}
	if len(s.wanted) > 0 {
		return Sample{}, damaged(errors.New("rows are missing"))
	}
	return s.Sample, nil
}

func damaged(err error) error { return fmt.Errorf("it cannot be read as Parquet: %w", err) }

// lists finds the lists of numbers at and below a column.
func lists(c *parquet.Column) (found []list) {
	if !c.Repeated() || c.Depth() == 0 {
		for _, child := range c.Columns() {
			found = append(found, lists(child)...)
		}
		return found
	}
	name, leaf := c.Path(), c
	if len(c.Columns()) == 1 { // the usual form: NAME.list.element
		name, leaf = name[:len(name)-1], c.Columns()[0]
	}
	if !leaf.Leaf() || leaf.MaxRepetitionLevel() != 1 {
		return nil
	}
	if number := numberOf(leaf.Type()); number != nil {
		found = []list{{strings.Join(name, "."), leaf, number}}
	}
	return found
}

// numberOf returns how the values of a type are read, or nil if they are no plain numbers.
func numberOf(t parquet.Type) func(parquet.Value) float64 {
	var logical format.LogicalTypeValue
	if l := t.LogicalType(); l != nil {
		logical = l.Value
	}
	switch logical := logical.(type) {
	case *format.Float16Type:
		return func(v parquet.Value) float64 {
			return float64(float16.Frombits(binary.LittleEndian.Uint16(v.ByteArray())).Float32())
		}
	case *format.IntType:
		if !logical.IsSigned && t.Kind() == parquet.Int32 {
			return func(v parquet.Value) float64 { return float64(v.Uint32()) }
		}
		if !logical.IsSigned {
			return func(v parquet.Value) float64 { return float64(v.Uint64()) }
		}
	case nil:
	default:
		return nil
	}
	return map[parquet.Kind]func(parquet.Value) float64{
		parquet.Float:  func(v parquet.Value) float64 { return float64(v.Float()) },
		parquet.Double: parquet.Value.Double,
		parquet.Int32:  func(v parquet.Value) float64 { return float64(v.Int32()) },
		parquet.Int64:  func(v parquet.Value) float64 { return float64(v.Int64()) },
	}[t.Kind()]
}

func choose(all []list, names []string) (list, error) {
	switch len(all) {
	case 0:
		return list{}, errors.New("it has no column with a list of numbers in each row")
	case 1:
		return all[0], nil
	}
	for _, name := range names {
		if i := slices.IndexFunc(all, func(l list) bool { return strings.EqualFold(l.name, name) }); i >= 0 {
			return all[i], nil
		}
	}
	var has []string
	for _, l := range all {
		has = append(has, l.name)
	}
	return list{}, fmt.Errorf("it has several list columns (%s); keep one, or call one like the indexed column", strings.Join(has, ", "))
}

// sampler keeps some rows of a stream of values. The first row tells the dimension, and with it how many.
type sampler struct {
	list
	Sample
	wanted []int64 // the rows that are still to come
	row    int64
	vector []float32 // of this row, if it is wanted
}

func (s *sampler) readChunk(chunk parquet.ColumnChunk) error {
	values := parquet.NewColumnChunkValueReader(chunk)
	defer values.Close()
	for batch := make([]parquet.Value, 4096); len(s.wanted) > 0; {
		n, err := values.ReadValues(batch)
		for _, v := range batch[:n] {
			if err := s.add(v); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return damaged(err)
		}
	}
	return nil
}

func (s *sampler) add(v parquet.Value) error {
	if v.RepetitionLevel() == 0 {
		if err := s.endRow(); err != nil {
			return err
		}
		s.row++
	}
	if len(s.wanted) == 0 || s.wanted[0] != s.row {
		return nil
	}
	if v.IsNull() {
		return fmt.Errorf("row %d of column %s is empty or holds a null; leave the row out", s.row, s.name)
	}
	x, err := narrow(s.number(v), s.row)
	s.vector = append(s.vector, x)
	return errors.Join(err, checkDimension(int64(len(s.vector))))
}

func (s *sampler) endRow() error {
	switch {
	case s.vector == nil:
		return nil
	case s.row == 0:
		s.wanted = spread(s.Total, len(s.vector))
	case len(s.vector) != len(s.Vectors[0]):
		return fmt.Errorf("row %d of column %s has %d numbers, and row 0 has %d", s.row, s.name, len(s.vector), len(s.Vectors[0]))
	}
	s.Vectors, s.vector, s.wanted = append(s.Vectors, s.vector), nil, s.wanted[1:]
	return nil
}
