// Package vectorfile reads a sample of the vectors in a NumPy or Parquet file, in memory that does not grow with the file.
package vectorfile

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/lancemaster/lancemaster/internal/job/intake"
)

// maxDimension is that of a vector of which a CHECK takes only one.
const maxDimension = intake.MaxQueries / 4 * 3 / 4

var errEmpty = errors.New("it holds no vectors")

// Sample is as many vectors of a file as a CHECK takes, at even distances.
type Sample struct {
	Vectors [][]float32
	Total   int64 // in the file
}

// Read samples a file, whose content says what format it has. Of several list columns in a Parquet file it takes the
// first that has one of the names.
func Read(path string, names []string) (Sample, error) {
	info, err := os.Stat(path) // to open a pipe could wait for ever
	if err != nil {
		return Sample{}, errors.Unwrap(err) // the caller names the file
	}
	if !info.Mode().IsRegular() {
		return Sample{}, errors.New("it is not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return Sample{}, errors.Unwrap(err)
	}
	defer f.Close()
	return read(io.NewSectionReader(f, 0, info.Size()), names)
}

func read(file *io.SectionReader, names []string) (Sample, error) {
	var magic [4]byte
	if _, err := file.ReadAt(magic[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return Sample{}, err
	}
	switch string(magic[:]) {
	case npyMagic[:4]:
		return readNPY(file)
	case "PAR1":
		return readParquet(file, names)
	case "PK\x03\x04":
		return Sample{}, errors.New("it is an archive, as numpy.savez writes; save one array with numpy.save")
	}
	return Sample{}, errors.New("it is neither a .npy nor a Parquet file")
}

// spread returns the rows of the sample, ascending.
func spread(total int64, dimension int) []int64 {
	rows := make([]int64, min(total, int64(intake.MostQueries(dimension))))
	n := int64(len(rows))
	for i := range n {
		rows[i] = total/n*i + total%n*i/n // total*i/n without overflow
	}
	return rows
}

func checkDimension(dimension int64) error {
	if dimension > maxDimension {
		return fmt.Errorf("a vector has more than %d dimensions; give one vector in each row", maxDimension)
	}
	return nil
}

// narrow converts a number of a row, if a query can hold it.
func narrow(x float64, row int64) (float32, error) {
	if !(math.Abs(x) <= math.MaxFloat32) {
		return 0, fmt.Errorf("row %d holds %v, which is no finite float32; leave the row out", row, x)
	}
	return float32(x), nil
}
