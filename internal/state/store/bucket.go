package store

import (
	"bytes"
	"iter"
	"sort"

	"go.etcd.io/bbolt"
)

// search asks for the key that is nearest to one, in one direction.
type search struct {
	from   []byte
	down   bool
	strict bool // from itself does not count
}

// meets reports whether a key lies in the direction of the search.
func (s search) meets(key []byte) bool {
	order := bytes.Compare(key, s.from)
	return order == 0 && !s.strict || order != 0 && order < 0 == s.down
}

// before reports whether the search meets key a earlier than key b.
func (s search) before(a, b []byte) bool { return !search{from: b, down: s.down}.meets(a) }

// bucket shows a bucket's entries, whether they are in the memtable or in the file, packed or not. A damaged block ends
// a search, and fails the Reader.
type bucket struct {
	r      *Reader
	n      int
	cursor *bbolt.Cursor
	block  []entry // the one that was read last
	at     int     // the entry in it that was found last
}

// get returns a key's value, or nil.
func (b *bucket) get(key []byte) []byte {
	s := search{from: key}
	if n := b.nearestUnflushed(s); n != nil && bytes.Equal(n.key, key) {
		return n.value
	}
	if e := b.nearestStored(s); bytes.Equal(e.key, key) {
		return e.value
	}
	return nil
}

// all yields the entries in the order of their keys.
func (b *bucket) all() iter.Seq2[[]byte, []byte] { return b.walk(search{}) }

// prefixed yields the entries whose keys begin with a prefix, in order.
func (b *bucket) prefixed(prefix []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for k, v := range b.walk(search{from: prefix}) {
			if !bytes.HasPrefix(k, prefix) || !yield(k, v) {
				return
			}
		}
	}
}

// walk yields the entries that a search meets, the nearest first.
func (b *bucket) walk(s search) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for e := b.nearest(s); e.key != nil && yield(e.key, e.value); {
			e = b.nearest(search{from: e.key, down: s.down, strict: true})
		}
	}
}

// nearest returns the first entry that a search meets. Its key is nil if there is none.
func (b *bucket) nearest(s search) entry {
	for {
		stored, n := b.nearestStored(s), b.nearestUnflushed(s)
		if n == nil || stored.key != nil && s.before(stored.key, n.key) {
			return stored
		}
		if n.value != nil {
			return n.entry
		}
		s.from, s.strict = n.key, true
	}
}

// nearestUnflushed is nearest for the memtables alone, deletions included.
func (b *bucket) nearestUnflushed(s search) *node {
	n, older := b.r.mem.trees[b.n].nearest(s), b.r.frozen.trees[b.n].nearest(s)
	if n == nil || older != nil && s.before(older.key, n.key) {
		return older
	}
	return n
}

// nearestStored is nearest for the file alone.
func (b *bucket) nearestStored(s search) entry {
	if s.strict && !s.down && b.at+1 < len(b.block) && bytes.Equal(b.block[b.at].key, s.from) { // a step of a walk
		b.at++
		return b.block[b.at]
	}
	if n := len(b.block); n > 0 && bytes.Compare(b.block[0].key, s.from) <= 0 && bytes.Compare(s.from, b.block[n-1].key) <= 0 {
		if e := b.nearestAtHand(s); e.key != nil {
			return e
		}
	}
	if b.cursor == nil {
		b.cursor = b.r.tx.Bucket(bucketNames[b.n]).Cursor()
	}
	// Only this block can have s.from. If it has no answer, its neighbour does.
	key, value := b.cursor.Seek(s.from)
	if e := b.nearestIn(key, value, s); e.key != nil {
		return e
	}
	switch {
	case key == nil && s.down:
		key, value = b.cursor.Last()
	case s.down:
		key, value = b.cursor.Prev()
	case key != nil:
		key, value = b.cursor.Next()
	}
	return b.nearestIn(key, value, s)
}

func (b *bucket) nearestIn(key, value []byte, s search) entry {
	if key == nil || b.r.err != nil {
		return entry{}
	}
	if n := len(b.block); n == 0 || !bytes.Equal(b.block[n-1].key, key) {
		b.block, b.r.err = unpack(b.n, key, value)
	}
	return b.nearestAtHand(s)
}

func (b *bucket) nearestAtHand(s search) entry {
	i := sort.Search(len(b.block), func(i int) bool { return s.meets(b.block[i].key) != s.down })
	if s.down {
		i--
	}
	if i < 0 || i == len(b.block) {
		return entry{}
	}
	b.at = i
	return b.block[i]
}
