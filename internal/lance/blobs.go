package lance

import (
	"context"
	"sync"
)

// blobExtension is the Arrow extension type of a column whose large values are in files of their own. Those lie in a folder
// that is named after their data file, and no manifest has their sizes.
const blobExtension = "lance.blob.v2"

const (
	// fewBlobFolders are listed one by one. For more, one listing of all data files takes fewer requests.
	fewBlobFolders = 8
	// maxBlobSizes bounds their cache.
	maxBlobSizes = 1 << 18
)

// noteBlobFolder takes in a data file of the fragment that is being decoded.
func (d *Dataset) noteBlobFolder(dataFile value) {
	if d.blobFolders == nil {
		d.blobFolders = map[string]int{}
	}
	var o outliner // a file that cannot be decoded fails where its size is read
	d.blobFolders[unit(dataDir+o.fields(dataFile).text(1))] = len(d.Fragments)
}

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

// withBlobs adds the blob files to the sizes of a dataset's fragments.
func (r *Reader) withBlobs(ctx context.Context, in folder, d *Dataset) (*Dataset, error) {
	sizes := map[string]int64{}
	var unknown []string
	for name, at := range d.blobFolders {
		if bytes, known := r.blobs.get(name); known {
			sizes[name] = bytes
		} else if d.Fragments[at].Bytes != BytesUnknown {
			unknown = append(unknown, name+"/")
		}
	}
	if len(unknown) > fewBlobFolders {
		unknown = []string{dataDir}
		clear(sizes)
	}
	for _, sub := range unknown {
		err := in.walk(ctx, sub, func(f entry) bool {
			if name := unit(f.path); f.path != name+Suffix {
				sizes[name] += f.size
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	for name, at := range d.blobFolders {
		if f := &d.Fragments[at]; f.Bytes != BytesUnknown {
			f.Bytes += sizes[name]
			r.blobs.put(name, sizes[name])
		}
	}
	d.blobFolders = nil
	return d, nil
}
