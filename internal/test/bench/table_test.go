//go:build bench

package bench

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lancemaster/lancemaster/internal/job"
)

const (
	rowBytes, indexedRowBytes = 600, 24
	// smallRows is the size below which a compaction merges a fragment.
	smallRows = 100_000
)

// table is a simulated Lance table with one vector index. Only its manifests have content.
type table struct {
	objects   []object // by key
	version   uint64
	fragments []fragment
	indexed   int // the index covers so many of the first fragments
	segments  []segment
	nextID    uint32
}

type object struct {
	key     string // from the table's folder
	size    int64
	written time.Time
	data    []byte
}

type fragment struct {
	id      uint32
	rows    int64
	written time.Time
}

type segment struct {
	id      [16]byte
	covers  []uint32
	rows    int64
	written time.Time
}

func (t *table) find(key string) (int, bool) {
	return slices.BinarySearchFunc(t.objects, key, func(o object, key string) int { return strings.Compare(o.key, key) })
}

func (t *table) put(o object) {
	i, _ := t.find(o.key)
	t.objects = slices.Insert(t.objects, i, o)
}

func (t *table) newFragment(rows int64, now time.Time) fragment {
	id := t.nextID
	t.nextID++
	t.put(object{key: fmt.Sprintf("data/%d.lance", id), size: rows * rowBytes, written: now})
	return fragment{id, rows, now}
}

func (t *table) newSegment(covered []fragment, now time.Time) segment {
	id := randomHash()
	s := segment{id: [16]byte(id[:]), written: now}
	for _, f := range covered {
		s.covers, s.rows = append(s.covers, f.id), s.rows+f.rows
	}
	t.put(object{key: "_indices/" + job.UUID(s.id) + "/index.idx", size: s.rows * indexedRowBytes, written: now})
	return s
}

func (t *table) append(rows int64, now time.Time) {
	t.fragments = append(t.fragments, t.newFragment(rows, now))
}

// optimize indexes the fragments that were there at a time, in one segment with all others but the first.
func (t *table) optimize(asOf, now time.Time) (added []fragment) {
	from := t.indexed
	for t.indexed < len(t.fragments) && !t.fragments[t.indexed].written.After(asOf) {
		t.indexed++
	}
	if t.indexed > from {
		kept := min(len(t.segments), 1)
		t.segments = append(t.segments[:kept], t.newSegment(t.fragments[kept:t.indexed], now))
	}
	return t.fragments[from:t.indexed]
}

// compact merges the small fragments that are indexed, and remaps their segment.
func (t *table) compact(now time.Time) (merged int, rows int64) {
	from := slices.IndexFunc(t.fragments, func(f fragment) bool { return f.rows < smallRows })
	if merged = t.indexed - from; from < 0 || merged < 2 {
		return 0, 0
	}
	for _, f := range t.fragments[from:t.indexed] {
		rows += f.rows
	}
	t.fragments, t.indexed = slices.Replace(t.fragments, from, t.indexed, t.newFragment(rows, now)), from+1
	t.segments = append(t.segments[:1], t.newSegment(t.fragments[1:t.indexed], now))
	return merged, rows
}

// commit writes the next manifest.
func (t *table) commit(now time.Time) (transaction string) {
	t.version++
	transaction = randomUUID()
	m := message{}.
		sub(1, message{}.text(2, "id").number(3, 0).number(4, math.MaxUint64).text(5, "int64")).
		sub(1, message{}.text(2, "vector").number(3, 1).number(4, math.MaxUint64).text(5, "fixed_size_list:float:128"))
	for _, f := range t.fragments {
		file := message{}.text(1, fmt.Sprintf("%d.lance", f.id)).number(6, uint64(f.rows*rowBytes))
		m = m.sub(2, message{}.number(1, uint64(f.id)).sub(2, file).number(4, uint64(f.rows)))
	}
	m = m.number(3, t.version).number(6, 0).sub(7, message{}.number(1, uint64(now.Unix())).number(2, uint64(now.Nanosecond()))).
		text(12, fmt.Sprintf("%d-%s.txn", t.version-1, transaction)).sub(13, message{}.text(1, "lance").text(2, "13.0.0"))
	indexes := t.indexSection().framed()
	data := binary.LittleEndian.AppendUint64(slices.Concat(indexes, m.framed()), uint64(len(indexes)))
	data = append(data, "\x00\x00\x02\x00LANC"...)
	t.put(object{fmt.Sprintf("_versions/%020d.manifest", math.MaxUint64-t.version), int64(len(data)), now, data})
	return transaction
}

func (t *table) indexSection() (m message) {
	cosinePQ := message{}.number(1, 1).sub(4, message{}.number(1, 8).number(2, 16))
	for _, s := range t.segments {
		covers, _ := roaring.BitmapOf(s.covers...).ToBytes() // it writes to memory
		m = m.sub(1, message{}.sub(1, message{}.sub(1, s.id[:])).number(2, 1).text(3, "vector_idx").number(4, t.version-1).sub(5, covers).
			sub(6, message{}.text(1, "/lance.index.pb.VectorIndexDetails").sub(2, cosinePQ)).number(8, uint64(s.written.UnixMilli())).
			sub(10, message{}.text(1, "index.idx").number(2, uint64(s.rows*indexedRowBytes))))
	}
	return m
}

// message is an encoded protobuf message.
type message []byte

func (m message) number(field protowire.Number, n uint64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), n)
}

func (m message) sub(field protowire.Number, b []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), b)
}

func (m message) text(field protowire.Number, s string) message { return m.sub(field, []byte(s)) }

func (m message) framed() []byte {
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(m))), m...)
}
