package store

import "bytes"

// entry is a key and its value. A value is nil only in the memtable, where it marks a deletion.
type entry struct{ key, value []byte }

// memtable holds what was written since the last flush, in one tree for each bucket. A copy of it is a snapshot: a
// transaction changes only the nodes that it has made itself.
type memtable struct {
	trees   [bucketCount]*node
	version uint64 // of the transaction that writes, or wrote last
	size    int    // about how many bytes were written
}

// node is a node of an AA tree. Nothing is ever removed from one.
type node struct {
	entry
	left, right *node
	level       int
	version     uint64
}

const nodeSize = 80

func (m *memtable) set(bucket int, e entry) {
	m.trees[bucket] = m.trees[bucket].with(e, m.version)
	m.size += nodeSize + len(e.key) + len(e.value)
}

// with returns the tree with an entry set. It copies the nodes on the way there that are of another version. Only
// those are rotated.
func (n *node) with(e entry, version uint64) *node {
	if n == nil {
		return &node{entry: e, level: 1, version: version}
	}
	if n.version != version {
		n = new(*n)
		n.version = version
	}
	switch order := bytes.Compare(e.key, n.key); {
	case order < 0:
		n.left = n.left.with(e, version)
	case order > 0:
		n.right = n.right.with(e, version)
	default:
		n.entry = e
	}
	if l := n.left; l != nil && l.level == n.level {
		n.left, l.right = l.right, n
		n = l
	}
	if r := n.right; r != nil && r.right != nil && r.right.level == n.level {
		n.right, r.left = r.left, n
		r.level++
		n = r
	}
	return n
}

// nearest returns the first node that a search meets, or nil.
func (n *node) nearest(s search) (found *node) {
	for n != nil {
		met := s.meets(n.key)
		if met {
			found = n
		}
		if met == s.down {
			n = n.right
		} else {
			n = n.left
		}
	}
	return found
}

// appendTo appends the tree's entries in the order of their keys.
func (n *node) appendTo(entries []entry) []entry {
	if n == nil {
		return entries
	}
	return n.right.appendTo(append(n.left.appendTo(entries), n.entry))
}
