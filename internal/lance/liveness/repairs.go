package liveness

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// RepairsFolder has a folder for each repair of a table. The engine's integrity/record.py writes their records.
const RepairsFolder = "_lancemaster/repairs"

// repairRecord is the part of a record that a cleanup goes by.
type repairRecord struct {
	Time    time.Time // rounded down to seconds
	Undone  []any
	Tags    [][2]any // the file of a damaged tag, and the newest version that it can have named
	Dropped [][2]any // a damaged file whose rows were taken out of the table, and the job
	Commits []struct {
		Branch string
		After  int64
	}

	written time.Time
}

type droppedFile struct {
	path string
	job  int64
}

func (r repairRecord) dropped() (files []droppedFile) {
	for _, entry := range r.Dropped {
		path, _ := entry[0].(string)
		job, _ := entry[1].(float64)
		files = append(files, droppedFile{path, int64(job)})
	}
	return files
}

// before returns the version of the main branch that the repair has begun with, or 0.
func (r repairRecord) before() (version int64) {
	for _, c := range r.Commits {
		if c.Branch == "" && (version == 0 || c.After < version) {
			version = c.After
		}
	}
	return version
}

// readRepairs returns the records among a table's files of the repairs that were not undone. Of a damaged one, it takes what it can.
func readRepairs(ctx context.Context, in tablefs.Folder, files []tablefs.Entry) (records []repairRecord, _ error) {
	for _, f := range files {
		if !strings.HasPrefix(f.Path, RepairsFolder+"/") || path.Base(f.Path) != "record.json" {
			continue
		}
		content, err := readWhole(ctx, in, f)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		record := repairRecord{written: f.Modified}
		_ = json.Unmarshal(content, &record)
		if len(record.Undone) == 0 {
			records = append(records, record)
		}
	}
	return records, nil
}

// lostTags returns the tags that a repair has set aside and nobody has created again, and the newest version that one of
// them can have named.
func (p *Plan) lostTags() (names []string, last int64) {
	for _, record := range p.repairs {
		for _, tag := range record.Tags {
			file, _ := tag[0].(string)
			version, _ := tag[1].(float64)
			if !p.has(file) {
				names = append(names, unescaped(strings.TrimSuffix(path.Base(file), ".json")))
				last = max(last, int64(version))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), last
}
