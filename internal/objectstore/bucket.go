package objectstore

import (
	"context"
	"time"
)

const (
	// BlockSize is how much of an object one request reads.
	BlockSize = 8 << 20
	// maxResponse bounds what is read of any one answer of a store.
	maxResponse = 2 * BlockSize
)

// Bucket is one bucket of an object store. What is not there is fs.ErrNotExist. Other errors are an [*Error], or the
// context's own.
type Bucket interface {
	List(context.Context, Query) (Listing, error)
	// Get reads the bytes from one offset up to another. With a tag it fails if the object is another one by now.
	Get(ctx context.Context, key string, from, to int64, tag string) (data []byte, newTag string, err error)
	// Written returns when an object was written.
	Written(ctx context.Context, key string) (time.Time, error)
	// Sorted reports whether keys are listed in their order.
	Sorted() bool
}

// Query asks for the keys that begin with a prefix.
type Query struct {
	Prefix string
	Deep   bool   // also those in folders below; else only the folders
	Most   int32  // 0: what the store likes
	From   string // the next of the listing before
}

// Listing is one page of the answer to a Query.
type Listing struct {
	Objects []Object
	Folders []string // whole prefixes, with a slash at the end
	Next    string   // empty at the end
}

// Object is an entry of a Listing.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
	Tag      string // its ETag, if the store lists one
}

// GetExactly is [Bucket.Get], but fails if the store answers with more or fewer bytes.
func GetExactly(ctx context.Context, b Bucket, key string, from, to int64, tag string) (data []byte, newTag string, err error) {
	if from == to {
		return nil, tag, nil
	}
	data, newTag, err = b.Get(ctx, key, from, to, tag)
	if err == nil && int64(len(data)) != to-from {
		return nil, newTag, &Error{Reason: "the store did not answer with the part of the file that was asked for"}
	}
	return data, newTag, err
}
