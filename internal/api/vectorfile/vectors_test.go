package vectorfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/intake"
)

func TestFiles(t *testing.T) {
	const signed, bytes = "[[1 -2 3] [4 -5 6]]", "[[201 202 203] [204 205 206]]"
	for file, want := range map[string]string{
		"f2.npy": signed, "f4-big-v2.npy": signed, "f8-fortran-v3.npy": signed, "i2-big.npy": signed, "u1.npy": bytes, "one.npy": "[[1 -2 3]]",
		"f2.parquet": signed, "f4.parquet": signed, "two.parquet": signed, "u1.parquet": bytes,
		"ragged.parquet": "row 1 of column q has 1 numbers, and row 0 has 2",
		"null.parquet":   "row 1 of column q is empty or holds a null",
		"nan.parquet":    "row 1 holds NaN",
		"flat.parquet":   "no column with a list of numbers",
		"empty.parquet":  "no vectors",
		"archive.npz":    "save one array",
		"make.py":        "neither a .npy nor a Parquet file",
		".":              "not a regular file",
	} {
		sample, err := Read(filepath.Join("testdata", file), []string{"meta.vec"})
		if got := fmt.Sprint(sample.Vectors, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", file, got, want)
		}
	}
	if _, err := Read("testdata/two.parquet", nil); err == nil || !strings.Contains(err.Error(), "(other, meta.Vec)") {
		t.Errorf("got %v", err)
	}
}

func readBytes(data []byte) (Sample, error) {
	return read(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), nil)
}

func npy(kind, shape, data string) []byte {
	header := fmt.Sprintf("{'descr': %s, 'fortran_order': False, 'shape': (%s), }\n", kind, shape)
	return []byte(npyMagic + "\x01\x00" + string(rune(len(header))) + "\x00" + header + data)
}

func TestBadArrays(t *testing.T) {
	for _, tc := range []struct {
		file []byte
		want string
	}{
		{nil, "neither a .npy"},
		{[]byte(npyMagic + "\x01\x00\xff\x00{}"), "header is damaged"},
		{[]byte(npyMagic + "\x04\x00\x00\x00\x00\x00"), "version 4"},
		{[]byte("PAR1 and no more"), "cannot be read as Parquet"},
		{npy("'|O'", "2,", ""), "neither floats nor integers"},
		{npy("[('a', '<f4')]", "2,", ""), "neither floats nor integers"},
		{npy("'<f4'", "", "1234"), "0 axes"},
		{npy("'<f4'", "1, 1, 1", "1234"), "3 axes"},
		{npy("'<f4'", "0, 8", ""), "no vectors"},
		{npy("'<f4'", "9223372036854775807, 8", ""), "cut off"},
		{npy("'<f4'", "9223372036854775807,", ""), "more than 73728 dimensions"},
		{npy("'<f2'", "1,", "\x00\x7c"), "row 0 holds +Inf"},
		{npy("'>f8'", "1,", "\x7f\xe0\x00\x00\x00\x00\x00\x00"), "no finite float32"},
	} {
		if _, err := readBytes(tc.file); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: got %v, want %q", tc.file, err, tc.want)
		}
	}
}

func TestTheSampleIsEvenAndFits(t *testing.T) {
	sample, err := Read("testdata/many.parquet", nil)
	if err != nil || sample.Total != 1000 || len(sample.Vectors) != 200 {
		t.Fatalf("got %d of %d, %v", len(sample.Vectors), sample.Total, err)
	}
	for i, vector := range sample.Vectors {
		if vector[0] != float32(5*i) {
			t.Fatalf("vector %d is %v", i, vector)
		}
	}
	sample, err = readBytes(npy("'|u1'", "100, 1536", strings.Repeat("x", 100*1536)))
	encoded, refusal := intake.EncodeQueries(sample.Vectors, 1536)
	if err != nil || refusal != nil || len(encoded) != intake.MaxQueries {
		t.Errorf("got %d bytes, %v, %v", len(encoded), err, refusal)
	}
}

func FuzzRead(f *testing.F) {
	files, _ := filepath.Glob("testdata/*.np*")
	for _, file := range files {
		data, _ := os.ReadFile(file)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if sample, err := readBytes(data); err == nil && len(sample.Vectors) == 0 {
			t.Error("neither vectors nor an error")
		}
	})
}
