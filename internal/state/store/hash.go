package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/lancemaster/lancemaster/internal/job"
)

// Hash sums everything that must be equal on every node that has applied the same commands: all buckets in key order.
// It leaves out the applied position, which also moves with entries that are not commands. It skips empty buckets,
// since another build may have more or fewer of them. How entries are packed
// does not show.
func (r *Reader) Hash() (job.Hash, error) {
	sum := sha256.New()
	for n := range bucketCount {
		b := r.bucket(n)
		if b.nearest(search{}).key == nil {
			continue
		}
		addPart(sum, bucketNames[n])
		for k, v := range b.all() {
			if n != bucketMeta || !bytes.Equal(k, metaApplied) {
				addPart(sum, k)
				addPart(sum, v)
			}
		}
	}
	var h job.Hash
	sum.Sum(h[:0])
	return h, r.err
}

func addPart(sum hash.Hash, part []byte) {
	var size [4]byte
	binary.BigEndian.PutUint32(size[:], uint32(len(part))) //nolint:gosec // bounded by bbolt below 2 GiB
	sum.Write(size[:])
	sum.Write(part)
}
