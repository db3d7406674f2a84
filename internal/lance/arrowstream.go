package lance

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
)

var errNoArrow = errors.New("no valid Arrow stream")

// StreamRows counts the rows of an Arrow IPC stream from the headers of its messages.
func StreamRows(ctx context.Context, o Object) (rows int64, _ error) {
	const (
		headerType, header, bodyLength = 1, 2, 3 // fields of a message
		recordBatch                    = 3       // a type of header, whose first field counts the rows
	)
	for at := int64(0); at < o.Size(); {
		var prefix [8]byte
		if err := o.ReadRange(ctx, prefix[:], at); err != nil {
			return 0, err
		}
		size := int64(binary.LittleEndian.Uint32(prefix[4:]))
		if binary.LittleEndian.Uint32(prefix[:]) != math.MaxUint32 || size > MaxMessage {
			return 0, errNoArrow
		}
		if size == 0 {
			break
		}
		at += int64(len(prefix))
		b := make(flatBuffer, size)
		if err := o.ReadRange(ctx, b, at); err != nil {
			return 0, err
		}
		at += size
		message := b.follow(0)
		var length int64
		if b.number(b.field(message, headerType), 1) == recordBatch {
			length = b.number(b.field(b.follow(b.field(message, header)), 0), 8)
		}
		body := b.number(b.field(message, bodyLength), 8)
		if body < 0 || body > o.Size()-at || length < 0 || length > math.MaxUint32 {
			return 0, errNoArrow
		}
		rows += length
		at += body
	}
	return rows, nil
}

// flatBuffer is a FlatBuffers message. What lies outside of it reads as 0, like a field that is left out.
type flatBuffer []byte

func (b flatBuffer) number(at, width int64) int64 {
	var padded [8]byte
	if at >= 0 && at+width <= int64(len(b)) {
		copy(padded[:], b[at:at+width])
	}
	return signed(binary.LittleEndian.Uint64(padded[:]))
}

func (b flatBuffer) follow(at int64) int64 { return at + b.number(at, 4) }

// field returns the position of a table's field, or -1.
func (b flatBuffer) field(table, n int64) int64 {
	vtable := table - int64(int32(b.number(table, 4))) //nolint:gosec // this offset is signed
	slot := 4 + 2*n
	if offset := b.number(vtable+slot, 2); offset != 0 && slot < b.number(vtable, 2) {
		return table + offset
	}
	return -1
}
