package tablefs

import (
	"crypto/sha256"
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	// A Cache has two generations. It drops the older one when the newer one has this many bytes, or is this old.
	generationBytes, generationAge = 16 << 20, 5 * time.Minute
	// maxCachedFile is the size of a manifest with about 20,000 fragments.
	maxCachedFile = 2 << 20
	// entryBytes is what an entry takes beside its key and its content.
	entryBytes = 192
)

// Cache keeps the metadata files that were read from object stores. A file is served from it only to a reader whose own
// listing shows the same ETag, size and time, so it hides no change. The zero value is ready for use, also by several at once.
type Cache struct {
	mu         sync.Mutex
	young, old map[identity][]byte
	bytes      int       // of young
	began      time.Time // when young was empty
}

// identity names one content of one object, as one set of storage options may read it.
type identity struct {
	access   access
	key      string
	tag      Tag
	size     int64
	modified int64
}

// access is a digest of a bucket's locator and storage options.
type access [sha256.Size]byte

func accessOf(bucket string, options map[string]string) access {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q", bucket, options))
}

// Tag is a hash of an ETag, which would double the memory of a listing. It is 0 where there is none.
type Tag uint64

var tagSeed = maphash.MakeSeed()

// tagOf ignores the quotes, which Azure writes in a header and not in a listing.
func tagOf(etag string) Tag {
	etag = strings.Trim(etag, `"`)
	if etag == "" {
		return 0
	}
	return Tag(maphash.String(tagSeed, etag))
}

// takes reports whether a listed file is small metadata whose content can be told from any other.
func (c *Cache) takes(f Entry) bool {
	return c != nil && f.Tag != 0 && f.Size <= maxCachedFile && !lance.Rewritable(f.Path)
}

// get returns nil for a file that it lacks. Nobody may change the content.
func (c *Cache) get(id identity) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.age()
	if content := c.young[id]; content != nil {
		return content
	}
	return c.old[id]
}

func (c *Cache) put(id identity, content []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.age()
	c.young[id] = content
	c.bytes += cap(content) + len(id.key) + entryBytes
}

// age lets no file stay for long, so that a lost permission to read shows soon.
func (c *Cache) age() {
	age := time.Since(c.began)
	if c.bytes < generationBytes && age < generationAge {
		return
	}
	c.old = c.young
	if age >= 2*generationAge {
		c.old = nil
	}
	c.young = map[identity][]byte{}
	c.bytes = 0
	c.began = time.Now()
}
