package vectorfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/x448/float16"
)

const (
	npyMagic     = "\x93NUMPY"
	maxNPYHeader = 64 << 10
)

// The header is a Python dict with these three keys.
var (
	npyType  = regexp.MustCompile(`['"]descr['"]\s*:\s*(?:['"]([<>|=]?)(\w+)|\[)`)
	npyOrder = regexp.MustCompile(`['"]fortran_order['"]\s*:\s*(True|False)`)
	npyShape = regexp.MustCompile(`['"]shape['"]\s*:\s*\(([\d\s,L]*)\)`)

	errHeader = errors.New("its .npy header is damaged; write it again with numpy.save")
)

// numbers convert the bits of an element, by NumPy's name of its type.
var numbers = map[string]func(bits uint64) float64{
	"f2": func(b uint64) float64 { return float64(float16.Frombits(uint16(b)).Float32()) },
	"f4": func(b uint64) float64 { return float64(math.Float32frombits(uint32(b))) },
	"f8": math.Float64frombits,
	"u1": unsigned, "u2": unsigned, "u4": unsigned, "u8": unsigned,
	"i1": signed(8), "i2": signed(16), "i4": signed(32), "i8": signed(64),
}

func unsigned(bits uint64) float64 { return float64(bits) }

func signed(width int) func(uint64) float64 {
	return func(bits uint64) float64 { return float64(int64(bits<<(64-width)) >> (64 - width)) }
}

// array says where the numbers of a .npy file are.
type array struct {
	start, rows, dimension int64
	width                  int64 // of an element, in bytes
	bigEndian, byColumn    bool
	number                 func(uint64) float64
}

func readNPY(file *io.SectionReader) (Sample, error) {
	a, err := readHeader(file)
	if err != nil {
		return Sample{}, err
	}
	if a.rows == 0 || a.dimension == 0 {
		return Sample{}, errEmpty
	}
	if err := checkDimension(a.dimension); err != nil {
		return Sample{}, err
	}
	if a.rows > (file.Size()-a.start)/(a.dimension*a.width) {
		return Sample{}, fmt.Errorf("it is cut off: its header promises %d vectors of %d dimensions", a.rows, a.dimension)
	}
	sample := Sample{Total: a.rows}
	for _, row := range spread(a.rows, int(a.dimension)) {
		vector := make([]float32, a.dimension)
		for i := range a.dimension {
			if vector[i], err = a.at(file, row, i); err != nil {
				return Sample{}, err
			}
		}
		sample.Vectors = append(sample.Vectors, vector)
	}
	return sample, nil
}

func (a *array) at(file io.ReaderAt, row, column int64) (float32, error) {
	position := row*a.dimension + column
	if a.byColumn {
		position = column*a.rows + row
	}
	var word [8]byte
	element, order := word[:a.width], binary.ByteOrder(binary.LittleEndian)
	if a.bigEndian {
		element, order = word[8-a.width:], binary.BigEndian
	}
	if _, err := file.ReadAt(element, a.start+position*a.width); err != nil {
		return 0, err
	}
	return narrow(a.number(order.Uint64(word[:])), row)
}

func readHeader(file *io.SectionReader) (*array, error) {
	var lead [12]byte // the magic, the version, and the length of the header
	if _, err := file.ReadAt(lead[:], 0); err != nil || !strings.HasPrefix(string(lead[:]), npyMagic) {
		return nil, errHeader
	}
	start, length := int64(12), int64(binary.LittleEndian.Uint32(lead[8:]))
	switch version := lead[6]; version {
	case 1:
		start, length = 10, int64(binary.LittleEndian.Uint16(lead[8:]))
	case 2, 3:
	default:
		return nil, fmt.Errorf("it has version %d of the .npy format, and only 1 to 3 are known", version)
	}
	header := make([]byte, min(length, maxNPYHeader))
	if _, err := file.ReadAt(header, start); err != nil {
		return nil, errHeader
	}
	return parseHeader(string(header), start+length)
}

func parseHeader(header string, start int64) (*array, error) {
	kind, order, shape := npyType.FindStringSubmatch(header), npyOrder.FindStringSubmatch(header), npyShape.FindStringSubmatch(header)
	if kind == nil || order == nil || shape == nil {
		return nil, errHeader
	}
	a := &array{start: start, bigEndian: kind[1] == ">", byColumn: order[1] == "True", number: numbers[kind[2]]}
	if a.number == nil {
		return nil, errors.New("its elements are neither floats nor integers; save numpy.stack(vectors).astype('float32')")
	}
	a.width = int64(kind[2][1] - '0')
	var sizes []int64
	for word := range strings.FieldsSeq(strings.NewReplacer(",", " ", "L", "").Replace(shape[1])) {
		n, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return nil, errHeader
		}
		sizes = append(sizes, n)
	}
	switch len(sizes) {
	case 1:
		a.rows, a.dimension = 1, sizes[0]
	case 2:
		a.rows, a.dimension = sizes[0], sizes[1]
	default:
		return nil, fmt.Errorf("its array has %d axes; give one vector, or one in each row", len(sizes))
	}
	return a, nil
}
