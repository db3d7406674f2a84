package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	marksFile = "_lancemaster/jobs.json" // of the engine's maintenance/marks.py
	// maxMarksSize is far more than a worker writes.
	maxMarksSize = 64 << 10
)

// Marks returns the last job of each journal that has changed a table. A damaged file proves nothing, and so has none.
func (r *Reader) Marks(ctx context.Context, locator string, options map[string]string) ([]job.AuthorMark, error) {
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) ([]job.AuthorMark, error) {
		object, err := in.OpenPath(ctx, marksFile)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		defer object.Close()
		content := make([]byte, min(object.Size(), maxMarksSize))
		if len(content) == 0 {
			return nil, nil
		}
		if err := object.ReadRange(ctx, content, 0); err != nil {
			return nil, err
		}
		var marks []job.AuthorMark
		if json.Unmarshal(content, &marks) != nil {
			return nil, nil // the next job replaces it
		}
		return marks, nil
	})
}
