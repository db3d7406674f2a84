// Package lancetest builds manifests for tests, and describes the fixture tables.
package lancetest

import (
	"context"
	"encoding/binary"
	"io"
	"io/fs"
	"math"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// Memory is a dataset in memory: file name to contents.
type Memory map[string][]byte

// Versions visits the names of the files.
func (m Memory) Versions(ctx context.Context, visit func(string) error) error {
	for name := range m {
		if err := visit(name); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Open opens one of them.
func (m Memory) Open(_ context.Context, name string) (lance.Object, error) {
	b, ok := m[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return &MemoryFile{Data: b}, nil
}

// MemoryFile is an open file in memory.
type MemoryFile struct {
	Data   []byte
	Closed int
}

// Size is its length in bytes.
func (f *MemoryFile) Size() int64 { return int64(len(f.Data)) }

// Close counts its calls.
func (f *MemoryFile) Close() error { f.Closed++; return nil }

// ReadRange fills p from an offset.
func (f *MemoryFile) ReadRange(ctx context.Context, p []byte, off int64) error {
	if off < 0 || off > int64(len(f.Data)) || copy(p, f.Data[off:]) < len(p) {
		return io.ErrUnexpectedEOF
	}
	return ctx.Err()
}

// OneVersion is a dataset whose only manifest has these bytes and the name of this version.
func OneVersion(version int64, manifest []byte) Memory {
	return Memory{strconv.FormatInt(version, 10) + lance.ManifestSuffix: manifest}
}

// V2Name returns the file name of a version, independently of the code under test.
func V2Name(version uint64) string {
	return strings.Repeat("0", 20-len(strconv.FormatUint(math.MaxUint64-version, 10))) +
		strconv.FormatUint(math.MaxUint64-version, 10) + lance.ManifestSuffix
}

// Msg builds a protobuf message field by field. As with append, two messages must
// not be built from one beginning.
type Msg []byte

// Num adds an unsigned number.
func (m Msg) Num(field protowire.Number, n uint64) Msg {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), n)
}

// Int adds a signed number.
func (m Msg) Int(field protowire.Number, n int64) Msg { return m.Num(field, uint64(n)) }

// Raw adds bytes, or a nested message.
func (m Msg) Raw(field protowire.Number, b []byte) Msg {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), b)
}

// Text adds a string.
func (m Msg) Text(field protowire.Number, s string) Msg { return m.Raw(field, []byte(s)) }

// Column is a top-level field description.
func Column(id int64, name, logicalType string) Msg {
	return Msg{}.Text(2, name).Int(3, id).Int(4, -1).Text(5, logicalType)
}

// Framed is a message behind its u32 length.
func Framed(m Msg) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(m))), m...) //nolint:gosec // no test builds 4 GiB
}

// Footer is the end of a manifest file.
func Footer(position uint64, major, minor uint16, magic string) []byte {
	b := binary.LittleEndian.AppendUint64(nil, position)
	b = binary.LittleEndian.AppendUint16(b, major)
	b = binary.LittleEndian.AppendUint16(b, minor)
	return append(b, magic...)
}

// File is a manifest file: an optional index section at offset 0, the manifest, the footer.
func File(manifest, indexes Msg) []byte {
	var b []byte
	if indexes != nil {
		b = Framed(indexes)
		manifest = manifest.Num(6, 0)
	}
	position := uint64(len(b))
	b = append(b, Framed(manifest)...)
	return append(b, Footer(position, 0, 2, "LANC")...)
}

// OneColumn is a minimal manifest of version 1 with one column, to be added to.
func OneColumn() Msg { return Msg{}.Raw(1, Column(0, "id", "int64")).Num(3, 1) }

// WantCode fails a test unless an error has a code, and its text has all the parts.
func WantCode(t testing.TB, err error, code lance.Code, parts ...string) {
	t.Helper()
	if lance.CodeOf(err) != code {
		t.Fatalf("got code %q (%v), want %q", lance.CodeOf(err), err, code)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the message %q does not say %q", err, part)
		}
	}
}
