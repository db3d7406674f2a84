package inspect

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// History is what the versions of a table say of the applications that write it.
type History struct {
	Writers     []job.Writer
	Newer       job.Writer     // of the last commit of any kind by a newer Lance than the workers'
	Created     times.Millis   // 0: version 1 was not seen
	Overwritten times.Millis   // when its content was last replaced, which drops all indexes
	Rollbacks   Rollbacks      // it is replaced, never changed
	Rewrite     ColumnRewrite  // the newest large one
	AutoCleanup bool           // the table has Lance clean up within commits
	Engine      readers.Engine // that has changed its rows
	// Builds are the application's recent builds of indexes. DoubtfulBuilds may be an optimize of ours instead.
	Builds, DoubtfulBuilds []job.AppBuild
	// Rebuilt says when an application whose upserts are unsafe may last have built each index. It is replaced, never changed.
	Rebuilt map[string]times.Millis
	// Split is the newest version in which a Lance has written an index that splits partitions whatever their target size.
	Split   int64
	Version int64                // the newest one that was considered
	marked  readers.LanceVersion // the oldest reader at the last cleanup, if no version shows a writer
	through time.Time            // manifests that were stored earlier have been considered
}

// HeedsPartitionSize is the first Lance whose optimize goes by the target size of an index's partitions.
var HeedsPartitionSize = readers.Lance(12, 0)

// A ColumnRewrite counts from so many bytes, or rows, since those may have blobs.
const largeRewriteBytes, largeRewriteRows = 1_000_000, 5000

// ColumnRewrite is an upsert that has written some columns again for all rows of the fragments in which it matched any. Only a
// worker can tell how many it has matched, and so whether whole rows would have been less to write.
type ColumnRewrite struct {
	Version int64
	At      times.Millis
	Writer  readers.LanceVersion
	Indexes []string // that the table had
}

// Of the newest historyDepth versions, up to historySamples are read at a time.
const historyDepth, historySamples = 5000, 256

// History adds the versions that are new to a table's history. It skips damaged manifests.
func (r *Reader) History(ctx context.Context, locator string, options map[string]string, h History) (History, error) {
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (History, error) {
		all, err := listManifestsUpTo(ctx, in, historyDepth, h.hasConsidered)
		if n := len(all); err == nil && n > 0 && all[n-1].Modified.Before(h.through) { // another table was moved here
			h = History{}
			all, err = ListManifests(ctx, in, historyDepth)
		}
		if err != nil || len(all) == 0 {
			return h, err
		}
		newest := all[len(all)-1]
		list := slices.DeleteFunc(slices.Clone(all), h.hasConsidered)
		finder := newBuildFinder()
		for _, m := range list {
			finder.known[m.Version] = m.Version <= h.Version && m.Modified.Equal(h.through)
		}
		firstRead := h.through.IsZero()
		h.Writers, h.through = slices.Clone(h.Writers), newest.Modified
		h.Version = newest.Version
		opens := false
		err = EachOutline(ctx, in, Sample(list, historySamples), false, func(o *lance.Outline) {
			finder.add(o)
			addCommit(o, &h)
			if o.Version == newest.Version {
				h.AutoCleanup = o.AutoCleanup
				opens = true
			}
		})
		if err == nil && !opens {
			err = addNewestWhole(ctx, in, &h)
		}
		if err == nil {
			err = EachOutline(ctx, in, finder.skipped(list), false, finder.add)
		}
		if err == nil && firstRead && len(h.Writers) == 0 {
			h.marked, err = markedReader(ctx, in)
		}
		if err == nil && firstRead && h.AutoCleanup && h.Engine == "" {
			h.Engine = engineOfNamespace(ctx, in)
		}
		h.Writers = job.WriterSteps(h.with(nil))
		h.Rebuilt = finder.noteRebuilds(h.Rebuilt)
		certain, doubtful := finder.builds()
		h.Builds = h.recentBuilds(h.Builds, certain)
		h.DoubtfulBuilds = h.recentBuilds(h.DoubtfulBuilds, doubtful)
		return h, err
	})
}

func (h History) hasConsidered(m Manifest) bool {
	return m.Version <= h.Version && m.Modified.Before(h.through)
}

// engineOfNamespace is for a table that cleans itself. Engines make such tables through a namespace, which leaves a marker.
func engineOfNamespace(ctx context.Context, in tablefs.Folder) readers.Engine {
	marker, err := in.OpenPath(ctx, ".lance-reserved")
	if err != nil { // it only chooses words
		return ""
	}
	_ = marker.Close()
	return readers.AnyEngine
}

// LastWriter reads as much history as shows a lock-out. The table was read, so a failure only leaves that open.
func LastWriter(ctx context.Context, in tablefs.Folder, locator string, d *lance.Dataset) (h History) {
	if !d.HasNewFlags() {
		return h
	}
	last, _ := tablefs.InTime(ctx, tablefs.HistoryTime, locator, func(ctx context.Context) (*lance.Outline, error) {
		list, err := ListManifests(ctx, in, historySamples)
		if err != nil {
			return nil, err
		}
		return LastForeign(ctx, in, list)
	})
	if last != nil {
		addCommit(last, &h)
	}
	return h
}

// readerMarkers has an empty file that names the table's oldest reader. A cleanup writes it before it removes that one's versions.
const readerMarkers = "_lancemaster/oldest-reader/"

