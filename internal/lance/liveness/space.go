package liveness

import (
	"cmp"
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Space says what a table's files are for, in bytes. A file counts for the first of these fields that needs it. For a long
// history, the split between them is an estimate.
type Space struct {
	Stored int64 `json:"stored_bytes" doc:"of all files, except those of branches, managed blobs and a MemWAL"`
	Live   int64 `json:"live_bytes" doc:"that the newest version needs, and what no cleanup removes"`

	Tags         int64 `json:"tag_bytes,omitzero"`
	Branches     int64 `json:"branch_bytes,omitzero"`
	Clones       int64 `json:"clone_bytes,omitzero"`
	Detached     int64 `json:"detached_bytes,omitzero" doc:"for detached versions, and for tables inside this one's folder"`
	Recoverable  int64 `json:"recoverable_bytes,omitzero" doc:"of recoverable_files, and of the versions through which their rows can come back"`
	LostTags     int64 `json:"lost_tag_bytes,omitzero" doc:"of versions that one of lost_tags can have named"`
	Jobs         int64 `json:"job_bytes,omitzero" doc:"for unfinished jobs, with the checkpoints of builds"`
	Retention    int64 `json:"retention_bytes,omitzero"`
	Handles      int64 `json:"open_handle_bytes,omitzero"`
	LateDeletes  int64 `json:"late_delete_bytes,omitzero" doc:"of the versions through which a late delete is followed, until it is applied or given up"`
	ColumnChange int64 `json:"column_change_bytes,omitzero" doc:"of column_change_version"`
	Conflicts    int64 `json:"conflict_check_bytes,omitzero" doc:"of the few versions against which the writes of stale handles are checked"`
	Expired      int64 `json:"expired_bytes,omitzero" doc:"of versions that nothing holds"`

	Orphans       int64 `json:"orphan_bytes,omitzero" doc:"that no version names, and that are old enough to go"`
	RecentOrphans int64 `json:"recent_orphan_bytes,omitzero" doc:"that no version names yet: a write may be in flight"`

	ExpiredVersions int64 `json:"expired_versions,omitzero"`
	DeletedRows     int64 `json:"deleted_row_bytes,omitzero" doc:"the part of live_bytes that deleted rows take, estimated"`
	DeadColumns     int64 `json:"dead_column_bytes,omitzero" doc:"the part of live_bytes in columns that were dropped or rewritten"`
	Overhead        int64 `json:"fragment_overhead_bytes,omitzero" doc:"the part of live_bytes that merging its fragments would save, estimated"`
	Pinned          int64 `json:"pinned_bytes,omitzero" doc:"of rows and indexes that would stay after a compaction: in the source of a clone, or for a tag, a lost tag, a branch, a clone, a detached version, recoverable rows, a job or a column change"`
	Spared          int64 `json:"spared_bytes,omitzero" doc:"the part of pinned_bytes for a tag, a branch or a clone; a compaction leaves those files alone"`
	KeptWaste       int64 `json:"kept_waste_bytes,omitzero" doc:"the part of deleted_row_bytes and dead_column_bytes in those files"`
	DroppedColumns  bool  `json:"dropped_columns,omitzero" doc:"data files hold columns that were dropped or rewritten"`
	Wasteful        bool  `json:"-"` // some fragment is worth a rewrite for these columns, or for its deleted rows
	CompactionSaves bool  `json:"compaction_saves,omitzero" doc:"a compaction and a cleanup would make it smaller"`

	LostTagNames        []string `json:"lost_tags,omitzero" doc:"that a repair has set aside, and that were not created again"`
	RecoverableFiles    []string `json:"recoverable_files,omitzero" doc:"that are back after a repair has dropped their rows"`
	ColumnChangeVersion int64    `json:"column_change_version,omitzero" doc:"stays for 31 days after the columns have changed, so that an append with the old ones fails"`
	ForeignIndex        string   `json:"foreign_index,omitzero" doc:"the folder of an index that Lance does not know, such as one of Tantivy; it rules out a compaction"`

	Kept Kept `json:"-"`
}

// Dead is all that the rows and indexes of the newest version do not need.
func (s Space) Dead() int64 { return s.Stored - s.Live + s.DeletedRows + s.DeadColumns }

// Rewritable is what a compaction of all fragments would save, except those that it spares.
func (s Space) Rewritable() int64 {
	return max(s.DeletedRows+s.DeadColumns-s.KeptWaste, 0) + s.Overhead
}

// Doubled is what would stay beside its copy after that compaction.
func (s Space) Doubled() int64 { return s.Pinned - s.Spared }

// Removable is what a cleanup removes.
func (s Space) Removable() int64 { return s.Expired + s.Orphans }

// Compactable estimates what a compaction frees.
func (s Space) Compactable() int64 {
	if !s.CompactionSaves {
		return 0
	}
	return max(s.Rewritable()-s.Doubled(), 0)
}

// Keep are what keeps the old files of a table, beside its tags and branches.
type Keep struct {
	At           time.Time
	Keep         time.Duration
	FreshHandles bool
	JobsFrom     int64 // jobs need this version and all later ones; 0: none
	Clones       []discover.Clone
	OrphanAge    time.Duration // orphans go once none was written for so long; 0: each after OrphanAge
}

// Measure lists all files of a table, and says what holds them. health.CompactionSaves fills in that field.
func Measure(ctx context.Context, r *inspect.Reader, locator string, options map[string]string, h Keep) (Space, error) {
	ctx = tablefs.WithOneListing(ctx, locator)
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (Space, error) {
		terms, err := h.terms(ctx, in, locator)
		if err != nil {
			return Space{}, err
		}
		_, space, err := preview(ctx, in, terms)
		if err != nil {
			return Space{}, err
		}
		d, err := openWithBlobs(ctx, r, in)
		if err == nil && space.Spared > 0 {
			space.Kept, err = readKept(ctx, in, locator, h.Clones)
		}
		if err != nil {
			return Space{}, err
		}
		space.addFragments(ctx, in, space.Kept.Mark(d))
		head, err := inspect.LatestOutline(ctx, in, true)
		if err != nil {
			return Space{}, err
		}
		space.addBorrowed(head)
		return space.Space, nil
	})
}

