package liveness

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// RepairsFolder has a folder for each repair of a table. The engine's integrity/record.py writes their records.
const RepairsFolder = "_lancemaster/repairs"

// repairRecord is the part of a record that a cleanup goes by.
type repairRecord struct {
	Undone  []any
	Tags    [][2]any // the file of a damaged tag, and the newest version that it can have named
	Dropped [][2]any // a damaged file whose rows were taken out of the table, and the job
	Commits []struct {
		Branch string
		After  int64
	}

	written time.Time
}

// before returns the version of the main branch that the repair has begun with, or 0.
func (r repairRecord) before() int64 {
	for _, c := range r.Commits {
		if c.Branch == "" {
			return c.After
		}
	}
	return 0
}

func isRepairRecord(file string) bool {
	return strings.HasPrefix(file, RepairsFolder+"/") && path.Base(file) == "record.json"
}

// readRepairs returns the records of the repairs that were not undone.
func (a *account) readRepairs(ctx context.Context) (records []repairRecord, _ error) {
	for _, f := range a.repairs {
		record, err := readRepairRecord(ctx, a.Folder, f)
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", safetext.ShortQuote(f.Path), err)
		}
		if len(record.Undone) == 0 {
			records = append(records, record)
		}
	}
	return records, nil
}

// lostTags returns the tags that a repair has set aside and nobody has created again, and the newest version that one of
// them can have named.
func (a *account) lostTags(records []repairRecord) (names []string, newest int64) {
	for _, record := range records {
		for _, tag := range record.Tags {
			file, _ := tag[0].(string)
			version, _ := tag[1].(float64)
			if !a.refs[file] {
				escaped := strings.TrimSuffix(path.Base(file), ".json")
				name, _ := url.PathUnescape(escaped) // it is empty if Lance has not named the file
				names = append(names, cmp.Or(name, escaped))
				newest = max(newest, int64(version))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), newest
}

// readRepairRecord takes a damaged record for an empty one, as the engine does.
func readRepairRecord(ctx context.Context, in tablefs.Folder, f tablefs.Entry) (repairRecord, error) {
	if f.Size == 0 {
		return repairRecord{}, nil
	}
	record := repairRecord{written: f.Modified}
	err := readJSON(ctx, in, f, &record)
	_, malformed := errors.AsType[*json.SyntaxError](err)
	_, mistyped := errors.AsType[*json.UnmarshalTypeError](err)
	if malformed || mistyped || errors.Is(err, fs.ErrNotExist) {
		return repairRecord{}, nil
	}
	return record, err
}