// ReaderMarkedBy returns the reader that a file of a table names, or 0 if that is no such marker.
func ReaderMarkedBy(path string) (named readers.LanceVersion) {
	name, isMarker := strings.CutPrefix(path, readerMarkers)
	if !isMarker || named.UnmarshalText([]byte(name)) != nil {
		return 0
	}
	return named
}

func markedReader(ctx context.Context, in tablefs.Folder) (oldest readers.LanceVersion, _ error) {
	err := in.Walk(ctx, readerMarkers, func(f tablefs.Entry) bool {
		oldest = readers.Older(oldest, ReaderMarkedBy(f.Path))
		return true
	})
	return oldest, err
}

func addCommit(o *lance.Outline, h *History) {
	if o.Guarded() { // a repair may commit any operation, and says nothing of the application
		return
	}
	at := o.Millis()
	if o.Version == 1 {
		h.Created = at
	}
	if o.Version == 1 || o.Operation == lance.OpOverwrite {
		h.Overwritten = max(h.Overwritten, at)
	}
	if o.Operation == lance.OpRestore && o.Restored > 0 {
		h.Rollbacks = h.Rollbacks.with(Rollback{Version: o.Version, To: o.Restored, At: at})
	}
	isLarge := o.Rewritten.Bytes >= largeRewriteBytes || o.Rewritten.Rows >= largeRewriteRows
	if isLarge && at > h.Rewrite.At {
		h.Rewrite = ColumnRewrite{Version: o.Version, At: at, Writer: o.Writer}
		for _, s := range o.Segments {
			h.Rewrite.Indexes = append(h.Rewrite.Indexes, s.Name)
		}
	}
	if o.Operation == lance.OpCreateIndex && o.Writer.Before(HeedsPartitionSize) {
		h.Split = max(h.Split, o.Version)
	}
	h.Engine = cmp.Or(o.Engine, h.Engine)
	if o.Writer.IsNewer() && at >= h.Newer.At {
		h.Newer = job.Writer{Version: o.Writer, At: at}
	}
	if o.Writer != 0 && !o.MayBeOurs() {
		h.Writers = append(h.Writers, job.Writer{Version: o.Writer, At: at})
	}
}

// addNewestWhole takes in the last version before the damaged manifests, from which a repair goes on.
func addNewestWhole(ctx context.Context, in tablefs.Folder, h *History) error {
	list, err := ListManifests(ctx, in, historyDepth)
	if err != nil {
		return err
	}
	for _, m := range slices.Backward(list) {
		o, err := ReadOutline(ctx, in, m.Entry, false)
		if err != nil && lance.CodeOf(err) != lance.ManifestDamaged {
			return err
		}
		if o != nil {
			addCommit(o, h)
			h.AutoCleanup = o.AutoCleanup
			break
		}
	}
	return nil
}

// AppBuilds returns the application's builds that count now, of these and the remembered ones. Doubtful ones count if they
// came after a time.
func (h History) AppBuilds(remembered []job.AppBuild, after time.Time) []job.AppBuild {
	later := slices.DeleteFunc(slices.Clone(h.DoubtfulBuilds), func(b job.AppBuild) bool { return !b.At.Time().After(after) })
	return h.recentBuilds(remembered, h.Builds, later)
}

func (h History) recentBuilds(lists ...[]job.AppBuild) []job.AppBuild {
	return job.RecentAppBuilds(slices.Concat(lists...), h.Overwritten, h.LastWrite())
}

// LastWrite is when an application was last seen to commit, or 0.
func (h History) LastWrite() (at times.Millis) {
	for _, w := range h.Writers {
		at = max(at, w.At)
	}
	return at
}

// LastWriter returns the application that has committed last, of these and the remembered ones, or the zero value.
func (h History) LastWriter(remembered []job.Writer) job.Writer {
	steps := job.WriterSteps(h.with(remembered))
	if len(steps) == 0 {
		return job.Writer{}
	}
	return steps[len(steps)-1]
}

// Recent returns the writers that count now, of these and the remembered ones.
func (h History) Recent(remembered []job.Writer, now time.Time) []job.Writer {
	writers := h.with(remembered)
	if len(writers) == 0 && h.marked != 0 {
		writers = []job.Writer{{Version: h.marked, At: 1}} // so long ago that any other writer replaces it
	}
	return job.RecentWriters(writers, times.Millis(now.UnixMilli()))
}

// with adds writers, and leaves out those of an earlier table of the same name.
func (h History) with(more []job.Writer) []job.Writer {
	return slices.DeleteFunc(slices.Concat(h.Writers, more), func(w job.Writer) bool { return w.At < h.Created })
}

// LastForeign reads backwards to the newest version that no job can have made, or else to the oldest. It is nil if none is whole.
func LastForeign(ctx context.Context, in tablefs.Folder, list []Manifest) (last *lance.Outline, _ error) {
	for batch := 1; len(list) > 0; batch = min(2*batch, manifestsAtOnce) {
		var read []*lance.Outline
		rest := max(len(list)-batch, 0)
		if err := EachOutline(ctx, in, list[rest:], false, func(o *lance.Outline) { read = append(read, o) }); err != nil {
			return nil, err
		}
		slices.SortFunc(read, func(a, b *lance.Outline) int { return cmp.Compare(b.Version, a.Version) })
		for _, o := range read {
			last = o
			if !o.MayBeOurs() {
				return last, nil
			}
		}
		list = list[:rest]
	}
	return last, nil
}
