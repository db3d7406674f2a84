package lance

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// History is what the versions of a table say of the applications that write it.
type History struct {
	Writers     []job.Writer
	Created     times.Millis // 0: version 1 was not seen
	Overwritten times.Millis // when its content was last replaced, which drops all indexes
	AutoCleanup bool         // the table has Lance clean up within commits
	// Builds are the application's recent builds of indexes. DoubtfulBuilds may be an optimize of ours instead.
	Builds, DoubtfulBuilds []job.AppBuild
	Version                int64                // the newest one that was considered
	marked                 readers.LanceVersion // the oldest reader at the last cleanup, if no version shows a writer
	through                time.Time            // manifests that were stored earlier have been considered
}

const (
	// Of the newest historyDepth versions, up to historySamples are read at a time.
	historyDepth, historySamples = 5000, 256
	// oldestWorker is the oldest major version of pylance that workers run.
	oldestWorker = 13
)

// History adds the versions that are new to a table's history. It skips damaged manifests.
func (r *Reader) History(ctx context.Context, locator string, options map[string]string, h History) (History, error) {
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (History, error) {
		all, err := listManifests(ctx, in, historyDepth)
		if err != nil || len(all) == 0 {
			return h, err
		}
		newest := all[len(all)-1]
		if newest.modified.Before(h.through) { // another table was moved here
			h = History{}
		}
		list := slices.DeleteFunc(slices.Clone(all), func(m manifest) bool { return m.modified.Before(h.through) })
		finder := newBuildFinder()
		for _, m := range list {
			finder.known[m.version] = m.version <= h.Version && m.modified.Equal(h.through)
		}
		firstRead := h.through.IsZero()
		h.Writers, h.through = slices.Clone(h.Writers), newest.modified
		h.Version = newest.version
		opens := false
		err = eachOutline(ctx, in, sample(list, historySamples), false, func(o *outline) {
			finder.add(o)
			o.addTo(&h)
			if o.version == newest.version {
				h.AutoCleanup = o.autoCleanup
				opens = true
			}
		})
		if err == nil && !opens {
			err = addNewestWhole(ctx, in, all, &h)
		}
		if err == nil {
			err = eachOutline(ctx, in, finder.skipped(list), false, finder.add)
		}
		if err == nil && firstRead && len(h.Writers) == 0 {
			h.marked, err = markedReader(ctx, in)
		}
		h.Writers = job.WriterSteps(h.with(nil))
		certain, doubtful := finder.builds()
		h.Builds = h.recentBuilds(h.Builds, certain)
		h.DoubtfulBuilds = h.recentBuilds(h.DoubtfulBuilds, doubtful)
		return h, err
	})
}

// markedReader reads the marker of the engine's maintenance/marker.py. It returns 0 if there is none.
func markedReader(ctx context.Context, in folder) (oldest readers.LanceVersion, _ error) {
	const markers = "_lancemaster/oldest-reader/"
	err := in.walk(ctx, markers, func(f entry) bool {
		var named readers.LanceVersion
		if named.UnmarshalText([]byte(strings.TrimPrefix(f.path, markers))) == nil {
			oldest = readers.Older(oldest, named)
		}
		return true
	})
	return oldest, err
}

func (o *outline) addTo(h *History) {
	if o.guarded() { // a repair may commit any operation, and says nothing of the application
		return
	}
	at := o.millis()
	if o.version == 1 {
		h.Created = at
	}
	if o.version == 1 || o.operation == opOverwrite {
		h.Overwritten = max(h.Overwritten, at)
	}
	if o.writer != 0 && !o.mayBeOurs() {
		h.Writers = append(h.Writers, job.Writer{Version: o.writer, At: at})
	}
}

// addNewestWhole takes in the last version before the damaged manifests, from which a repair goes on.
func addNewestWhole(ctx context.Context, in folder, list []manifest, h *History) error {
	for _, m := range slices.Backward(list) {
		o, err := readOutline(ctx, in, m.entry, false)
		if err != nil && CodeOf(err) != ManifestDamaged {
			return err
		}
		if o != nil {
			o.addTo(h)
			h.AutoCleanup = o.autoCleanup
			break
		}
	}
	return nil
}

// mayBeOurs reports whether a worker could have made the commit. Lance lets a compaction carry no mark of its author.
func (o *outline) mayBeOurs() bool {
	if o.guarded() {
		return true
	}
	return o.writer >= readers.Lance(oldestWorker, 0) && slices.Contains([]int32{0, opCreateIndex, opRewrite, opReserveFragments, opDataReplacement}, o.operation)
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
