package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"path"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// VectorDefinition reads that of a vector index from a segment's files, since old writers left it out of the manifest. It
// is empty if they do not tell the metric.
func (r *Reader) VectorDefinition(ctx context.Context, locator string, options map[string]string, uuid string) (lance.Definition, error) {
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (def lance.Definition, _ error) {
		var index struct {
			Type   string       `json:"type"`
			Metric lance.Metric `json:"distance_type"`
		}
		var storage []string // each is JSON again
		files, err := tablefs.ListFiles(ctx, in, lance.IndicesDir+uuid+"/")
		for _, f := range files {
			switch path.Base(f.Path) {
			case "index.idx":
				err = cmp.Or(err, readMetadata(ctx, in, f, "lance:index", &index))
			case "auxiliary.idx":
				err = cmp.Or(err, readMetadata(ctx, in, f, "storage_metadata", &storage))
			}
		}
		if err != nil || !index.Metric.Known() {
			return def, err
		}
		var codes struct {
			Bits       uint32 `json:"nbits"`
			SubVectors uint32 `json:"num_sub_vectors"`
		}
		if len(storage) > 0 {
			_ = json.Unmarshal([]byte(storage[0]), &codes) // only product quantization has these
		}
		def.Type, _ = indextype.Parse(index.Type)
		def.Set = lance.Parameters(lance.Index{Metric: index.Metric, NumBits: codes.Bits, NumSubVectors: codes.SubVectors}, nil)
		return def, nil
	})
}

func readMetadata(ctx context.Context, in tablefs.Folder, f tablefs.Entry, key string, into any) error {
	file, err := in.OpenFile(ctx, f)
	if err != nil {
		return err
	}
	defer file.Close()
	return lance.DecodeMetadata(ctx, file, key, into)
}
