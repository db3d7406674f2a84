package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// A block is a run of entries, stored as one value under the last of their keys. It begins with one of these marks.
// Each entry follows as
//
//	uvarint  bytes that its key shares with the key before
//	uvarint  length of the rest of the key, and that rest
//	uvarint  length of the value, and the value
//
// No other value of a packed bucket begins with a mark: it is a CBOR map, begins with a small number, or is empty. Such a value
// counts as a block of one entry, so a file from before packLevel needs no conversion.
const (
	markPlain byte = 0xFE
	markZstd  byte = 0xFF
)

// packLevel is the feature level from which blocks are written. Below it, older builds must be able to read the file.
const packLevel = 2

// packing says how a bucket's blocks are written.
type packing struct {
	size     int // a block is split when it has twice as many bytes, before compression
	compress bool
}

// packings has the buckets that grow with the number of jobs or tables. Those that are written at random places get small blocks.
var packings = [bucketCount]packing{
	bucketJobs: {8 << 10, true}, bucketHistory: {4 << 10, true}, bucketWatch: {2 << 10, true},
	bucketClosed: {size: 400}, bucketRequests: {size: 400}, bucketPostings: {size: 400},
	bucketInventory: {8 << 10, true}, bucketLists: {1 << 10, true},
}

// maxBlock bounds the memory that a damaged block can claim.
const maxBlock = 4 * journal.MaxSize

var compressor, decompressor = func() (*zstd.Encoder, *zstd.Decoder) {
	// The options are constants, so there is no error.
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(64<<10))
	d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxBlock))
	e.EncodeAll([]byte{0}, nil) // the first use makes a channel, which must not belong to one test's synctest bubble
	return e, d
}()

// pack returns the blocks for some sorted entries. They are of about equal size, so that none is tiny.
func (p packing) pack(entries []entry) (blocks []entry) {
	var previous []byte
	total := 0
	for _, e := range entries {
		total += 3 + len(e.key) - shared(previous, e.key) + len(e.value)
		previous = e.key
	}
	size := total / max(1, total/p.size)
	for len(entries) > 0 {
		b := append(make([]byte, 0, size+size/4), markPlain)
		for previous = nil; len(entries) > 0 && (len(b) <= size || total < 2*p.size); entries = entries[1:] {
			e := entries[0]
			n := shared(previous, e.key)
			b = appendSized(appendSized(binary.AppendUvarint(b, uint64(n)), e.key[n:]), e.value)
			previous = e.key
		}
		if p.compress {
			b = compressor.EncodeAll(b[1:], append(make([]byte, 0, len(b)/2), markZstd))
		}
		blocks = append(blocks, entry{previous, b})
	}
	return blocks
}

func shared(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func appendSized(b, part []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(part))), part...)
}

// unpack returns the entries, at least one, of what a bucket stores under a key.
func unpack(bucket int, key, value []byte) ([]entry, error) {
	if packings[bucket].size == 0 || len(value) == 0 || value[0] < markPlain {
		return []entry{{key, present(value)}}, nil
	}
	entries, err := decodeBlock(value)
	if err == nil && (len(entries) == 0 || !bytes.Equal(entries[len(entries)-1].key, key)) {
		err = errors.New("it does not end with its key")
	}
	if err != nil {
		return nil, fmt.Errorf("block %x of bucket %s is damaged: %w", key, bucketNames[bucket], err)
	}
	return entries, nil
}

func decodeBlock(block []byte) (entries []entry, err error) {
	b := block[1:]
	if block[0] == markZstd {
		if b, err = decompressor.DecodeAll(b, nil); err != nil {
			return nil, err
		}
	}
	// The first pass finds the sizes, so that all keys fit into one allocation.
	count, keyBytes := 0, 0
	for rest, last := b, 0; len(rest) > 0; count++ {
		var n uint64
		var suffix []byte
		if n, suffix, _, rest = cutEntry(rest); rest == nil || n > uint64(last) {
			return nil, errors.New("an entry is cut off")
		}
		last = int(n) + len(suffix)
		keyBytes += last
	}
	entries = make([]entry, count)
	keys := make([]byte, 0, keyBytes)
	var previous []byte
	for i := range entries {
		n, suffix, value, rest := cutEntry(b)
		keys = append(append(keys[len(keys):], previous[:n]...), suffix...)
		if bytes.Compare(previous, keys) >= 0 {
			return nil, errors.New("its keys are out of order")
		}
		previous, b = keys[:len(keys):len(keys)], rest
		entries[i] = entry{previous, value}
	}
	return entries, nil
}

// cutEntry reads one entry of a block. rest is nil if it is not whole.
func cutEntry(b []byte) (shared uint64, suffix, value, rest []byte) {
	shared, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, nil, nil
	}
	suffix, rest = cutSized(b[n:])
	value, rest = cutSized(rest)
	return shared, suffix, value, rest
}

func cutSized(b []byte) (part, rest []byte) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil
	}
	return b[n:][:size:size], b[n:][size:]
}

// present tells an empty value from a missing one.
func present(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}
