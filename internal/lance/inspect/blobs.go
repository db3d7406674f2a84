package inspect

import (
	"context"
	"sync"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// fewBlobFolders are listed one by one. For more, one listing of all data files takes fewer requests.
	fewBlobFolders = 8
	// maxBlobSizes bounds their cache.
	maxBlobSizes = 1 << 18
)

// blobSizes caches the bytes in blob folders. Their names are random, and they never change once they are committed.
type blobSizes struct {
	mu    sync.Mutex
	bytes map[string]int64
}

func (c *blobSizes) get(folder string) (bytes int64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes, known = c.bytes[folder]
	return bytes, known
}

func (c *blobSizes) put(folder string, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes == nil || len(c.bytes) >= maxBlobSizes {
		c.bytes = map[string]int64{}
	}
	c.bytes[folder] = bytes
}

// WithBlobs adds the blob files to the sizes of a dataset's fragments.
func (r *Reader) WithBlobs(ctx context.Context, in tablefs.Folder, d *lance.Dataset) (*lance.Dataset, error) {
	sizes := map[string]int64{}
	var unknown []string
	for name, at := range d.BlobFolders {
		if bytes, known := r.blobs.get(name); known {
			sizes[name] = bytes
		} else if d.Fragments[at].Bytes != lance.BytesUnknown {
			unknown = append(unknown, name+"/")
		}
	}
	if len(unknown) > fewBlobFolders {
		unknown = []string{lance.DataDir}
		clear(sizes)
	}
	for _, sub := range unknown {
		err := in.Walk(ctx, sub, func(f tablefs.Entry) bool {
			if name := lance.Unit(f.Path); f.Path != name+lance.Suffix {
				sizes[name] += f.Size
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	for name, at := range d.BlobFolders {
		if f := &d.Fragments[at]; f.Bytes != lance.BytesUnknown {
			f.Bytes += sizes[name]
			r.blobs.put(name, sizes[name])
		}
	}
	d.BlobFolders = nil
	return d, nil
}