func openWithBlobs(ctx context.Context, r *inspect.Reader, in tablefs.Folder) (*lance.Dataset, error) {
	d, err := inspect.OpenSource(ctx, in, true)
	if err != nil {
		return nil, err
	}
	return r.WithBlobs(ctx, in, d)
}

// terms finds the versions that open handles and clones need, as the leader does before it sends a cleanup.
func (h Keep) terms(ctx context.Context, in tablefs.Folder, locator string) (Terms, error) {
	t := Terms{At: h.At, Retention: h.Keep, JobsFrom: h.JobsFrom, sample: previewSample}
	if h.OrphanAge > 0 {
		t.OrphanAge = &h.OrphanAge
	}
	if !h.FreshHandles {
		written, err := lastWritten(ctx, in)
		if err != nil {
			return t, err
		}
		t.HandlesFrom = max(written.Version, 1)
	}
	if len(h.Clones) == 0 {
		return t, nil
	}
	s, err := takeInventory(ctx, in)
	if err == nil {
		t.Lent, err = s.lent(ctx, locator, h.Clones, nil)
	}
	return t, err
}

// Stored adds up the sizes of a table's files, and reads none.
func Stored(ctx context.Context, files *tablefs.FS, locator string, options map[string]string) (int64, error) {
	return tablefs.InDataset(ctx, files, locator, options, tablefs.StoredBytes)
}

// addBorrowed counts the files that a compaction would copy from the source of a clone. One without a noted size
// may outweigh any saving.
func (s *account) addBorrowed(head *lance.Outline) {
	for _, r := range head.Refs {
		if r.Borrowed && head.Bases[r.Base].Dataset && lance.Rewritable(r.Path) {
			s.Pinned += cmp.Or(r.Size, s.Stored+1)
		}
	}
}

// columnOverhead is the least that a column adds to each data file, in metadata and padding.
const columnOverhead = 150

func (s *account) addFragments(ctx context.Context, in tablefs.Folder, d *lance.Dataset) {
	waste := inspect.Weigh(ctx, in, d, s.Live/int64(max(len(d.Fragments), 1)))
	s.DeadColumns = min(waste.DeadColumns, s.Live)
	s.DeletedRows = min(waste.DeletedRows, s.Live-s.DeadColumns)
	s.KeptWaste = min(waste.Kept, s.DeadColumns+s.DeletedRows)
	s.Overhead = min(int64(max(len(d.Fragments)-len(s.Kept.Fragments)-1, 0)*len(d.Fields)*columnOverhead), s.Live-s.DeadColumns-s.DeletedRows)
	s.DroppedColumns = d.DeadColumns
	s.Wasteful = waste.Pays
}
