package store

import (
	"encoding/binary"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
)

// Requests returns the jobs that were admitted under a request id, whoever created them. It costs two seeks for each
// creator.
func (r *Reader) Requests(requestID string) (ids []job.ID, err error) {
	b := r.bucket(bucketRequests)
	for e := b.nearest(search{}); e.key != nil; {
		if len(e.key) < 2 || len(e.key) < 2+int(binary.BigEndian.Uint16(e.key)) {
			return nil, fmt.Errorf("the request index holds the key %x, which names no creator", e.key)
		}
		creator := string(e.key[2 : 2+int(binary.BigEndian.Uint16(e.key))])
		id, found, err := r.Request(creator, requestID)
		if err != nil {
			return nil, err
		}
		if found {
			ids = append(ids, id)
		}
		// Request ids are UTF-8, so all keys of this creator sort before this one.
		e = b.nearest(search{from: requestKey(creator, "\xff"), strict: true})
	}
	return ids, nil
}
